//! The running scheduler: feeds cluster and queue from the API, and writes the decisions.

mod bind;
mod core;
#[cfg(test)]
mod core_test;
mod explain;
mod feed;
mod report;
mod service;
mod sources;

pub use explain::explain;
pub use service::{Config, run};
