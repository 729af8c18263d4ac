//! Admission plug-ins: checks and changes of a write between authorization and storage.
//!
//! An ordered chain of small synchronous plug-ins. Each may change the object or refuse the
//! request; none waits. They read other objects through a `Lister`, which answers from caches. The
//! caller ensures that those are fresh enough: a namespace or service account that was acknowledged
//! to any client must be in them.
//!
//! The order is upstream's (namespace lifecycle first, so that a missing namespace is the first
//! error). Mutating plug-ins run before the validation of the object, validating ones after it. In each
//! phase, the policies and webhooks of [`DynamicAdmission`](crate::registry::DynamicAdmission) follow them.

mod always_pull_images;
mod annotations;
mod certificate_approval;
mod certificate_signing;
mod certificate_subject;
mod chain;
mod default_ingress_class;
mod default_toleration_seconds;
mod deny_external_ips;
mod device_admin_access;
mod device_status;
mod event_rate_limit;
mod host_key;
mod limit_ranger;
mod mountable_secrets;
mod namespace_lifecycle;
mod node_labels;
mod node_objects;
mod node_restriction;
mod node_tokens;
mod owner_references;
mod pod_resize;
mod pod_security;
mod pod_security_settings;
mod pod_topology_labels;
mod priority;
mod privileged;
mod request;
mod runtime_class;
mod service_account;
mod settings;
mod storage;
mod taint_nodes_by_condition;
#[cfg(test)]
mod testing;
mod trust_bundle_attest;

pub use annotations::{annotate, with_annotations};
pub use chain::{ChoiceError, Phase, Plugins};
pub use request::{Lister, Operation, Request};
pub use settings::Settings;
