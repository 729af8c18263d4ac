//! Conditions of a status.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use objects::view::view;
use serde::{Deserialize, Serialize};

use crate::clock::stamp;

#[view(
    "meta.v1.Condition",
    "apps.v1.DeploymentCondition",
    "apps.v1.ReplicaSetCondition",
    "autoscaling.v2.HorizontalPodAutoscalerCondition",
    "batch.v1.JobCondition",
    "core.v1.NamespaceCondition",
    "core.v1.ReplicationControllerCondition"
)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Condition {
    #[serde(rename = "type")]
    pub kind: _,
    pub status: _,
    pub reason: _,
    pub message: _,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_transition_time: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_probe_time: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_update_time: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Conditions(Vec<Condition>);

impl Conditions {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, kind: &str) -> Option<&Condition> {
        self.0.iter().find(|condition| condition.kind == kind)
    }

    pub fn remove(&mut self, kind: &str) {
        self.0.retain(|condition| condition.kind != kind);
    }

    /// Puts a condition last, in place of the one of its type.
    pub fn push(&mut self, condition: Condition) {
        self.remove(&condition.kind);
        self.0.push(condition);
    }

    /// The condition, if its status is True.
    pub fn holding(&self, kind: &str) -> Option<&Condition> {
        self.get(kind).filter(|condition| condition.status == "True")
    }

    /// Sets a condition. The transition time changes only with the status.
    pub fn set(
        &mut self,
        kind: &str,
        status: &str,
        reason: &str,
        message: &str,
        now: Timestamp,
    ) -> &mut Condition {
        let index = self.0.iter().position(|known| known.kind == kind).unwrap_or_else(|| {
            self.0.push(Condition { kind: kind.to_owned(), ..Condition::default() });
            self.0.len() - 1
        });
        let condition = &mut self.0[index];
        if condition.status != status {
            condition.last_transition_time = Some(stamp(now));
        }
        condition.status = status.to_owned();
        condition.reason = reason.to_owned();
        condition.message = message.to_owned();
        condition
    }
}
