//! The write-behind database: a disposable copy of the applied state in sled, which speeds up the
//! start.
//!
//! ```text
//!  apply ──► mailbox (one slot: the latest state) ──► thread: wait a little → diff → one batch
//! ```
//!
//! Nothing waits for it and nothing depends on it: the WAL and the snapshots are authoritative. It
//! saves replaying the log at start. The mailbox holds the latest state only, so a slow disk makes
//! for larger batches, never for a queue. Each batch carries the log id it reaches, so a crash
//! leaves a consistent earlier state. On any error (of sled, a panic inside it, a log id that does
//! not fit the WAL, a damaged file) the directory is wiped and rebuilt. [`frames`] finds damage
//! that sled alone would not.
//!
//! sled is accessed through [`Engine`], a trait with five methods, so that it can be replaced.

mod engine;
mod frames;
mod layout;
mod mailbox;
mod plan;
mod start;
mod thread;

pub use mailbox::{Mailbox, View};
pub use start::open;
pub use thread::{BackgroundWriter, Database};

#[cfg(test)]
mod damage_test;
#[cfg(test)]
mod write_behind_test;
