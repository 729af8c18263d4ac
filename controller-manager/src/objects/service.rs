//! View of the Service, for the endpoint controllers.

use std::collections::BTreeMap;

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use objects::view::view;
use serde::Deserialize;

use super::kind;

#[view("core.v1.Service")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Service {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ServiceSpec,
}
kind!(Service in namespace: "", "v1", "Service", "services");

#[view("core.v1.ServiceSpec")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct ServiceSpec {
    #[serde(rename = "type")]
    pub kind: String,
    pub cluster_ip: String,
    pub ip_families: Vec<String>,
    pub selector: BTreeMap<String, String>,
    pub ports: Vec<ServicePort>,
    pub publish_not_ready_addresses: bool,
    pub traffic_distribution: Option<String>,
}

#[view("core.v1.ServicePort")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct ServicePort {
    pub name: String,
    pub protocol: Option<String>,
    pub port: i32,
    pub target_port: Option<IntOrString>,
    pub app_protocol: Option<String>,
}

impl Service {
    /// True if this controller manages the Service's endpoints: without a selector they come from
    /// elsewhere, and an ExternalName Service has none.
    pub fn selects_pods(&self) -> bool {
        !self.spec.selector.is_empty() && self.spec.kind != "ExternalName"
    }

    pub fn is_headless(&self) -> bool {
        self.spec.cluster_ip == "None"
    }

    pub fn selects(&self, labels: Option<&BTreeMap<String, String>>) -> bool {
        self.selects_pods()
            && self
                .spec
                .selector
                .iter()
                .all(|(key, value)| labels.and_then(|labels| labels.get(key)) == Some(value))
    }
}
