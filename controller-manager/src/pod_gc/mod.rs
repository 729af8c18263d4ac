//! Pod garbage collection: Pods on deleted nodes, finished Pods beyond a threshold, and terminating
//! Pods that were never scheduled.

mod controller;
mod plan;

pub use controller::run;
