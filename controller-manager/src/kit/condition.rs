//! Conditions of a status.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde::{Deserialize, Serialize};

use crate::clock::stamp;

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Condition {
    #[serde(rename = "type")]
    pub kind: String,
    pub status: String,
    pub reason: String,
    pub message: String,
    pub last_transition_time: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_probe_time: Option<Time>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Conditions(Vec<Condition>);

impl Conditions {
    /// The condition, if its status is True.
    pub fn holding(&self, kind: &str) -> Option<&Condition> {
        self.0.iter().find(|condition| condition.kind == kind && condition.status == "True")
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
