//! Views of ServiceCIDRs and IPAddresses.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};

use crate::kit::Conditions;
use crate::objects::kind;

#[view("networking.v1.ServiceCIDR")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ServiceCidr {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(ServiceCidr in cluster: "networking.k8s.io", "v1", "ServiceCIDR", "servicecidrs");

#[view("networking.v1.ServiceCIDRSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub cidrs: _,
}

#[view("networking.v1.ServiceCIDRStatus")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Status {
    pub conditions: Conditions,
}

#[view("networking.v1.IPAddress")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Address {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
}
kind!(Address in cluster: "networking.k8s.io", "v1", "IPAddress", "ipaddresses");
