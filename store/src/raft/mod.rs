//! The integration of openraft.
//!
//! [`types`] defines the replicated types, [`log`] stores [`entries`] (in memory, and in the WAL if
//! there is one), [`machine`] applies them and takes [`snapshots`] by the [`snapshot_policy`], [`network`]
//! sends them to other members without the [`overlap`], [`waiters`] answers forwarded proposals, and
//! [`tuning`] sets the timers.

pub mod entries;
pub mod log;
pub mod machine;
pub mod network;
mod overlap;
mod runtime;
mod snapshot_policy;
pub mod snapshots;
pub mod tuning;
pub mod types;
pub mod waiters;

#[cfg(test)]
mod log_test;
#[cfg(test)]
mod snapshots_test;
#[cfg(test)]
mod suite_test;
