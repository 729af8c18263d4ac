//! Middleware of every gRPC call: metrics, the message size limit, and the checks that need only
//! headers (`hasleader` without a leader, learners, unsupported compression).
//!
//! One layer instead of one for each concern, for the sake of speed.

mod bodies;
mod counts;
mod ending;
pub(super) mod frames;
mod layer;
mod leader_monitor;
#[cfg(test)]
mod leader_monitor_test;

pub(super) use bodies::{Call, trailers};
pub(super) use counts::{CallCounts, MethodCounts};
pub(super) use layer::{CallLayer, unknown};
