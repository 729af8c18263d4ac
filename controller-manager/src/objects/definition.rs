//! View of the CustomResourceDefinition.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;
use serde_json::Value;

use super::kind;

#[view("apiextensions.v1.CustomResourceDefinition")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Definition {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
}
kind!(Definition in cluster:
    "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions");

#[view("apiextensions.v1.CustomResourceDefinitionSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub versions: Vec<Version>,
}

#[view("apiextensions.v1.CustomResourceDefinitionVersion")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Version {
    pub name: _,
    pub storage: _,
    pub schema: Validation,
}

#[view("apiextensions.v1.CustomResourceValidation")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Validation {
    pub open_api_v3_schema: Value,
}
