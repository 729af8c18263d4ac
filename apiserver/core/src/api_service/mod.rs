//! The APIs that discovery lists beside the rows: those of APIServices, and the built-in `metrics.k8s.io`.

pub mod own_metrics;
mod remote;

pub use remote::{Offer, Remote, Remotes, Unavailable, is_remote, proxy_client};
