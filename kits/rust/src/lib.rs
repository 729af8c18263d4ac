//! A Kubernetes cluster for each test: a process of `coracle test-cluster`, and the commands `coracle test`.
//!
//! All waiting is asynchronous, so that a controller on the test's own thread goes on meanwhile.

mod cluster;
mod controls;
mod defaults;
mod error;
mod options;

pub use cluster::Cluster;
pub use error::Error;
pub use options::{Level, Options};
