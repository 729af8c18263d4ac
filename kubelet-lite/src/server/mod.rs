//! The kubelet's https server: one listener for all nodes of the process.

mod access;
mod configz;
mod logs;
mod metrics;
mod page;
mod pods;
mod routes;
mod serve;
mod stats;
mod streams;

pub use routes::{Nodes, router};
pub use serve::KubeletServer;

/// An error response: plain text, as upstream's.
type Refusal = (http::StatusCode, String);
