//! View of the subresource `scale`.

use client::light::without_managed_fields;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;

#[view("autoscaling.v1.Scale")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Scale {
    #[serde(deserialize_with = "without_managed_fields")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}

#[view("autoscaling.v1.ScaleSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub replicas: u32,
}

#[view("autoscaling.v1.ScaleStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Status {
    pub selector: _,
}
