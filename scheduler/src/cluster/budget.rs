//! PodDisruptionBudgets, as far as preemption reads them.

use std::collections::BTreeMap;

use client::light::light_metadata;
use client::placement::label_selector;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{self as meta, ObjectMeta};
use objects::selector::LabelSelector;
use objects::view::view;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use super::PodInfo;

#[view("policy.v1.PodDisruptionBudget")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Budget {
    #[serde(deserialize_with = "light_metadata")]
    metadata: ObjectMeta,
    spec: Spec,
    status: Status,
}
client::light_resource!(
    Budget,
    "policy",
    "v1",
    "PodDisruptionBudget",
    "poddisruptionbudgets",
    NamespaceResourceScope
);

#[view("policy.v1.PodDisruptionBudgetSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Spec {
    #[serde(deserialize_with = "compiled")]
    selector: Option<LabelSelector>,
}

#[view("policy.v1.PodDisruptionBudgetStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Status {
    disruptions_allowed: i64,
    disrupted_pods: BTreeMap<String, IgnoredAny>,
}

fn compiled<'de, D: Deserializer<'de>>(field: D) -> Result<Option<LabelSelector>, D::Error> {
    Ok(label_selector(Option::<meta::LabelSelector>::deserialize(field)?.as_ref()).ok())
}

impl Budget {
    pub fn disruptions_allowed(&self) -> i64 {
        self.status.disruptions_allowed
    }

    /// True if evicting a pod of the budget's namespace would use up a disruption.
    pub fn covers(&self, pod: &PodInfo) -> bool {
        self.spec
            .selector
            .as_ref()
            .is_some_and(|selector| selector.matches(|key| pod.labels.get(key)))
            && !self.status.disrupted_pods.contains_key(&*pod.key.name)
    }
}
