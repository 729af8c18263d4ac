//! Views of Endpoints and EndpointSlices.

use client::light::without_managed_fields;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};

use crate::kit::Whole;
use crate::objects::kind;

#[view("core.v1.Endpoints", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Endpoints {
    #[serde(deserialize_with = "without_managed_fields")]
    pub metadata: ObjectMeta,
    pub subsets: Vec<Subset>,
}
kind!(Endpoints in namespace: "", "v1", "Endpoints", "endpoints");
impl Whole for Endpoints {}

#[view("core.v1.EndpointSubset", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Subset {
    pub addresses: Vec<Address>,
    pub not_ready_addresses: Vec<Address>,
    pub ports: Vec<Port>,
}

#[view("core.v1.EndpointAddress", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Address {
    pub ip: _,
    pub hostname: Option<String>,
    pub node_name: _,
    pub target_ref: Option<ObjectReference>,
}

#[view("core.v1.EndpointPort", "discovery.v1.EndpointPort", omit_empty)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub struct Port {
    /// Present in a slice even when empty, as upstream writes it.
    pub name: Option<String>,
    pub port: Option<i32>,
    pub protocol: Option<String>,
    pub app_protocol: _,
}

#[view("discovery.v1.EndpointSlice")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct EndpointSlice {
    #[serde(deserialize_with = "without_managed_fields")]
    pub metadata: ObjectMeta,
    pub address_type: _,
    pub endpoints: Vec<Endpoint>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<Port>,
}
kind!(EndpointSlice in namespace: "discovery.k8s.io", "v1", "EndpointSlice", "endpointslices");
impl Whole for EndpointSlice {}

#[view("discovery.v1.Endpoint", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Endpoint {
    pub addresses: _,
    pub conditions: Conditions,
    pub hints: Option<Hints>,
    pub hostname: _,
    pub node_name: _,
    pub target_ref: Option<ObjectReference>,
    pub zone: _,
}

#[view("discovery.v1.EndpointConditions", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Conditions {
    pub ready: _,
    pub serving: _,
    pub terminating: _,
}

#[view("discovery.v1.EndpointHints", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Hints {
    pub for_nodes: Vec<Named>,
    pub for_zones: Vec<Named>,
}

#[view("discovery.v1.ForNode", "discovery.v1.ForZone")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Named {
    pub name: _,
}
