//! Light types of the kinds that controllers read: only the needed fields. Pods and Nodes are in
//! the `client` crate.
//!
//! A typed k8s-openapi Deployment takes some 20 KB, each of its ReplicaSets as much, and these
//! caches hold all of them. Light types drop `managedFields` and kubectl's copy of the applied
//! manifest, and keep a Pod template as the JSON bytes received. An object that lacks fields must
//! never be PUT back: controllers write patches, and whole objects only at creation.
//!
//! Rejected: metadata-only caches with a GET per reconcile (a rollout would read each Pod again for
//! each of its status changes).

mod certificate;
mod kind;
mod lease;
mod pod;
mod policy;
mod role;
mod service;
mod storage;
mod template;
mod workload;

pub use certificate::{PodCertificateRequest, TrustBundle};
pub use kind::Light;
pub use lease::Lease;
pub use pod::{Phase, PodExt};
pub use policy::{Budget, Quota, ServiceCidr, ValidatingPolicy};
pub use role::ClusterRole;
pub use service::{Service, ServicePort};
pub use storage::{AttributesClass, Claim, Volume};
pub use template::Template;
pub use workload::{Deployment, ReplicaSet, ReplicationController, UpdateStrategy};
