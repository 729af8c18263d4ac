//! Automatic certificate rotation: renewal of leaves at two thirds of their lifetime, rollover of
//! authorities, and revocation lists.
//!
//! All state is in files. Listeners and clients follow them, so rotation only writes files, and a
//! command can do the same as the running cluster. An authority rolls over in three steps, each of
//! which is one rename:
//!
//! ```text
//!             announce                    switch                       retire
//! settled ─────────────► announced ─────────────────► switched ─────────────────► settled
//! ca.crt: old            ca.crt: old, new             ca.crt: old, new            ca.crt: new
//! ca.key: old            ca.key: old, ca.next.key     ca.key: new
//! ```
//!
//! - *announce*: readers of `ca.crt` trust both authorities; the new one does not sign yet. The
//!   decisive rename is that of `ca.crt`.
//! - *switch*: `ca.next.key` becomes `ca.key`. All leaves are issued again by the new authority.
//! - *retire*: the old authority is removed from `ca.crt`. Certificates that it signed are refused.
//!
//! The phase is derived from these files, so a process that was killed between any two writes
//! continues where it stopped. The time of the next step is kept beside them ([`Record`]). The key that
//! signs service-account tokens is replaced with the cluster's authority, in the same steps; in between
//! `sa.pub` holds the old and the new public key.
//!
//! By default an authority waits for the lifetime of a leaf after each step: by then all kubeconfigs
//! that trust only the old authority, and all leaves that it signed, have expired. For several hosts
//! that share an authority each step is taken by command on all of them ([`Pace::ByHand`]).
//! A round leaves a switch or a retirement that is due to its caller ([`HeldStep`]).

mod advance;
mod expiry;
mod held;
mod lock;
mod phase;
mod record;
mod redate;
mod revoke;
mod rollover;
#[cfg(test)]
mod rollover_test;
mod round;
mod service_accounts;

pub use advance::advance;
pub use expiry::{Expiry, expiries};
pub use held::HeldStep;
pub(crate) use lock::Lock;
pub use phase::{Next, Phase, Step, next};
pub use record::{Pace, Record};
pub use revoke::{REVOCATION_LISTS, revoke, revoke_serial};
pub use rollover::{Rollover, min_pace};
pub use round::{Round, round, round_after, round_after_on};
pub(crate) use service_accounts::parse_public_keys;
pub use service_accounts::public_keys;
