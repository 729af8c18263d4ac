//! View of the ResourceQuota. Its quantities are strings or numbers, as the client sent them.

use std::collections::BTreeMap;

use client::light::without_managed_fields;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kit::Whole;
use crate::objects::kind;

#[view("core.v1.ResourceQuota")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Quota {
    #[serde(deserialize_with = "without_managed_fields")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(Quota in namespace: "", "v1", "ResourceQuota", "resourcequotas");
impl Whole for Quota {}

#[view("core.v1.ResourceQuotaSpec", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Spec {
    pub hard: BTreeMap<String, Value>,
    pub scopes: _,
    pub scope_selector: Option<Value>,
}

#[view("core.v1.ResourceQuotaStatus", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub hard: BTreeMap<String, Value>,
    pub used: BTreeMap<String, Value>,
}
