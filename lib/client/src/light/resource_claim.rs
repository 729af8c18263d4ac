//! ResourceClaims with their allocations, and DeviceClasses.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use k8s_openapi::{ClusterResourceScope as Cluster, NamespaceResourceScope as Namespaced};
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Amount, NodeSelector, Toleration, light_metadata};
use crate::light_resource;

/// Finalizer of a claim that a scheduler has allocated.
pub const FINALIZER: &str = "resource.kubernetes.io/delete-protection";

#[view("resource.v1.ResourceClaim")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Claim {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ClaimSpec,
    pub status: ClaimStatus,
}
light_resource!(Claim, "resource.k8s.io", "v1", "ResourceClaim", "resourceclaims", Namespaced);

impl Claim {
    pub fn is_allocated(&self) -> bool {
        self.status.allocation.is_some()
    }

    pub fn consumers(&self) -> &[Consumer] {
        &self.status.reserved_for
    }
}

#[view("resource.v1.ResourceClaimSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ClaimSpec {
    pub devices: Wanted,
}

#[view("resource.v1.DeviceClaim")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Wanted {
    pub requests: Vec<Item>,
    pub constraints: Vec<Constraint>,
    pub config: Vec<Configuration>,
}

#[view("resource.v1.DeviceRequest")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Item {
    pub name: _,
    pub exactly: Terms,
    pub first_available: Vec<Terms>,
}

#[view("resource.v1.ExactDeviceRequest", "resource.v1.DeviceSubRequest")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Terms {
    pub name: _,
    pub device_class_name: _,
    pub selectors: Vec<Selector>,
    pub allocation_mode: _,
    pub count: Option<i64>,
    pub admin_access: _,
    pub tolerations: Vec<Toleration>,
    pub capacity: Requirements,
}

#[view("resource.v1.CapacityRequirements")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Requirements {
    pub requests: BTreeMap<String, Amount>,
}

#[view("resource.v1.DeviceSelector")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Selector {
    pub cel: Cel,
}

#[view("resource.v1.CELDeviceSelector")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Cel {
    pub expression: _,
}

#[view("resource.v1.DeviceConstraint")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Constraint {
    pub requests: _,
    pub match_attribute: _,
    pub distinct_attribute: _,
}

#[view(
    "resource.v1.DeviceAllocationConfiguration",
    "resource.v1.DeviceClaimConfiguration",
    "resource.v1.DeviceClassConfiguration",
    omit_empty
)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Configuration {
    pub source: _,
    pub requests: _,
    /// Carried whole to the driver.
    pub opaque: Option<Value>,
}

#[view("resource.v1.ResourceClaimStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ClaimStatus {
    pub allocation: Option<Allocation>,
    pub reserved_for: Vec<Consumer>,
    pub devices: Vec<DeviceStatus>,
}

#[view("resource.v1.AllocationResult", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Allocation {
    pub devices: Allocated,
    pub node_selector: Option<NodeSelector>,
    pub allocation_timestamp: Option<Time>,
}

#[view("resource.v1.DeviceAllocationResult", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Allocated {
    pub results: Vec<Grant>,
    pub config: Vec<Configuration>,
}

#[view("resource.v1.DeviceRequestAllocationResult", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Grant {
    pub request: _,
    pub driver: _,
    pub pool: _,
    pub device: _,
    pub share_id: _,
    pub admin_access: _,
    pub tolerations: Vec<Toleration>,
    pub consumed_capacity: BTreeMap<String, Amount>,
    pub binding_conditions: _,
    pub binding_failure_conditions: _,
}

#[view("resource.v1.ResourceClaimConsumerReference", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Consumer {
    pub api_group: _,
    pub resource: _,
    pub name: _,
    pub uid: _,
}

#[view("resource.v1.AllocatedDeviceStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct DeviceStatus {
    pub driver: _,
    pub pool: _,
    pub device: _,
    pub share_id: _,
    pub conditions: Vec<Condition>,
}

#[view("meta.v1.Condition")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Condition {
    pub type_: _,
    pub status: _,
}

#[view("resource.v1.DeviceClass")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Class {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ClassSpec,
}
light_resource!(Class, "resource.k8s.io", "v1", "DeviceClass", "deviceclasses", Cluster);

#[view("resource.v1.DeviceClassSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ClassSpec {
    pub selectors: Vec<Selector>,
    pub config: Vec<Configuration>,
}
