//! Light HorizontalPodAutoscaler.

use client::light::light_metadata;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use objects::quantity::Quantity;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kit::Conditions;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Autoscaler {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
client::light_resource!(
    Autoscaler,
    "autoscaling",
    "v2",
    "HorizontalPodAutoscaler",
    "horizontalpodautoscalers",
    NamespaceResourceScope
);

#[derive(Clone, Debug, PartialEq, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Spec {
    pub scale_target_ref: Value,
    pub min_replicas: i64,
    pub max_replicas: i64,
    pub metrics: Vec<Value>,
    pub behavior: Value,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Status {
    pub observed_generation: Option<i64>,
    pub last_scale_time: Option<Time>,
    pub current_replicas: i64,
    pub desired_replicas: i64,
    pub current_metrics: Option<Vec<Value>>,
    pub conditions: Conditions,
}

/// A quantity in thousandths, which floating point holds exactly.
pub fn milli(quantity: Option<&str>) -> Option<f64> {
    Quantity::parse(quantity?).ok().map(|parsed| parsed.milli_value() as f64)
}
