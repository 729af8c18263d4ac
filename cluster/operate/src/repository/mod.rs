//! Incremental backups in a directory or a bucket.
//!
//! ```text
//! chunks/<sha256>         a gzipped piece of a backup's stream, shared by all backups that have it
//! backups/<time>.json     the list of a backup's chunks, written last
//! locks/                  one entry for each backup or pruning in progress
//! ```
//!
//! No backup depends on another, so any of them can be removed.

mod backups;
#[cfg(test)]
mod backups_test;
mod chunker;
mod location;
mod lock;
mod s3;
mod storage;

pub use self::backups::Repository;
pub use self::location::Location;
