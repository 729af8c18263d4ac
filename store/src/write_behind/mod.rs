//! The write-behind database: a member's applied state in sled, from which it starts. It has keys,
//! revisions, leases, users and small values, and the places of the others in the value file.
//!
//! ```text
//!  apply ──► mailbox (the latest state) ── enough has changed ──► thread: a checkpoint
//!                                             sync the values → difference → open → flush → close
//! ```
//!
//! No request waits for it: the WAL and the snapshots are authoritative. So checkpoints follow the
//! volume of changes, and an idle store writes none. The thread holds the state of the last
//! checkpoint, which keeps the values that the database names in their places. On any error (of sled,
//! a panic inside it, a log id that does not fit the WAL, a wrong digest) the directory is wiped and
//! rebuilt. `docs/design/store.md` tells why nothing may depend on sled.

mod checkpoint;
mod engine;
mod layout;
mod mailbox;
mod no_sync;
mod plan;
mod start;
mod thread;

pub use checkpoint::Database;
pub use mailbox::{Mailbox, View};
pub(crate) use start::read_only;
pub use start::remove_all_but;
pub use thread::BackgroundWriter;

#[cfg(test)]
mod damage_test;
#[cfg(test)]
mod write_behind_test;
