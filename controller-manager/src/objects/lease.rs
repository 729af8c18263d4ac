//! View of the Lease: a node's heartbeat.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};
use objects::view::view;
use serde::Deserialize;

use super::kind;

/// Namespace of the nodes' Leases, the only ones that are cached.
pub const NODE_LEASES: &str = "kube-node-lease";

#[view("coordination.v1.Lease")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Lease {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: LeaseSpec,
}
kind!(Lease in namespace: "coordination.k8s.io", "v1", "Lease", "leases";
    where NODE_LEASES, None);

#[view("coordination.v1.LeaseSpec")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct LeaseSpec {
    pub renew_time: Option<MicroTime>,
}
