//! Light ClusterRole.

use client::light::light_metadata;
use k8s_openapi::ClusterResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::kind::resource;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterRole {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub aggregation_rule: Option<Value>,
    /// Unparsed: few roles are part of an aggregate.
    rules: Option<Box<RawValue>>,
}
resource!(
    ClusterRole,
    "rbac.authorization.k8s.io",
    "v1",
    "ClusterRole",
    "clusterroles",
    ClusterResourceScope
);

impl ClusterRole {
    pub fn rules(&self) -> Vec<Value> {
        let rules = self.rules.as_ref().and_then(|rules| serde_json::from_str(rules.get()).ok());
        rules.unwrap_or_default()
    }
}
