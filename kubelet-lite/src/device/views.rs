//! Views of ResourceClaims, and of the fields about them that the light pod lacks.

use client::light::DeviceClaim;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;

#[view("core.v1.Pod")]
#[derive(Default, Deserialize)]
pub struct PodClaims {
    pub spec: PodSpec,
    pub status: PodStatus,
}

#[view("core.v1.PodSpec")]
#[derive(Default, Deserialize)]
pub struct PodSpec {
    pub resource_claims: Vec<DeviceClaim>,
    pub init_containers: Vec<Container>,
    pub containers: Vec<Container>,
}

#[view("core.v1.Container")]
#[derive(Default, Deserialize)]
pub struct Container {
    pub name: String,
    pub resources: Resources,
}

#[view("core.v1.ResourceRequirements")]
#[derive(Default, Deserialize)]
pub struct Resources {
    pub claims: Vec<ClaimUse>,
}

#[view("core.v1.ResourceClaim")]
#[derive(Default, Deserialize)]
pub struct ClaimUse {
    pub name: Box<str>,
    pub request: String,
}

#[view("core.v1.PodStatus")]
#[derive(Default, Deserialize)]
pub struct PodStatus {
    pub resource_claim_statuses: Vec<DeviceClaim>,
    pub extended_resource_claim_status: ExtendedResources,
}

/// Extended resources that a pod gets through a claim.
#[view("core.v1.PodExtendedResourceClaimStatus")]
#[derive(Default, Deserialize)]
pub struct ExtendedResources {
    pub resource_claim_name: String,
    pub request_mappings: Vec<Mapping>,
}

#[view("core.v1.ContainerExtendedResourceRequest")]
#[derive(Default, Deserialize)]
pub struct Mapping {
    pub container_name: String,
    pub request_name: String,
    pub resource_name: String,
}

#[view("resource.v1.ResourceClaim")]
#[derive(Default, Deserialize)]
pub struct ResourceClaim {
    pub metadata: ObjectMeta,
    pub status: ClaimStatus,
}

#[view("resource.v1.ResourceClaimStatus")]
#[derive(Default, Deserialize)]
pub struct ClaimStatus {
    pub reserved_for: Vec<Consumer>,
    pub allocation: Allocation,
}

#[view("resource.v1.ResourceClaimConsumerReference")]
#[derive(Default, Deserialize)]
pub struct Consumer {
    pub uid: String,
}

#[view("resource.v1.AllocationResult")]
#[derive(Default, Deserialize)]
pub struct Allocation {
    pub devices: Devices,
}

#[view("resource.v1.DeviceAllocationResult")]
#[derive(Default, Deserialize)]
pub struct Devices {
    pub results: Vec<AllocatedDevice>,
}

#[view("resource.v1.DeviceRequestAllocationResult")]
#[derive(Default, Deserialize)]
pub struct AllocatedDevice {
    pub driver: String,
}
