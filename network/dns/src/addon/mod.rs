//! The server inside a cluster's process: configured by the ConfigMap `coredns`, and reached through the
//! Service `kube-dns`, whose EndpointSlice and Endpoints it writes itself.

mod configuration;
mod objects;
mod run;

pub use objects::{DOMAIN_ANNOTATION, HOST_LOCAL_ANNOTATION};
pub use run::{Config, DOMAIN, Replicas, State, run};
