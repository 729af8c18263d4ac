//! Views of the kinds of dynamic resource allocation.
//!
//! Taints, tolerations and rules stay JSON, on which the matching that the scheduler shares works.

use client::Delta;
use client::light::{Pod, light_metadata};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kit::Session;
use crate::objects::{Light, kind};

pub const ACCOUNT: &str = "resource-claim-controller";

/// Annotation of a claim from a template: its name within the Pod.
pub const POD_CLAIM_NAME: &str = "resource.kubernetes.io/pod-claim-name";

#[view("resource.v1.ResourceClaim")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Claim {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub status: Status,
}
kind!(Claim in namespace: "resource.k8s.io", "v1", "ResourceClaim", "resourceclaims");

#[view("resource.v1.ResourceClaimStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Status {
    pub allocation: Option<Allocation>,
    pub reserved_for: Vec<Consumer>,
}

#[view("resource.v1.AllocationResult")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Allocation {
    pub devices: Devices,
}

#[view("resource.v1.DeviceAllocationResult")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Devices {
    pub results: Vec<Allocated>,
}

#[view("resource.v1.DeviceRequestAllocationResult")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Allocated {
    pub driver: _,
    pub pool: _,
    pub device: _,
    pub tolerations: Vec<Value>,
}

#[view("resource.v1.ResourceClaimConsumerReference", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Consumer {
    pub api_group: _,
    pub resource: _,
    pub name: _,
    pub uid: _,
}

#[view("resource.v1.ResourceClaimTemplate")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Template {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Value,
}
kind!(Template in namespace: "resource.k8s.io", "v1", "ResourceClaimTemplate", "resourceclaimtemplates");

#[view("resource.v1.ResourceSlice")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Slice {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: SliceSpec,
}
kind!(Slice in cluster: "resource.k8s.io", "v1", "ResourceSlice", "resourceslices");

#[view("resource.v1.ResourceSliceSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SliceSpec {
    pub driver: _,
    pub pool: Pool,
    pub devices: Vec<Device>,
}

#[view("resource.v1.ResourcePool")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Pool {
    pub name: _,
    pub generation: _,
}

#[view("resource.v1.Device")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Device {
    pub name: _,
    pub taints: Vec<Value>,
}

#[view("resource.v1.DeviceTaintRule")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TaintRule {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Value,
}
kind!(TaintRule in cluster: "resource.k8s.io", "v1", "DeviceTaintRule", "devicetaintrules");

impl Claim {
    pub fn is_allocated(&self) -> bool {
        self.status.allocation.is_some()
    }

    pub fn consumers(&self) -> &[Consumer] {
        &self.status.reserved_for
    }
}

/// True if the Pod will not use its devices again.
pub fn is_done(pod: &Pod) -> bool {
    pod.is_finished() || pod.is_terminating() && pod.spec.node_name.is_none()
}

pub fn queue_claims(delta: &Delta<Pod>, api: &Session) {
    let pod = delta.object();
    for name in pod.device_claims().filter_map(|claim| claim.resource_claim_name) {
        api.queue(pod.namespace(), &name);
    }
}
