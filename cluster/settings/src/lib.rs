//! The settings of a cluster, and the dialects in which users write them. No part runs here.

#[cfg(feature = "node")]
pub mod agent;
pub mod api;
#[cfg(feature = "node")]
pub mod cluster;
#[cfg(feature = "node")]
pub mod cluster_file;
pub mod component_flags;
pub mod documents;
pub mod flags;
#[cfg(feature = "node")]
pub mod kubelet;
pub mod logging;
pub mod manifests;
#[cfg(feature = "node")]
pub mod node;
pub mod scheduler;
#[cfg(feature = "node")]
pub mod server;
pub mod tls;
pub mod token;
