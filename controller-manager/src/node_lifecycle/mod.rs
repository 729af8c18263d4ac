//! Node lifecycle: conditions and taints of nodes without heartbeats, and eviction of their Pods.
//!
//! ```text
//! Lease renewals, status heartbeats ─► heartbeat  ─► grace period over: conditions Unknown
//! conditions ─► taints (NoSchedule at once; NoExecute at the zone's eviction rate)
//! NoExecute taints ─► eviction: Pods without a toleration, or past its time, are deleted
//! ```
//!
//! The grace period is measured by our own monotonic clock from the moment a renewal was *seen*: a
//! node's timestamps are only compared for change. Nothing polls: a node is checked when its grace
//! period ends.

mod conditions;
mod disruption;
mod evict;
mod evictor;
mod heartbeat;
mod monitor;
mod taints;

pub use evictor::{AWAITED_SINCE, run as run_eviction};
pub use monitor::run as run_monitor;

/// The service account of both controllers, as upstream.
const ACCOUNT: &str = "node-controller";
