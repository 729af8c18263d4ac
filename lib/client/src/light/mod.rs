//! Light objects: only the fields that components read.
//!
//! All other fields are dropped while parsing, so a light object must never be written back with PUT:
//! components patch. The parts of a Pod are [`Shared`] between replicas, revisions and caches.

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
mod shared;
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
pub use shared::{Part, Shared};
pub use storage::{Claim, ClaimRef, ClaimSource, ClaimVolume, SELECTED_NODE, StorageClass, Volume};
