//! The integration of openraft.
//!
//! [`types`] defines the replicated types, [`log`] stores entries (in memory, and in the WAL if
//! there is one), [`machine`] applies them, [`network`] sends them to other members, [`waiters`]
//! answers forwarded proposals, and [`tuning`] sets the timers.

pub mod log;
pub mod machine;
pub mod network;
pub mod tuning;
pub mod types;
pub mod waiters;

#[cfg(test)]
mod suite_test;
