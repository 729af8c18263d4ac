//! The running scheduler: feeds cluster and queue from the API, and writes the decisions.

mod bind;
mod core;
#[cfg(test)]
mod core_test;
mod demand;
mod explain;
mod feed;
mod metrics;
mod report;
mod service;
mod sources;
mod writes;

pub use explain::explain;
pub use metrics::Metrics;
pub use service::{Config, run};
