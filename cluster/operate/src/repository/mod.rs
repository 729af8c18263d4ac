//! Incremental backups in a directory or a bucket.
//!
//! ```text
//! chunks/<hash>           a piece of a backup's stream, shared by all backups that have it
//! backups/<time>.json     the list of a backup's chunks, written last
//! lines/<time>.json       the backup's line, writer and volumes, apart from that list, where earlier releases refuse them
//! cluster/identity.json   the cluster whose backups these are
//! cluster/encrypted       present if all backups are encrypted, and missing if none is
//! locks/                  one entry for each backup or pruning in progress
//! ```
//!
//! No backup depends on another, so any of them can be removed.

mod backups;
#[cfg(test)]
mod backups_test;
mod chunker;
mod chunks;
mod lines;
mod location;
mod lock;
pub mod names;
mod owner;
mod s3;
mod storage;
mod writer;

pub use self::backups::{INCOMPLETE, MAY_BE_BEHIND, Repository};
pub use self::chunks::Sealing;
pub use self::lines::Inventory;
pub use self::location::Location;
pub use self::owner::Owner;
pub use self::writer::Writer;
