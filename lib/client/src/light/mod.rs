//! Light objects: only the fields that components read.
//!
//! For a plain Deployment's running pod (1.8 KB of JSON) the typed k8s-openapi Pod takes 13.5 KB in
//! memory, this one 3.9 KB; [`Cache::start_pruned`](crate::Cache::start_pruned) also removes the
//! fields that a consumer does not use. All other fields are dropped while parsing, so a light
//! object must never be written back with PUT: components patch. Serialize exists for tests.

mod amount;
mod configuration;
pub mod csi;
mod device_claim;
mod kind;
mod meta;
mod node;
mod placement;
mod pod;
pub mod resource_claim;
pub mod resource_slice;
mod resources;
mod storage;

pub use amount::Amount;
pub use configuration::{ConfigMap, Namespace, Secret, ServiceAccount};
pub use device_claim::DeviceClaim;
pub use meta::light as light_metadata;
pub use meta::without_managed_fields;
pub use node::{
    DaemonEndpoint, DaemonEndpoints, Node, NodeAddress, NodeCondition, NodeImage, NodeSpec,
    NodeStatus,
};
pub use objects::view::nullable;
pub use placement::*;
pub use pod::{
    Container, ContainerPort, ContainerState, ContainerStatus, Pod, PodCondition, PodIp,
    PodReadinessGate, PodSpec, PodStatus, Terminated,
};
pub use resources::{Requirements, ResourceList};
pub use storage::{Claim, ClaimRef, ClaimSource, ClaimVolume, SELECTED_NODE, StorageClass, Volume};
