//! View of the PodDisruptionBudget.

use std::collections::BTreeMap;

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kit::Conditions;
use crate::objects::kind;

#[view("policy.v1.PodDisruptionBudget")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Budget {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(Budget in namespace: "policy", "v1", "PodDisruptionBudget", "poddisruptionbudgets");

#[view("policy.v1.PodDisruptionBudgetSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub selector: Option<Value>,
    pub min_available: Option<IntOrString>,
    pub max_unavailable: Option<IntOrString>,
}

#[view("policy.v1.PodDisruptionBudgetStatus", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub observed_generation: Option<i64>,
    /// Options, so that a count of zero is written where none was.
    pub expected_pods: Option<i64>,
    pub desired_healthy: Option<i64>,
    pub current_healthy: Option<i64>,
    pub disruptions_allowed: Option<i64>,
    /// Times of eviction, by Pod.
    pub disrupted_pods: BTreeMap<String, String>,
    pub conditions: Conditions,
}
