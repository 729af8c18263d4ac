//! Draft of a ReplicaSet: the state that its Deployment decides on, before it is written.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};

use super::annotations::{self, record_size};
use super::bounds::max_size;
use crate::kit::json::merge_difference;
use crate::objects::{Deployment, Light, ReplicaSet};

#[derive(Clone, Debug)]
pub struct Draft {
    pub set: Arc<ReplicaSet>,
    pub replicas: i32,
    pub min_ready_seconds: i32,
    pub annotations: BTreeMap<String, String>,
}

impl Draft {
    pub fn of(set: &Arc<ReplicaSet>) -> Self {
        Self {
            replicas: set.replicas(),
            min_ready_seconds: set.spec.min_ready_seconds,
            annotations: set.metadata.annotations.clone().unwrap_or_default(),
            set: set.clone(),
        }
    }

    /// Number of existing Pods, from the ReplicaSet's status.
    pub fn actual(&self) -> i32 {
        self.set.status.replicas
    }

    pub fn available(&self) -> i32 {
        self.set.status.available_replicas.unwrap_or(0)
    }

    pub fn ready(&self) -> i32 {
        self.set.status.ready_replicas.unwrap_or(0)
    }

    pub fn is_active(&self) -> bool {
        self.replicas > 0
    }

    pub fn revision(&self) -> i64 {
        annotations::revision_of(&self.set)
    }

    /// Sort key: oldest first, then by name.
    pub fn age(&self) -> (Option<jiff::Timestamp>, &str) {
        let created = self.set.metadata.creation_timestamp.as_ref();
        (created.map(|time| time.0), self.set.name())
    }

    /// Scales the ReplicaSet and records the Deployment's size. Returns true if anything changed.
    pub fn scale(&mut self, to: i32, deployment: &Deployment) -> bool {
        let changed = self.replicas != to;
        self.replicas = to;
        record_size(&mut self.annotations, deployment.replicas(), max_size(deployment));
        changed
    }

    /// `(from, to)` if the number of replicas changed.
    pub fn scaled(&self) -> Option<(i32, i32)> {
        let before = self.set.replicas();
        (before != self.replicas).then_some((before, self.replicas))
    }

    /// The patch from the ReplicaSet to the draft; `None` if they are equal.
    pub fn patch(&self) -> Option<Value> {
        let before = Self::of(&self.set);
        let mut patch = merge_difference(&before.content(), &self.content())?;
        patch["metadata"]["resourceVersion"] = json!(self.set.metadata.resource_version);
        Some(patch)
    }

    fn content(&self) -> Value {
        json!({
            "metadata": {"annotations": self.annotations},
            "spec": {"replicas": self.replicas, "minReadySeconds": self.min_ready_seconds},
        })
    }
}

/// Sum of one count of the drafts. It has 64 bits, because each count may fill its 32.
pub fn sum<'a>(drafts: impl IntoIterator<Item = &'a Draft>, count: fn(&Draft) -> i32) -> i64 {
    drafts.into_iter().map(|draft| i64::from(count(draft))).sum()
}

/// Sum of the desired replicas.
pub fn total<'a>(drafts: impl IntoIterator<Item = &'a Draft>) -> i64 {
    sum(drafts, |draft| draft.replicas)
}

/// The nearest count that a field of the API can hold.
pub fn to_count(number: i64) -> i32 {
    i32::try_from(number.max(0)).unwrap_or(i32::MAX)
}
