//! View of the DaemonSet.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::deployment::template;
use crate::kit::Owner;
use crate::objects::{Light, Template, UpdateStrategy, kind};
use crate::revision::{REVISION_LABEL, Versioned};

pub const GENERATION_LABEL: &str = "pod-template-generation";

#[view("apps.v1.DaemonSet")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct DaemonSet {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(DaemonSet in namespace: "apps", "v1", "DaemonSet", "daemonsets");

#[view("apps.v1.DaemonSetSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub template: Template,
    pub update_strategy: UpdateStrategy,
    pub min_ready_seconds: i32,
    pub revision_history_limit: Option<i32>,
    selector: LabelSelector,
}

#[view("apps.v1.DaemonSetStatus")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub observed_generation: Option<i64>,
    pub desired_number_scheduled: usize,
    pub current_number_scheduled: usize,
    pub updated_number_scheduled: usize,
    pub number_misscheduled: usize,
    pub number_ready: usize,
    pub number_available: usize,
    pub number_unavailable: usize,
    pub collision_count: Option<i32>,
}

impl DaemonSet {
    /// The server's count of template changes.
    pub fn template_generation(&self) -> Option<&str> {
        self.annotation("deprecated.daemonset.template.generation")
    }
}

impl Owner for DaemonSet {
    fn label_selector(&self) -> LabelSelector {
        self.spec.selector.clone()
    }
}

impl Versioned for DaemonSet {
    const HASH_LABEL: &'static str = REVISION_LABEL;

    fn hash(template: &Value, collisions: Option<i32>) -> String {
        template::hash(template, collisions)
    }
}
