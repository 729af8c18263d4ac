//! Snapshots: the whole state in one checksummed file.
//!
//! Two formats. etcd's database file ([`SnapshotFormat::Etcd`], see [`etcd`]) is for exchange with
//! etcd: clients get it from `snapshot save`, and `restore` takes it. The store's own
//! ([`SnapshotFormat::Coracle`]) is described here. Both are written from a state and read into
//! one.
//!
//! The store's own format is used for durable snapshots (up to which the WAL is purged), for
//! transfer to lagging members, and for clients that request it. Each value is written once: the
//! state at the compact revision, then the changes since (see [`crate::mvcc::Rebuild`]).
//!
//! ```text
//!   magic, format               16 bytes
//!   frames                      u32 length, u32 CRC32C, items
//!   end frame                   u32 0
//!   zeros                       up to a multiple of 512
//!   sha256 of all the above     32 bytes; so size % 512 == 32, as stock etcdctl demands
//! ```
//!
//! Ordering of files: write, fsync, rename, fsync the directory, and only then does Raft hear of
//! the snapshot and purge its log.

mod any;
mod bootstrap;
mod contents;
mod convert;
mod decode;
mod encode;
mod encoding;
mod error;
mod etcd;
mod files;
pub(crate) mod format;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzz_targets;
mod hash;
mod image;
mod output;
mod pace;
mod progress;
mod restore;
mod restoring;
mod stream;

pub use any::{SnapshotFormat, SnapshotStatus, format_of, status};
pub use bootstrap::{BootstrapError, check_urls, parse_initial_cluster};
pub use contents::Contents;
pub use convert::{ConvertError, convert};
pub use error::SnapshotError;
pub use etcd::unsaved_entries;
pub(crate) use hash::shown_hash;
pub use hash::{FileHash, FileHashError, hash_kv};
pub use progress::{OnProgress, Phase, Progress};
pub use restore::{RestoreError, RestoreOptions, Restored, restore};
pub use restoring::is_unfinished;
pub use stream::SnapshotReader;

pub(crate) use decode::{Loaded, check, load, peek, salvage};
pub(crate) use etcd::{EtcdHistory, EtcdMember};
pub(crate) use files::{RECEIVED, SnapshotDir};
pub(crate) use format::Meta;
pub(crate) use image::Image;
pub(crate) use output::{Appender, write_state};
pub(crate) use pace::resting;
pub(crate) use restore::{make_private, take_over};
pub(crate) use stream::start as stream;

#[cfg(test)]
mod damage_test;
#[cfg(test)]
mod etcd_test;
#[cfg(test)]
mod peer_test;
#[cfg(test)]
mod restore_test;
#[cfg(test)]
mod restoring_test;
#[cfg(test)]
pub(crate) mod snapshot_test;
