//! The write-behind database: a disposable index of the applied state in sled, which speeds up the
//! start. It has the keys and the small values, and the places of the others in the value file.
//!
//! ```text
//!  apply ──► mailbox (the latest state) ── enough has changed ──► thread: a checkpoint
//!                                             sync the values → open → difference → flush → close
//! ```
//!
//! Nothing waits for it and nothing depends on it: the WAL and the snapshots are authoritative. It
//! saves replaying the log and copying the values at start. So checkpoints follow the volume of
//! changes, never the clock. The thread holds the state of the last checkpoint, which keeps the
//! values that the database names in their places. On any error (of sled, a panic inside it, a log
//! id that does not fit the WAL, a damaged file) the directory is wiped and rebuilt. [`frames`] finds
//! damage that sled alone would not.
//!
//! sled is accessed through [`engine::Engine`], a trait with four methods, so that it can be replaced.

mod checkpoint;
mod engine;
mod frames;
mod layout;
mod mailbox;
mod no_sync;
mod patience;
mod plan;
mod start;
mod thread;

pub use checkpoint::Database;
pub use mailbox::{Mailbox, View};
pub use start::remove_all_but;
pub use thread::BackgroundWriter;

#[cfg(test)]
mod damage_test;
#[cfg(test)]
mod write_behind_test;
