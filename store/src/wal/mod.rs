//! The write-ahead log: one ordered stream of Raft's durable records.
//!
//! ```text
//!  append ──► queue ──► writer thread:  drain → encode → one pwrite → one fdatasync → callbacks
//!                                         └─ a *group*: never split over segments
//! ```
//!
//! Entries, votes, truncations, purges and (as a hint) the commit pointer share the stream, so
//! their order on disk is the order in which Raft decided them. A member acknowledges nothing that
//! the WAL has not synced. Any write or sync error is final: the writer takes no more, and the
//! member fails.
//!
//! Files: `wal/<sequence>.wal`, preallocated, with zeros written ahead of the records. Each record
//! carries a checksum of its header and one of its body, both salted with the segment's own random
//! number and the record's offset, so that a left-over byte never validates, and the offset at
//! which its group began. A segment contains the random number of the one before, so that files of
//! two logs cannot be mixed. A small [`mark`] beside the log records how far it is synced. With
//! these, recovery can tell a torn write from damage: see [`recovery`].
//!
//! Entries that have left memory are read back: the [`index`] tells the [`reader`] where they are.
//! A log that was closed in order is reopened from its [`outline`], without a recovery.
//!
//! Rejected: raft-engine (72 crates), a log on sled (a tenth of the speed), growing files (a
//! journal commit with each sync).

mod disposal;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzz_targets;
mod index;
mod mark;
mod outline;
mod position;
mod probe;
mod reader;
mod record;
mod recovery;
mod replace;
mod replay;
mod segment;
mod stall;
mod survey;
mod threads;
mod verify;
mod writer;

pub use index::{Index, Run};
pub use outline::{Applied, Outline};
pub use probe::WalProbe;
pub use record::Record;
pub use recovery::{Recovered, WalError, check, recover};
pub use replace::{replace, segment_files};
pub use segment::{SEGMENT_BYTES, SMALL_SEGMENT_BYTES};
pub use survey::{Piece, survey};
pub use verify::Verifier;
pub use writer::{Done, FlushedCallback, Options, Wal};

#[cfg(test)]
mod damage_test;
#[cfg(test)]
mod wal_test;
