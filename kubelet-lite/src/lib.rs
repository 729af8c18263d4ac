//! The node agent: runs the pods that are bound to its node.

pub mod api_watch;
pub mod certificate;
pub mod checkpoint;
pub mod config;
pub mod confinement;
mod cri_server;
mod device;
pub mod eviction;
mod grpc_server;
pub mod hollow;
pub mod kubelet;
pub mod layout;
pub mod lifecycle;
pub mod logs;
pub mod metrics;
pub mod node;
mod pause;
mod plugin;
pub mod pod;
pub mod probe;
mod provider;
pub mod rest;
pub mod server;
pub mod shutdown;
mod static_pods;
mod streaming;
pub mod volume;

pub use config::{ClusterDns, KubeletConfig};
pub use cri_server::remove_crictl_files;
pub use kubelet::{Kubelet, NodeHandle};
pub use runtime::RuntimeKind;
pub use runtime_contract as runtime;
pub use server::{KubeletServer, LiveNodes, Nodes};
pub use static_pods::built_in;
pub use static_pods::manifest::StaticPods;
#[doc(hidden)] // For the fuzz targets.
pub use streaming::spdy::receive as receive_spdy;
