//! Middleware of every gRPC call: framing, compression, deadlines, the message size limit, metrics,
//! and the checks that need only headers (`hasleader` without a leader, learners).
//!
//! One layer instead of one for each concern, for the sake of speed.

mod counts;
mod ending;
pub(super) mod frames;
mod gzip;
mod layer;
mod leader_monitor;
#[cfg(test)]
mod leader_monitor_test;
mod requests;
mod response;
mod terms;
#[cfg(test)]
mod wire_test;

pub(super) use counts::{CallCounts, MethodCounts};
pub(super) use layer::{CallLayer, Responding, unknown};
pub(super) use requests::Requests;
pub(super) use response::trailers;
