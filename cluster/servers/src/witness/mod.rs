//! `coracle witness`: the tie-breaker of two servers.
//!
//! It is no member of the store and acknowledges no write. Two voters commit only together, so each has
//! every acknowledged write, and either may go on alone as long as the other does not. The witness grants
//! that once for each pair of member ids. The other server comes back under a new id, as a learner.
//! The argument in full: `docs/design/servers.md`.

mod ledger;
mod serve;
mod takeover;
mod wire;

pub use self::serve::{Arguments, run};
pub(super) use self::takeover::{Takeover, pair_of};
