//! Light Node: without volumes and system details.

use k8s_openapi::ClusterResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use objects::view::view;
use serde::{Deserialize, Serialize};

use super::meta;
use super::placement::Taint;
use super::resources::ResourceList;

#[view("core.v1.Node")]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Node {
    #[serde(deserialize_with = "meta::light")]
    pub metadata: ObjectMeta,
    pub spec: NodeSpec,
    pub status: NodeStatus,
}

#[view("core.v1.NodeSpec", omit_empty)]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct NodeSpec {
    pub pod_cidr: Option<Box<str>>,
    pub pod_cidrs: Vec<Box<str>>,
    pub unschedulable: bool,
    pub taints: Vec<Taint>,
    pub provider_id: Option<Box<str>>,
}

#[view("core.v1.NodeStatus", omit_empty)]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct NodeStatus {
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub capacity: ResourceList,
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub allocatable: ResourceList,
    pub conditions: Vec<NodeCondition>,
    pub addresses: Vec<NodeAddress>,
    pub daemon_endpoints: Option<DaemonEndpoints>,
    pub images: Vec<NodeImage>,
}

#[view("core.v1.ContainerImage", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct NodeImage {
    pub names: Vec<Box<str>>,
    pub size_bytes: i64,
}

#[view("core.v1.NodeDaemonEndpoints")]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct DaemonEndpoints {
    pub kubelet_endpoint: DaemonEndpoint,
}

#[view("core.v1.DaemonEndpoint")]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct DaemonEndpoint {
    pub port: i32,
}

#[view("core.v1.NodeCondition", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct NodeCondition {
    pub last_heartbeat_time: Option<Time>,
    pub last_transition_time: Option<Time>,
    pub message: Option<String>,
    pub reason: Option<String>,
    pub status: _,
    pub type_: _,
}

#[view("core.v1.NodeAddress", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct NodeAddress {
    pub address: _,
    pub type_: _,
}

impl Node {
    pub fn condition(&self, kind: &str) -> Option<&NodeCondition> {
        self.status.conditions.iter().find(|condition| condition.type_ == kind)
    }

    /// True if condition Ready is True.
    pub fn is_ready(&self) -> bool {
        self.condition("Ready").is_some_and(|condition| condition.status == "True")
    }
}

crate::light_resource!(Node, "", "v1", "Node", "nodes", ClusterResourceScope);
