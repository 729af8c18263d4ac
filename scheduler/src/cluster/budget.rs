//! PodDisruptionBudgets, as far as preemption reads them.

use client::light::light_metadata;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::selector::LabelSelector;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::PodInfo;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Budget {
    #[serde(deserialize_with = "light_metadata")]
    metadata: ObjectMeta,
    #[serde(rename = "spec", deserialize_with = "selector")]
    selector: Option<LabelSelector>,
    status: Value,
}
client::light_resource!(
    Budget,
    "policy",
    "v1",
    "PodDisruptionBudget",
    "poddisruptionbudgets",
    NamespaceResourceScope
);

fn selector<'de, D: Deserializer<'de>>(spec: D) -> Result<Option<LabelSelector>, D::Error> {
    Ok(LabelSelector::from_object(Value::deserialize(spec)?.get("selector")).ok())
}

impl Budget {
    pub fn disruptions_allowed(&self) -> i64 {
        self.status["disruptionsAllowed"].as_i64().unwrap_or(0)
    }

    /// True if evicting a pod of the budget's namespace would use up a disruption.
    pub fn covers(&self, pod: &PodInfo) -> bool {
        self.selector.as_ref().is_some_and(|selector| selector.matches(|key| pod.labels.get(key)))
            && self.status["disruptedPods"].get(&*pod.key.name).is_none()
    }
}
