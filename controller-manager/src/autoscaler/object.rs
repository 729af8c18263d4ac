//! View of the HorizontalPodAutoscaler.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use objects::quantity::Quantity;
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kit::Conditions;
use crate::objects::kind;

#[view("autoscaling.v2.HorizontalPodAutoscaler")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Autoscaler {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(Autoscaler in namespace:
    "autoscaling", "v2", "HorizontalPodAutoscaler", "horizontalpodautoscalers");

#[view("autoscaling.v2.HorizontalPodAutoscalerSpec")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Spec {
    pub scale_target_ref: Reference,
    pub min_replicas: i64,
    pub max_replicas: i64,
    pub metrics: Vec<Metric>,
    pub behavior: Option<Behavior>,
}

#[view("autoscaling.v2.CrossVersionObjectReference", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Reference {
    pub api_version: _,
    pub kind: _,
    pub name: _,
}

#[view("autoscaling.v2.MetricSpec")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Metric {
    /// `Resource`, `ContainerResource`, `Pods`, `Object` or `External`.
    pub type_: _,
    resource: Source,
    container_resource: Source,
    pods: Source,
    object: Source,
    external: Source,
}

impl Metric {
    /// The source that the type names, and the name of its field.
    pub fn source(&self) -> (&'static str, &Source) {
        match self.type_.as_str() {
            "Resource" => ("resource", &self.resource),
            "ContainerResource" => ("containerResource", &self.container_resource),
            "Pods" => ("pods", &self.pods),
            "Object" => ("object", &self.object),
            _ => ("external", &self.external),
        }
    }
}

/// Serializes as the metric's status, without `current`.
#[view(
    "autoscaling.v2.ResourceMetricSource",
    "autoscaling.v2.ContainerResourceMetricSource",
    "autoscaling.v2.PodsMetricSource",
    "autoscaling.v2.ObjectMetricSource",
    "autoscaling.v2.ExternalMetricSource",
    omit_empty
)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Source {
    /// `cpu` or `memory`, for a metric of resources.
    pub name: Option<String>,
    pub container: Option<String>,
    pub described_object: Option<Reference>,
    pub metric: Option<Identifier>,
    #[serde(skip_serializing)]
    pub target: Goal,
}

#[view("autoscaling.v2.MetricIdentifier", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Identifier {
    pub name: _,
    pub selector: Option<Value>,
}

#[view("autoscaling.v2.MetricTarget")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Goal {
    pub type_: _,
    pub value: Amount,
    pub average_value: Amount,
    pub average_utilization: _,
}

#[view("autoscaling.v2.HorizontalPodAutoscalerBehavior")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Behavior {
    pub scale_up: Rules,
    pub scale_down: Rules,
}

#[view("autoscaling.v2.HPAScalingRules")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Rules {
    pub stabilization_window_seconds: Option<i64>,
    pub select_policy: _,
    pub policies: Vec<Policy>,
    pub tolerance: Amount,
}

#[view("autoscaling.v2.HPAScalingPolicy")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Policy {
    pub type_: _,
    pub value: i64,
    pub period_seconds: i64,
}

#[view("autoscaling.v2.HorizontalPodAutoscalerStatus")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub observed_generation: _,
    pub last_scale_time: Option<Time>,
    pub current_replicas: i64,
    pub desired_replicas: i64,
    pub current_metrics: Option<Vec<Value>>,
    pub conditions: Conditions,
}

/// A quantity in thousandths, which floating point holds exactly; `None` if it is absent or invalid.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "Value")]
pub struct Amount(pub Option<f64>);

impl From<Value> for Amount {
    fn from(quantity: Value) -> Self {
        Self(milli(Some(&quantity.as_str().map_or_else(|| quantity.to_string(), str::to_owned))))
    }
}

pub fn milli(quantity: Option<&str>) -> Option<f64> {
    Quantity::parse(quantity?).ok().map(|parsed| parsed.milli_value() as f64)
}
