//! Rules of single kinds that take more than the object itself: the client's identity, the clock,
//! cryptography, keys that objects claim for themselves.
//!
//! Plain rules are in the resource table of the `resources` crate; a kind without a file here has no
//! others. The registry knows no kind by name: it calls the [`Hooks`] that [`hooks`] finds.

mod admission_registration;
pub mod api_service;
mod certificate_signing_request;
mod cluster_trust_bundle;
mod device_selector;
mod device_taints;
pub mod flow_schema;
mod limit_range;
mod persistent_volume;
mod pod;
mod pod_certificate_request;
mod secret;
pub mod service;

use std::sync::Arc;

use bytes::Bytes;
use jiff::Timestamp;
use objects::Identity;
use objects::validation::FieldError;
use resources::Status;
use resources::resource::certificate_signing_request as csr;
use resources::resource::{Resource, apiregistration, flowcontrol};
use serde_json::Value;

use crate::cache::ResourceCache;
use crate::clock::Sources;
use service::{Holdings, ServiceNetwork};

pub use certificate_signing_request::parse as certificate_request;

/// The hooks of a resource, by group and plural.
pub fn hooks(row: &Resource) -> &'static dyn Hooks {
    match (&*row.group, &*row.plural) {
        ("", "limitranges") => &limit_range::RangeHooks,
        ("", "persistentvolumes") => &persistent_volume::VolumeHooks,
        ("", "pods") => &pod::PodHooks,
        ("", "secrets") => &secret::SecretHooks,
        ("", "services") => &service::ServiceHooks,
        ("admissionregistration.k8s.io", _) => &admission_registration::ExpressionHooks,
        (apiregistration::GROUP, _) => &api_service::ApiServiceHooks,
        (csr::GROUP, csr::PLURAL) => &certificate_signing_request::RequestHooks,
        (csr::GROUP, "clustertrustbundles") => &cluster_trust_bundle::BundleHooks,
        (csr::GROUP, "podcertificaterequests") => &pod_certificate_request::PodRequestHooks,
        (flowcontrol::GROUP, "flowschemas") => &flow_schema::SchemaHooks,
        ("resource.k8s.io", "deviceclasses" | "resourceclaims" | "resourceclaimtemplates") => {
            &device_selector::SelectorHooks
        }
        ("resource.k8s.io", "devicetaintrules") => &device_taints::RuleHooks,
        ("resource.k8s.io", "resourceslices") => &device_taints::SliceHooks,
        _ => &NoHooks,
    }
}

struct NoHooks;

impl Hooks for NoHooks {}

/// A request, as far as preparation depends on it.
pub struct Context<'a> {
    pub identity: &'a Identity,
    pub now: Timestamp,
    pub network: &'a ServiceNetwork,
    pub sources: &'a dyn Sources,
}

/// A kind's additions to the write path. All methods are synchronous and may run several times for one
/// request.
pub trait Hooks: Send + Sync {
    /// After the strategy's preparation of a new object.
    fn prepare_for_create(&self, _object: &mut Value, _context: &Context<'_>) {}

    /// After the strategy's preparation of a changed object, for every endpoint.
    fn prepare_for_update(&self, _object: &mut Value, _old: &Value, _context: &Context<'_>) {}

    /// Sets fields that depend on the cluster's configuration, last before the validation of a write to
    /// the main endpoint. Its faults are reported alone.
    fn settle(&self, _: &mut Value, _old: Option<&Value>, _: &Context<'_>) -> Vec<FieldError> {
        Vec::new()
    }

    fn validate(&self, _object: &Value) -> Vec<FieldError> {
        Vec::new()
    }

    /// Validates a changed object, for every endpoint.
    fn validate_update(&self, _object: &Value, _old: &Value) -> Vec<FieldError> {
        Vec::new()
    }

    /// Warnings about a new or changed object.
    fn warnings(&self, _object: &Value) -> Vec<String> {
        Vec::new()
    }

    /// Decides which keys the object claims and releases in the transaction that writes it, and
    /// sets the fields that depend on them. A create has no `old`, a deletion no `new`.
    fn allocate(
        &self,
        _pool: &Pool<'_>,
        _old: Option<&Value>,
        _new: Option<&mut Value>,
    ) -> Result<Allocation, Status> {
        Ok(Allocation::default())
    }
}

/// The candidates of an allocation.
pub struct Pool<'a> {
    /// Finds the cache of another resource by group and plural.
    pub cache_of: &'a dyn Fn(&str, &str) -> Option<Arc<ResourceCache>>,
    /// The other objects of the kind. The transaction decides; the cache only avoids choosing what
    /// is surely taken.
    pub cache: &'a Arc<ResourceCache>,
    pub holdings: &'a Holdings,
    /// Claims that an earlier transaction of this write found taken.
    pub taken: &'a [Bytes],
    pub dry_run: bool,
    pub network: &'a ServiceNetwork,
    pub sources: &'a dyn Sources,
}

/// Keys beside the object's own that a write creates and deletes. A claim fails if the key exists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Allocation {
    /// With their values.
    pub claims: Vec<(Bytes, Bytes)>,
    pub releases: Vec<Bytes>,
}
