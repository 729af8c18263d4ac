//! Light Pod: scheduling, containers, status and addresses.

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use objects::view::view;
use serde::{Deserialize, Serialize};

use super::device_claim::DeviceClaim;
use super::meta;
use super::placement::{Affinity, PodSchedulingGate, Toleration, TopologySpreadConstraint};
use super::resources::{Requirements, ResourceList};
use super::shared::Shared;
use super::storage::{self, ClaimVolume};

#[view("core.v1.Pod")]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Pod {
    #[serde(deserialize_with = "meta::shared")]
    pub metadata: Shared<ObjectMeta>,
    pub spec: Shared<PodSpec>,
    pub status: Shared<PodStatus>,
}

#[view("core.v1.PodSpec", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct PodSpec {
    pub node_name: Option<Box<str>>,
    pub scheduler_name: Option<Box<str>>,
    pub containers: Shared<Vec<Container>>,
    pub init_containers: Vec<Container>,
    pub tolerations: Shared<Vec<Toleration>>,
    pub affinity: Option<Box<Affinity>>,
    /// Required value of each label. A ResourceList, because both are maps of strings in JSON.
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub node_selector: ResourceList,
    pub topology_spread_constraints: Vec<TopologySpreadConstraint>,
    pub scheduling_gates: Vec<PodSchedulingGate>,
    pub readiness_gates: Vec<PodReadinessGate>,
    pub resource_claims: Vec<DeviceClaim>,
    pub priority: Option<i32>,
    pub preemption_policy: Option<Box<str>>,
    #[serde(skip_serializing_if = "ResourceList::is_empty")]
    pub overhead: ResourceList,
    /// Resources of the pod as a whole.
    pub resources: Option<Box<Requirements>>,
    pub restart_policy: Option<Box<str>>,
    pub host_network: bool,
    pub hostname: Option<Box<str>>,
    pub subdomain: Option<Box<str>>,
    pub service_account_name: Option<Box<str>>,
    pub termination_grace_period_seconds: Option<i64>,
    pub active_deadline_seconds: Option<i64>,
    /// Only the volumes that are backed by a claim.
    #[serde(deserialize_with = "storage::claim_volumes")]
    pub volumes: Vec<ClaimVolume>,
}

#[view("core.v1.Container", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Container {
    pub name: Box<str>,
    pub image: Option<Box<str>>,
    pub resources: Requirements,
    pub ports: Vec<ContainerPort>,
    /// `Always` makes an init container a sidecar.
    pub restart_policy: Option<Box<str>>,
}

#[view("core.v1.ContainerPort", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct ContainerPort {
    pub name: Option<Box<str>>,
    pub container_port: i32,
    pub host_port: Option<i32>,
    pub host_ip: Option<Box<str>>,
    /// Absent means TCP.
    pub protocol: Option<Box<str>>,
}

#[view("core.v1.PodStatus", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct PodStatus {
    pub phase: Option<Box<str>>,
    pub reason: Option<Box<str>>,
    pub conditions: Shared<Vec<PodCondition>>,
    pub pod_ip: Option<Box<str>>,
    pub pod_ips: Vec<PodIp>,
    pub host_ip: Option<Box<str>>,
    pub container_statuses: Shared<Vec<ContainerStatus>>,
    pub init_container_statuses: Vec<ContainerStatus>,
    pub resource_claim_statuses: Vec<DeviceClaim>,
    pub start_time: Option<Time>,
    pub nominated_node_name: Option<Box<str>>,
    pub observed_generation: Option<i64>,
}

#[view("core.v1.PodIP")]
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct PodIp {
    pub ip: Box<str>,
}

#[view("core.v1.ContainerStatus")]
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct ContainerStatus {
    pub name: Box<str>,
    pub ready: bool,
    pub restart_count: i32,
    pub state: ContainerState,
}

#[view("core.v1.ContainerState")]
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct ContainerState {
    pub terminated: Option<Box<Terminated>>,
}

#[view("core.v1.ContainerStateTerminated")]
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Terminated {
    pub exit_code: i32,
    pub finished_at: Option<Time>,
}

#[view("core.v1.PodCondition", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct PodCondition {
    pub last_probe_time: Option<Time>,
    pub last_transition_time: Option<Time>,
    pub message: Option<String>,
    pub observed_generation: Option<i64>,
    pub reason: Option<String>,
    pub status: _,
    pub type_: _,
}

#[view("core.v1.PodReadinessGate", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct PodReadinessGate {
    pub condition_type: _,
}

impl PodSpec {
    /// Containers whose ports are served while the Pod runs: the regular ones, then the sidecars.
    pub fn serving_containers(&self) -> impl Iterator<Item = &Container> {
        let is_sidecar = |init: &&Container| init.restart_policy.as_deref() == Some("Always");
        self.containers.iter().chain(self.init_containers.iter().filter(is_sidecar))
    }
}

impl Pod {
    /// Neither Succeeded nor Failed, and not terminating: counts as a replica.
    pub fn is_active(&self) -> bool {
        !self.is_finished() && self.metadata.deletion_timestamp.is_none()
    }

    /// Succeeded or Failed: none of its containers runs again.
    pub fn is_finished(&self) -> bool {
        matches!(self.status.phase.as_deref(), Some("Succeeded" | "Failed"))
    }

    pub fn condition(&self, kind: &str) -> Option<&PodCondition> {
        self.status.conditions.iter().find(|condition| condition.type_ == kind)
    }

    /// True if condition Ready is True.
    pub fn is_ready(&self) -> bool {
        self.condition("Ready").is_some_and(|condition| condition.status == "True")
    }
}

crate::light_resource!(Pod, "", "v1", "Pod", "pods", NamespaceResourceScope);
