//! The node agent: runs the pods that are bound to its node.

pub mod certificate;
mod checkpoint;
pub mod config;
pub mod containers;
pub mod cri;
mod dbus;
mod device;
pub mod eviction;
pub mod grpc;
pub mod image;
pub mod kubelet;
pub mod layout;
pub mod lifecycle;
pub mod logs;
pub mod node;
mod plugin;
pub mod pod;
pub mod probe;
pub mod rest;
pub mod runtime;
pub mod server;
pub mod shutdown;
mod static_pods;
mod streaming;
mod user_namespace;
pub mod volume;

pub use config::{ClusterDns, KubeletConfig};
pub use kubelet::{Kubelet, NodeHandle};
pub use runtime::RuntimeKind;
pub use server::{KubeletServer, Nodes};
