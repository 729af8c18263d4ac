//! View of the Job.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta, Time};
use objects::view::view;
use serde::{Deserialize, Serialize};

use super::policy::{FailurePolicy, SuccessPolicy};
use crate::kit::{Condition, Conditions, Owner};
use crate::objects::{Template, kind};

#[view("batch.v1.Job")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Job {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(Job in namespace: "batch", "v1", "Job", "jobs");

#[view("batch.v1.JobSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub parallelism: usize,
    pub completions: Option<usize>,
    pub active_deadline_seconds: Option<i64>,
    pub backoff_limit: usize,
    pub backoff_limit_per_index: Option<usize>,
    pub max_failed_indexes: Option<usize>,
    pub pod_failure_policy: FailurePolicy,
    pub success_policy: SuccessPolicy,
    pub suspend: bool,
    pub template: Template,
    pub ttl_seconds_after_finished: Option<i64>,
    completion_mode: String,
    managed_by: Option<String>,
    pod_replacement_policy: String,
    selector: LabelSelector,
}

#[view("batch.v1.JobStatus")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub conditions: Conditions,
    pub start_time: Option<Time>,
    pub completion_time: Option<Time>,
    pub active: usize,
    pub succeeded: usize,
    pub failed: usize,
    pub ready: Option<usize>,
    pub terminating: Option<usize>,
    pub completed_indexes: String,
    pub failed_indexes: Option<String>,
    pub uncounted_terminated_pods: Option<Uncounted>,
}

/// Uids of Pods that have ended and still have the finalizer.
#[view("batch.v1.UncountedTerminatedPods")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Uncounted {
    pub succeeded: Vec<String>,
    pub failed: Vec<String>,
}

impl Uncounted {
    pub fn count(&self) -> usize {
        self.succeeded.len() + self.failed.len()
    }

    pub fn contains(&self, uid: &str) -> bool {
        self.succeeded.iter().chain(&self.failed).any(|listed| listed == uid)
    }
}

impl Status {
    /// The condition `Complete` or `Failed`.
    pub fn finished(&self) -> Option<&Condition> {
        self.conditions.holding("Complete").or_else(|| self.conditions.holding("Failed"))
    }
}

impl Job {
    pub fn is_indexed(&self) -> bool {
        self.spec.completion_mode == "Indexed"
    }

    pub fn is_managed_elsewhere(&self) -> bool {
        self.spec.managed_by.as_ref().is_some_and(|by| by != "kubernetes.io/job-controller")
    }

    /// True if a terminating Pod is replaced only once it has failed.
    pub fn awaits_termination(&self) -> bool {
        self.spec.pod_replacement_policy == "Failed"
    }
}

impl Owner for Job {
    fn label_selector(&self) -> LabelSelector {
        self.spec.selector.clone()
    }
}
