//! The kinds of dynamic resource allocation.

use client::light::{Pod, light_metadata};
use client::{Delta, ObjectKey, light_resource};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::{ClusterResourceScope, NamespaceResourceScope};
use serde::Deserialize;
use serde_json::Value;

use crate::kit::Queue;
use crate::kit::json::items;
use crate::objects::Light;

pub const ACCOUNT: &str = "resource-claim-controller";

/// Annotation of a claim from a template: its name within the Pod.
pub const POD_CLAIM_NAME: &str = "resource.kubernetes.io/pod-claim-name";

macro_rules! kind {
    ($type:ident, $field:ident, $kind:literal, $plural:literal, $scope:ty) => {
        #[derive(Clone, Debug, Default, Deserialize)]
        #[serde(default)]
        pub struct $type {
            #[serde(deserialize_with = "light_metadata")]
            pub metadata: ObjectMeta,
            pub $field: Value,
        }
        light_resource!($type, "resource.k8s.io", "v1", $kind, $plural, $scope);
    };
}

kind!(Claim, status, "ResourceClaim", "resourceclaims", NamespaceResourceScope);
kind!(Template, spec, "ResourceClaimTemplate", "resourceclaimtemplates", NamespaceResourceScope);
kind!(Slice, spec, "ResourceSlice", "resourceslices", ClusterResourceScope);
kind!(TaintRule, spec, "DeviceTaintRule", "devicetaintrules", ClusterResourceScope);

impl Claim {
    pub fn is_allocated(&self) -> bool {
        !self.status["allocation"].is_null()
    }

    pub fn consumers(&self) -> &[Value] {
        items(&self.status["reservedFor"])
    }
}

/// True if the Pod will not use its devices again.
pub fn is_done(pod: &Pod) -> bool {
    pod.is_finished() || pod.is_terminating() && pod.spec.node_name.is_none()
}

pub fn queue_claims(delta: &Delta<Pod>, queue: &Queue) {
    let pod = delta.object();
    for name in pod.device_claims().filter_map(|claim| claim.resource_claim_name) {
        queue.add(ObjectKey::new(pod.namespace(), &name));
    }
}
