//! View of the ValidatingAdmissionPolicy.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::objects::kind;

#[view("admissionregistration.v1.ValidatingAdmissionPolicy")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Policy {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(Policy in cluster:
    "admissionregistration.k8s.io", "v1", "ValidatingAdmissionPolicy", "validatingadmissionpolicies");

#[view("admissionregistration.v1.ValidatingAdmissionPolicySpec", omit_empty)]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Spec {
    #[serde(skip_serializing)]
    pub match_constraints: Constraints,
    pub param_kind: Option<ParamKind>,
    /// The expressions, which the compiler reads as JSON.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

#[view("admissionregistration.v1.MatchResources")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Constraints {
    pub resource_rules: Vec<Rule>,
}

#[view("admissionregistration.v1.NamedRuleWithOperations")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Rule {
    pub api_groups: _,
    pub api_versions: _,
    pub resources: _,
}

#[view("admissionregistration.v1.ParamKind")]
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct ParamKind {
    pub api_version: _,
    pub kind: _,
}

#[view("admissionregistration.v1.ValidatingAdmissionPolicyStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Status {
    pub observed_generation: Option<i64>,
}
