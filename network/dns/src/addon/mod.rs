//! The server of a cluster: configured by the ConfigMap `coredns`, and reached through the Service `kube-dns`.
//!
//! `serve` runs on every node and only reads. `publish` runs beside the API, and writes the server's objects.

mod clients;
mod configuration;
mod node_hosts;
mod objects;
mod publish;
mod serve;
mod watch;

pub use crate::server::Placement;
pub use objects::{DOMAIN, DOMAIN_ANNOTATION, FREES_PORT_ANNOTATION, HOST_LOCAL_ANNOTATION};
pub use publish::{Publication, Replicas, publish};
pub use serve::{Config, ListenerEnded, State, serve};
