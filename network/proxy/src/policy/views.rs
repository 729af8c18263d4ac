//! The view of a NetworkPolicy.

use k8s_openapi::NamespaceResourceScope as Namespaced;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use objects::view::view;
use serde::Deserialize;

#[view("networking.v1.NetworkPolicy")]
#[derive(Clone, Debug, Deserialize)]
pub struct Policy {
    #[serde(deserialize_with = "client::light::light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
}
client::light_resource!(
    Policy,
    "networking.k8s.io",
    "v1",
    "NetworkPolicy",
    "networkpolicies",
    Namespaced
);

#[view("networking.v1.NetworkPolicySpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub pod_selector: Option<LabelSelector>,
    pub policy_types: _,
    pub egress: Vec<Rule>,
    pub ingress: Vec<Rule>,
}

#[view("networking.v1.NetworkPolicyEgressRule", "networking.v1.NetworkPolicyIngressRule")]
#[derive(Clone, Debug, Deserialize)]
pub struct Rule {
    pub to: Vec<Peer>,
    pub from: Vec<Peer>,
    pub ports: Vec<Port>,
}

#[view("networking.v1.NetworkPolicyPeer")]
#[derive(Clone, Debug, Deserialize)]
pub struct Peer {
    pub pod_selector: Option<LabelSelector>,
    pub namespace_selector: Option<LabelSelector>,
    pub ip_block: Option<Block>,
}

#[view("networking.v1.IPBlock")]
#[derive(Clone, Debug, Deserialize)]
pub struct Block {
    pub cidr: _,
    pub except: Vec<Box<str>>,
}

#[view("networking.v1.NetworkPolicyPort")]
#[derive(Clone, Debug, Deserialize)]
pub struct Port {
    pub protocol: Option<Box<str>>,
    pub port: Option<IntOrString>,
    pub end_port: i32,
}
