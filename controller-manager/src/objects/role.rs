//! View of the ClusterRole.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::kind;

#[view("rbac.v1.ClusterRole")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ClusterRole {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub aggregation_rule: Option<AggregationRule>,
    /// Unparsed: few roles are part of an aggregate.
    rules: Option<Box<RawValue>>,
}
kind!(ClusterRole in cluster: "rbac.authorization.k8s.io", "v1", "ClusterRole", "clusterroles");

#[view("rbac.v1.AggregationRule")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct AggregationRule {
    pub cluster_role_selectors: Vec<Value>,
}

impl ClusterRole {
    pub fn rules(&self) -> Vec<Value> {
        let rules = self.rules.as_ref().and_then(|rules| serde_json::from_str(rules.get()).ok());
        rules.unwrap_or_default()
    }
}
