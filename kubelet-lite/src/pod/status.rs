//! `status` of a pod, as it is read from and written to the API.

use std::collections::BTreeMap;

use objects::view::view;
use serde::{Deserialize, Deserializer, Serialize};

use super::time::Time;
use super::types::ResourceRequirements;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    #[default]
    Pending,
    Running,
    Succeeded,
    Failed,
    /// Also any other text, which the API accepts. A pod that cannot be read would stop the watch of all.
    #[serde(other)]
    Unknown,
}

impl Phase {
    /// No container of the pod will ever run again.
    pub fn is_terminal(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed)
    }
}

#[view("core.v1.PodStatus", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodStatus {
    pub observed_generation: Option<i64>,
    pub phase: Option<Phase>,
    pub conditions: Vec<Condition>,
    pub message: Option<String>,
    pub reason: Option<String>,
    pub host_ip: Option<String>,
    pub host_ips: Vec<Address>,
    pub pod_ip: Option<String>,
    pub pod_ips: Vec<Address>,
    pub start_time: Option<Time>,
    pub init_container_statuses: Vec<ContainerStatus>,
    pub container_statuses: Vec<ContainerStatus>,
    pub ephemeral_container_statuses: Vec<ContainerStatus>,
    pub qos_class: Option<String>,
    pub allocated_resources: BTreeMap<String, String>,
    pub resources: Option<Box<ResourceRequirements>>,
}

impl PodStatus {
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.kind == kind)
    }

    /// Status of a container of any kind.
    pub fn container(&self, name: &str) -> Option<&ContainerStatus> {
        self.init_container_statuses
            .iter()
            .chain(&self.container_statuses)
            .chain(&self.ephemeral_container_statuses)
            .find(|status| status.name == name)
    }

    pub fn is_terminal(&self) -> bool {
        self.phase.is_some_and(Phase::is_terminal)
    }
}

#[view("core.v1.PodIP", "core.v1.HostIP")]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    pub ip: String,
}

#[view("core.v1.PodCondition", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    #[serde(rename = "type")]
    pub kind: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    pub observed_generation: Option<i64>,
    pub last_transition_time: Option<Time>,
    pub reason: Option<String>,
    pub message: Option<String>,
}

impl Condition {
    pub fn is_true(&self) -> bool {
        self.status == "True"
    }
}

#[view("core.v1.ContainerStatus")]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerStatus {
    pub name: String,
    pub state: State,
    pub last_state: State,
    pub ready: bool,
    #[serde(deserialize_with = "count")]
    pub restart_count: u32,
    pub image: String,
    pub image_id: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub container_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started: Option<bool>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub allocated_resources: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volume_mounts: Vec<super::mount_status::MountStatus>,
}

/// Reads a negative count as 0, since the API accepts one in a status.
fn count<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    let written = Option::<i64>::deserialize(deserializer)?.unwrap_or(0);
    Ok(u32::try_from(written).unwrap_or(0))
}

/// At most one is set; none if the state is unknown.
#[view("core.v1.ContainerState", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub waiting: Option<Waiting>,
    pub running: Option<Running>,
    pub terminated: Option<Box<Terminated>>,
}

impl State {
    pub fn waiting(reason: &str, message: &str) -> Self {
        let waiting = Waiting { reason: reason.to_owned(), message: message.to_owned() };
        Self { waiting: Some(waiting), ..Self::default() }
    }

    pub fn terminated(terminated: Terminated) -> Self {
        Self { terminated: Some(Box::new(terminated)), ..Self::default() }
    }
}

#[view("core.v1.ContainerStateWaiting", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiting {
    pub reason: String,
    pub message: String,
}

#[view("core.v1.ContainerStateRunning", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Running {
    pub started_at: Option<Time>,
}

#[view("core.v1.ContainerStateTerminated", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terminated {
    pub exit_code: i32,
    pub reason: String,
    pub message: String,
    pub started_at: Option<Time>,
    pub finished_at: Option<Time>,
    pub container_id: String,
}

impl Terminated {
    /// The end of a container that the runtime has no record of.
    pub fn unknown() -> Self {
        Self {
            exit_code: 137,
            reason: "ContainerStatusUnknown".to_owned(),
            message: "The container could not be located when the pod was terminated".to_owned(),
            ..Self::default()
        }
    }
}
