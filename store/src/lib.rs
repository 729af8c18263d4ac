//! A Raft-replicated MVCC key-value store with etcd's v3 API. Knows no Kubernetes kind.
//!
//! This crate is a member: Raft, its files, its maintenance and its server. The state that it replicates is in
//! [`store_state`], and the client of other stores in [`store_client`].

pub mod auth;
mod auto_traits;
mod bolt;
mod clock;
mod config;
#[cfg(test)]
mod conformance;
mod data_dir;
mod disk;
mod embedded;
mod embedded_store;
mod failure;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod lease;
pub mod maintenance;
mod member_folder;
pub mod membership;
mod meters;
mod open_error;
mod peer;
mod published;
mod raft;
pub mod remote;
mod repair;
mod reply;
pub mod salvage;
pub mod server;
pub mod set_aside;
#[cfg(feature = "simulation")]
pub mod simulation;
pub mod snapshot;
mod start;
mod summary;
mod tracked;
mod wal;
mod write_behind;

use store_contract::types;
use store_state::{alarm, command, mvcc, values, watch, work};

pub use alarm::{Alarm, AlarmKind, Alarms};
pub use bolt::read_bolt_bucket;
pub use clock::{Clock, Instant, TokioClock};
pub use config::*;
pub use data_dir::{entries as directory_entries, lock_exclusively};
pub use disk::{Disk, DiskFile, OsDisk};
pub use embedded::{Embedded, Leadership};
pub use embedded_store::ETCD_VERSION;
pub use failure::Failure;
pub use maintenance::KvHash;
pub use member_folder::{FolderError, MemberFolder};
pub use open_error::OpenError;
pub use remote::Remote;
pub use store_contract::types::*;
pub use store_contract::{
    Error, Prefixed, Progress, Store, WATCH_CHANNEL_CAPACITY, WatchItems, Watcher,
};
pub use wal::{WalError, WalProbe};

#[cfg(test)]
mod crash_test;
#[cfg(test)]
mod embedded_test;
#[cfg(test)]
mod format_test;
#[cfg(test)]
mod fuzz_targets_test;
#[cfg(test)]
mod prefixed_test;
#[cfg(test)]
mod restart_test;
#[cfg(test)]
mod scratch;
#[cfg(test)]
mod summary_test;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod values_test;
