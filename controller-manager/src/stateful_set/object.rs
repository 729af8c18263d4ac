//! View of the StatefulSet, and the identity of its Pods.

use std::ops::Range;

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::claims;
use crate::hash;
use crate::kit::json::list;
use crate::kit::{Owner, from_template};
use crate::objects::{Light, Template, UpdateStrategy, kind};
use crate::revision::{self, REVISION_LABEL, Versioned};

pub const NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";
pub const INDEX_LABEL: &str = "apps.kubernetes.io/pod-index";

#[view("apps.v1.StatefulSet")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct StatefulSet {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(StatefulSet in namespace: "apps", "v1", "StatefulSet", "statefulsets");

#[view("apps.v1.StatefulSetSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub replicas: usize,
    pub selector: LabelSelector,
    pub template: Template,
    pub volume_claim_templates: Vec<Value>,
    pub update_strategy: UpdateStrategy,
    pub revision_history_limit: Option<i32>,
    pub min_ready_seconds: i32,
    pub persistent_volume_claim_retention_policy: Retention,
    pod_management_policy: String,
    service_name: String,
    ordinals: Ordinals,
}

#[view("apps.v1.StatefulSetPersistentVolumeClaimRetentionPolicy")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Retention {
    pub when_deleted: _,
    pub when_scaled: _,
}

#[view("apps.v1.StatefulSetOrdinals")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Ordinals {
    start: usize,
}

#[view("apps.v1.StatefulSetStatus")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub observed_generation: Option<i64>,
    pub replicas: usize,
    pub ready_replicas: usize,
    pub available_replicas: usize,
    pub current_replicas: usize,
    pub updated_replicas: usize,
    pub current_revision: String,
    pub update_revision: String,
    pub collision_count: Option<i32>,
}

/// The set's name and the ordinal in a Pod's name.
pub fn split_name(pod: &str) -> Option<(&str, usize)> {
    let (set, digits) = pod.rsplit_once('-')?;
    let ordinal: usize = digits.parse().ok()?;
    (ordinal.to_string() == digits).then_some((set, ordinal))
}

impl StatefulSet {
    pub fn is_ordered(&self) -> bool {
        self.spec.pod_management_policy != "Parallel"
    }

    /// The ordinals that should have a Pod.
    pub fn ordinals(&self) -> Range<usize> {
        let start = self.spec.ordinals.start;
        start..start + self.spec.replicas
    }

    /// The lowest ordinal that gets the newest revision.
    pub fn partition(&self) -> usize {
        self.ordinals().start + self.spec.update_strategy.rolling_update.partition
    }

    pub fn ordinal_of(&self, pod: &str) -> Option<usize> {
        split_name(pod).filter(|(set, _)| *set == self.name()).map(|(_, ordinal)| ordinal)
    }

    pub fn pod_name(&self, ordinal: usize) -> String {
        format!("{}-{ordinal}", self.name())
    }

    pub fn pod(&self, ordinal: usize, revision: &str, template: Value) -> Value {
        let (mut pod, name) = (from_template(self, template), json!(self.pod_name(ordinal)));
        let labels = &mut pod["metadata"]["labels"];
        labels[NAME_LABEL] = name.clone();
        labels[INDEX_LABEL] = ordinal.to_string().into();
        labels[REVISION_LABEL] = revision.into();
        pod["metadata"]["name"] = name.clone();
        pod["spec"]["hostname"] = name;
        pod["spec"]["subdomain"] = self.spec.service_name.as_str().into();
        for template in self.spec.volume_claim_templates.iter().rev() {
            let (volumes, name) =
                (list(&mut pod["spec"]["volumes"]), &template["metadata"]["name"]);
            volumes.retain(|volume| volume["name"] != *name);
            let claim = claims::name(self, template, ordinal);
            volumes.insert(0, json!({"name": name, "persistentVolumeClaim": {"claimName": claim}}));
        }
        pod
    }
}

impl Owner for StatefulSet {
    fn label_selector(&self) -> LabelSelector {
        self.spec.selector.clone()
    }
}

impl Versioned for StatefulSet {
    const HASH_LABEL: &'static str = "controller.kubernetes.io/hash";

    fn hash(template: &Value, collisions: Option<i32>) -> String {
        hash::of_revision(&revision::patch(template), collisions.unwrap_or(0))
    }
}
