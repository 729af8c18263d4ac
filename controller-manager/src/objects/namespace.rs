//! View of the Namespace, with the parts that its deletion needs.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};

use super::kind;
use crate::kit::Conditions;

#[view("core.v1.Namespace")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Namespace {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(Namespace in cluster: "", "v1", "Namespace", "namespaces");

#[view("core.v1.NamespaceSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub finalizers: _,
}

#[view("core.v1.NamespaceStatus")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub phase: _,
    pub conditions: Conditions,
}
