//! Views of Services, EndpointSlices and ServiceCIDRs.
//!
//! Addresses stay text and ports stay `i32`: the API does not check all of them, and one object that does not
//! parse would stop the cache of its kind.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;

use client::light::light_metadata;
use client::light_resource;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::{ClusterResourceScope as Cluster, NamespaceResourceScope as Namespaced};
use objects::view::{nullable, view};
use serde::{Deserialize, Deserializer, Serialize};

use crate::objects::addresses;

#[view("core.v1.Service")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Service {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ServiceSpec,
    pub status: Status,
}
light_resource!(Service, "", "v1", "Service", "services", Namespaced);

#[view("core.v1.ServiceSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ServiceSpec {
    pub type_: Box<str>,
    pub ports: Box<[Port]>,
    pub cluster_ips: Box<[Box<str>]>,
    pub external_ips: Box<[Box<str>]>,
    pub ip_families: Box<[Box<str>]>,
    pub internal_traffic_policy: Box<str>,
    pub external_traffic_policy: Box<str>,
    pub health_check_node_port: _,
    pub session_affinity: Box<str>,
    pub session_affinity_config: SessionAffinity,
    pub load_balancer_class: Option<Box<str>>,
    pub load_balancer_ip: Box<str>,
    pub load_balancer_source_ranges: Box<[Box<str>]>,
    pub external_name: Box<str>,
    /// A hash, because selectors are only compared.
    #[serde(deserialize_with = "hashed")]
    pub selector: u64,
}

impl ServiceSpec {
    pub fn is_external_traffic_local(&self) -> bool {
        &*self.external_traffic_policy == "Local"
    }
}

fn hashed<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    let labels: BTreeMap<String, Option<String>> = nullable(deserializer)?;
    Ok(BuildHasherDefault::<DefaultHasher>::default().hash_one(labels))
}

#[view("core.v1.ServicePort", "discovery.v1.EndpointPort")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Port {
    pub name: Box<str>,
    pub protocol: Option<Box<str>>,
    pub port: i32,
    pub node_port: i32,
    pub app_protocol: Option<Box<str>>,
    /// 0 for a name.
    #[serde(deserialize_with = "number")]
    pub target_port: i32,
}

fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i32, D::Error> {
    let number = serde_json::Value::deserialize(deserializer)?.as_i64();
    Ok(number.and_then(|number| i32::try_from(number).ok()).unwrap_or_default())
}

#[view("core.v1.SessionAffinityConfig")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SessionAffinity {
    pub client_ip: ClientIp,
}

#[view("core.v1.ClientIPConfig")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ClientIp {
    pub timeout_seconds: _,
}

#[view("core.v1.ServiceStatus", "networking.v1.IngressStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Status {
    pub load_balancer: LoadBalancer,
    pub conditions: Box<[Condition]>,
}

#[view("core.v1.LoadBalancerStatus", "networking.v1.IngressLoadBalancerStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct LoadBalancer {
    pub ingress: Box<[Published]>,
}

#[view("core.v1.LoadBalancerIngress", "networking.v1.IngressLoadBalancerIngress")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Published {
    pub ip: Box<str>,
    pub ip_mode: Box<str>,
    pub ports: Box<[PortStatus]>,
}

#[view("core.v1.PortStatus", "networking.v1.IngressPortStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct PortStatus {
    pub error: Box<str>,
}

/// Has all fields, because a patch repeats the conditions of others.
#[view("meta.v1.Condition", omit_empty)]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Condition {
    pub type_: _,
    pub status: _,
    pub reason: Option<String>,
    pub message: Option<String>,
    pub observed_generation: Option<i64>,
    pub last_transition_time: Option<String>,
}

impl Status {
    /// The addresses of the load balancer.
    pub fn published(&self) -> Vec<IpAddr> {
        addresses(self.load_balancer.ingress.iter().map(|one| &one.ip))
    }
}

#[view("discovery.v1.EndpointSlice")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct EndpointSlice {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub address_type: Box<str>,
    pub endpoints: Box<[Endpoint]>,
    pub ports: Box<[Port]>,
}
light_resource!(
    EndpointSlice,
    "discovery.k8s.io",
    "v1",
    "EndpointSlice",
    "endpointslices",
    Namespaced
);

#[view("discovery.v1.Endpoint")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Endpoint {
    pub addresses: Box<[Box<str>]>,
    pub conditions: EndpointConditions,
    pub node_name: Option<Box<str>>,
    pub hints: Hints,
}

#[view("discovery.v1.EndpointConditions")]
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub struct EndpointConditions {
    pub ready: _,
    pub serving: _,
    pub terminating: _,
}

#[view("discovery.v1.EndpointHints")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Hints {
    pub for_nodes: Box<[Hint]>,
    pub for_zones: Box<[Hint]>,
}

#[view("discovery.v1.ForNode", "discovery.v1.ForZone")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Hint {
    pub name: Box<str>,
}

#[view("networking.v1.ServiceCIDR")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ServiceCidr {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ServiceCidrSpec,
}
light_resource!(ServiceCidr, "networking.k8s.io", "v1", "ServiceCIDR", "servicecidrs", Cluster);

#[view("networking.v1.ServiceCIDRSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ServiceCidrSpec {
    pub cidrs: Vec<Box<str>>,
}
