//! View of the ResourceQuota. Its quantities are strings or numbers, as the client sent them.

use std::collections::{BTreeMap, BTreeSet};

use base::order::CollectOrdered;
use client::light::without_managed_fields;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::amounts::quantity;
use objects::quantity::Quantity;
use objects::quota::counted_resource;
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

impl Quota {
    pub fn limits(&self) -> impl Iterator<Item = &str> {
        self.spec.hard.keys().map(String::as_str)
    }

    /// The resources whose objects count against its limits.
    pub fn resources(&self) -> BTreeSet<&str> {
        self.limits().filter_map(counted_resource).collect_set()
    }

    pub fn used(&self, limit: &str) -> Option<Quantity> {
        quantity(self.status.used.get(limit)?)
    }

    /// The resourceVersion. No watch ever reaches one that is not a number.
    pub fn version(&self) -> u64 {
        parse_version(self.metadata.resource_version.as_deref()).unwrap_or(u64::MAX)
    }
}

pub fn parse_version(resource_version: Option<&str>) -> Option<u64> {
    resource_version?.parse().ok()
}
