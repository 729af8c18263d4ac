//! The disruption controller: computes how many pods each PodDisruptionBudget lets go.
//!
//! An eviction notes its pod in `status.disruptedPods`. Such a pod counts as unhealthy until its deletion
//! reaches the cache, so a late cache cannot hand out the same disruption twice.

mod controller;
mod object;
mod plan;
mod scale;
mod stale;

pub use controller::run;
pub use stale::run as run_stale_conditions;

const ACCOUNT: &str = "disruption-controller";
