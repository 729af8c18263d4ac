//! ResourceSlices with their devices, and the rules that taint them.

use std::collections::BTreeMap;

use k8s_openapi::ClusterResourceScope as Cluster;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;

use super::{Amount, NodeSelector, Taint, light_metadata};
use crate::light_resource;

#[view("resource.v1.ResourceSlice")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Slice {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: SliceSpec,
}
light_resource!(Slice, "resource.k8s.io", "v1", "ResourceSlice", "resourceslices", Cluster);

#[view("resource.v1.ResourceSliceSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SliceSpec {
    pub driver: _,
    pub pool: Pool,
    pub node_name: String,
    pub node_selector: NodeSelector,
    pub per_device_node_selection: bool,
    pub shared_counters: Vec<Counters>,
    pub devices: Vec<Published>,
}

#[view("resource.v1.ResourcePool")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Pool {
    pub name: _,
    pub generation: _,
    pub resource_slice_count: _,
}

#[view("resource.v1.Device")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Published {
    pub name: _,
    pub node_name: String,
    pub node_selector: NodeSelector,
    pub allow_multiple_allocations: bool,
    pub attributes: BTreeMap<String, Attribute>,
    pub capacity: BTreeMap<String, Capacity>,
    pub consumes_counters: Vec<Counters>,
    pub taints: Vec<Taint>,
    pub binds_to_node: bool,
    pub binding_conditions: _,
    pub binding_failure_conditions: _,
}

#[view("resource.v1.DeviceAttribute")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Attribute {
    pub int: _,
    pub bool: _,
    pub string: Option<Box<str>>,
    pub version: Option<Box<str>>,
    /// Lists are only compared, by constraints.
    ints: Box<[i64]>,
    bools: Box<[bool]>,
    strings: Box<[Box<str>]>,
    versions: Box<[Box<str>]>,
}

#[view("resource.v1.DeviceCapacity")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Capacity {
    pub value: Amount,
    pub request_policy: Option<Box<Policy>>,
}

#[view("resource.v1.CapacityRequestPolicy")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Policy {
    pub default: Amount,
    pub valid_values: Vec<Amount>,
    pub valid_range: Range,
}

#[view("resource.v1.CapacityRequestPolicyRange")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Range {
    pub min: Amount,
    pub max: Amount,
    pub step: Amount,
}

/// A shared set, which has a `name`, or the part that a device takes of a `counter_set`.
#[view("resource.v1.CounterSet", "resource.v1.DeviceCounterConsumption")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Counters {
    pub name: _,
    pub counter_set: _,
    pub counters: BTreeMap<String, Counter>,
}

#[view("resource.v1.Counter")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Counter {
    pub value: Amount,
}

#[view("resource.v1.DeviceTaintRule")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TaintRule {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: TaintRuleSpec,
}
light_resource!(TaintRule, "resource.k8s.io", "v1", "DeviceTaintRule", "devicetaintrules", Cluster);

#[view("resource.v1.DeviceTaintRuleSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TaintRuleSpec {
    pub device_selector: Option<TaintSelector>,
    pub taint: Taint,
}

#[view("resource.v1.DeviceTaintSelector")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TaintSelector {
    pub driver: _,
    pub pool: _,
    pub device: _,
}

impl TaintRule {
    /// The taint that this rule puts on the device `[driver, pool, name]`.
    pub fn taint_for(&self, device: [&str; 3]) -> Option<&Taint> {
        let selector = self.spec.device_selector.as_ref()?;
        let mut parts =
            [&selector.driver, &selector.pool, &selector.device].into_iter().zip(device);
        let selects = parts.all(|(wanted, own)| wanted.as_ref().is_none_or(|wanted| wanted == own));
        selects.then_some(&self.spec.taint)
    }
}
