//! Views of Deployments, ReplicaSets and ReplicationControllers.

use std::collections::BTreeMap;

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use objects::view::view;
use serde::{Deserialize, Serialize};

use super::{Template, kind};
use crate::kit::{Conditions, Owner};

/// The API server's default of `spec.replicas`.
const DEFAULT_REPLICAS: i32 = 1;

/// Upstream's value for "no limit" and "no deadline".
const UNLIMITED: i32 = i32::MAX;

#[view("apps.v1.ReplicaSet")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct ReplicaSet {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ReplicaSetSpec,
    pub status: ReplicaSetStatus,
}
kind!(ReplicaSet in namespace: "apps", "v1", "ReplicaSet", "replicasets");

#[view("apps.v1.ReplicaSetSpec")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct ReplicaSetSpec {
    pub replicas: Option<i32>,
    pub min_ready_seconds: i32,
    pub selector: LabelSelector,
    pub template: Template,
}

/// Counts of zero are `None`, here and in a Deployment's status, because upstream omits them.
#[view("apps.v1.ReplicaSetStatus", "core.v1.ReplicationControllerStatus", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct ReplicaSetStatus {
    pub replicas: i32,
    pub fully_labeled_replicas: Option<i32>,
    pub ready_replicas: Option<i32>,
    pub available_replicas: Option<i32>,
    pub terminating_replicas: Option<i32>,
    pub observed_generation: Option<i64>,
    #[serde(skip_serializing_if = "Conditions::is_empty")]
    pub conditions: Conditions,
}

impl Owner for ReplicaSet {
    fn label_selector(&self) -> LabelSelector {
        self.spec.selector.clone()
    }
}

impl ReplicaSet {
    pub fn replicas(&self) -> i32 {
        self.spec.replicas.unwrap_or(DEFAULT_REPLICAS)
    }
}

#[view("core.v1.ReplicationController")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct ReplicationController {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ReplicationControllerSpec,
    pub status: ReplicaSetStatus,
}
kind!(ReplicationController in namespace: "", "v1", "ReplicationController", "replicationcontrollers");

#[view("core.v1.ReplicationControllerSpec")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct ReplicationControllerSpec {
    pub replicas: Option<i32>,
    pub min_ready_seconds: i32,
    pub selector: BTreeMap<String, String>,
    pub template: Template,
}

impl Owner for ReplicationController {
    fn label_selector(&self) -> LabelSelector {
        LabelSelector { match_labels: Some(self.spec.selector.clone()), match_expressions: None }
    }
}

impl ReplicationController {
    pub fn replicas(&self) -> i32 {
        self.spec.replicas.unwrap_or(DEFAULT_REPLICAS)
    }
}

#[view("apps.v1.Deployment")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Deployment {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: DeploymentSpec,
    pub status: DeploymentStatus,
}
kind!(Deployment in namespace: "apps", "v1", "Deployment", "deployments");

#[view("apps.v1.DeploymentSpec")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct DeploymentSpec {
    pub replicas: Option<i32>,
    pub min_ready_seconds: i32,
    pub paused: bool,
    pub progress_deadline_seconds: Option<i32>,
    pub revision_history_limit: Option<i32>,
    pub selector: LabelSelector,
    pub strategy: UpdateStrategy,
    pub template: Template,
}

#[view(
    "apps.v1.DeploymentStrategy",
    "apps.v1.DaemonSetUpdateStrategy",
    "apps.v1.StatefulSetUpdateStrategy"
)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct UpdateStrategy {
    #[serde(rename = "type")]
    pub kind: String,
    pub rolling_update: RollingUpdate,
}

#[view(
    "apps.v1.RollingUpdateDeployment",
    "apps.v1.RollingUpdateDaemonSet",
    "apps.v1.RollingUpdateStatefulSetStrategy"
)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct RollingUpdate {
    /// Of a StatefulSet.
    pub partition: usize,
    pub max_surge: Option<IntOrString>,
    pub max_unavailable: Option<IntOrString>,
}

#[view("apps.v1.DeploymentStatus", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct DeploymentStatus {
    pub replicas: Option<i32>,
    pub updated_replicas: Option<i32>,
    pub ready_replicas: Option<i32>,
    pub available_replicas: Option<i32>,
    pub unavailable_replicas: Option<i32>,
    pub terminating_replicas: Option<i32>,
    pub collision_count: Option<i32>,
    pub observed_generation: Option<i64>,
    #[serde(skip_serializing_if = "Conditions::is_empty")]
    pub conditions: Conditions,
}

impl Owner for Deployment {
    fn label_selector(&self) -> LabelSelector {
        self.spec.selector.clone()
    }
}

impl Deployment {
    pub fn replicas(&self) -> i32 {
        self.spec.replicas.unwrap_or(DEFAULT_REPLICAS)
    }

    pub fn is_rolling(&self) -> bool {
        self.spec.strategy.kind != "Recreate"
    }

    pub fn progress_deadline_seconds(&self) -> Option<i32> {
        self.spec.progress_deadline_seconds.filter(|seconds| *seconds != UNLIMITED)
    }

    pub fn revision_history_limit(&self) -> Option<usize> {
        let limit = self.spec.revision_history_limit.filter(|limit| *limit != UNLIMITED)?;
        usize::try_from(limit).ok()
    }
}
