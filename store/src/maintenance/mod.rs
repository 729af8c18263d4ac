//! Maintenance: background work such as compaction, quota, corruption checks and space reclamation,
//! and measurements.
//!
//! Each concern is a pure decision with a table test, and a small task that performs it. Only the
//! scrub and a configured auto-compaction wake an idle single member; all other tasks wait for events.

mod alarms;
mod auto_compaction;
mod checks;
mod cleanup;
mod compactor;
mod consistency;
mod damaged_entries;
mod defragment;
mod full_disk;
mod hashes;
mod measures;
mod proposals;
mod quota_check;
mod reclaim;
mod reserve;
mod scrub;
mod settings;
mod space;
mod stalled_disk;
mod start;
mod timer;

use store_state::quota;

pub use hashes::KvHash;
pub use settings::*;

pub(crate) use hashes::CompactionHash;
pub(crate) use measures::Measures;
pub(crate) use proposals::Proposals;
pub(crate) use reserve::Reserve;
pub(crate) use space::Space;
pub(crate) use stalled_disk::disk_stalls;
pub(crate) use start::start;

#[cfg(test)]
mod cluster_test;
#[cfg(test)]
mod defragment_test;
#[cfg(test)]
mod full_disk_test;
#[cfg(test)]
mod maintenance_test;
#[cfg(test)]
mod scrub_test;
