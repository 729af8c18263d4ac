//! The server inside a cluster's process: configured by the ConfigMap `coredns`, and reached through the
//! Service `kube-dns`, whose EndpointSlice it writes itself.

mod objects;
mod run;

pub use objects::HOST_LOCAL_ANNOTATION;
pub use run::{Config, DOMAIN, Replicas, run};
