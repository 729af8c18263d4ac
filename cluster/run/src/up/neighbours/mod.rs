//! Further nodes with real containers in the process of `coracle up`, and `coracle node`, which changes them.
//!
//! A neighbour is a kubelet with a directory, a range of pod addresses and a listener of its own. All else is the
//! first node's (`docs/adr/0073-further-nodes-share-one-runtime.md`).
//!
//! One task owns the roster and the running nodes. `coracle node` sends it one request at a time.

mod control;
mod neighbourhood;
mod places;
mod running;

pub(super) use self::neighbourhood::Neighbourhood;
pub(super) use self::running::Neighbours;
