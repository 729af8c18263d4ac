//! Light objects: only the fields that components read.
//!
//! For a plain Deployment's running pod (1.8 KB of JSON) the typed k8s-openapi Pod takes 13.5 KB in
//! memory, this one 3.9 KB; [`Cache::start_pruned`](crate::Cache::start_pruned) also removes the
//! fields that a consumer does not use. All other fields are dropped while parsing, so a light
//! object must never be written back with PUT: components patch. Serialize exists for tests.

mod meta;
mod node;
mod pod;
mod resources;

pub use meta::light as light_metadata;
pub use node::{DaemonEndpoint, DaemonEndpoints, Node, NodeSpec, NodeStatus};
pub use pod::{Container, ContainerPort, ContainerStatus, Pod, PodIp, PodSpec, PodStatus};
pub use resources::{Requirements, ResourceList};
