//! The fields that DNS reads of Services, EndpointSlices, pods, namespaces and ConfigMaps.
//!
//! One type for all five, so that the binary has one copy of the cache's code.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::IpAddr;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Deserialize;

pub const SERVICE_LABEL: &str = "kubernetes.io/service-name";

/// A kind of version v1.
pub struct Kind {
    group: &'static str,
    kind: &'static str,
    plural: &'static str,
}

pub const SERVICE: Kind = Kind { group: "", kind: "Service", plural: "services" };
pub const POD: Kind = Kind { group: "", kind: "Pod", plural: "pods" };
pub const NAMESPACE: Kind = Kind { group: "", kind: "Namespace", plural: "namespaces" };
pub const CONFIG_MAP: Kind = Kind { group: "", kind: "ConfigMap", plural: "configmaps" };
pub const SLICE: Kind =
    Kind { group: "discovery.k8s.io", kind: "EndpointSlice", plural: "endpointslices" };

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Object {
    #[serde(deserialize_with = "client::light::light_metadata")]
    pub metadata: ObjectMeta,
    /// Of a Service.
    pub spec: Spec,
    /// Of a pod.
    status: Status,
    /// Of an EndpointSlice.
    pub ports: Option<Box<[Port]>>,
    pub endpoints: Option<Box<[Endpoint]>>,
    /// Of a ConfigMap.
    pub data: Option<BTreeMap<String, String>>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Spec {
    r#type: Option<Box<str>>,
    #[serde(rename = "clusterIPs")]
    cluster_ips: Option<Box<[Box<str>]>>,
    external_name: Option<Box<str>>,
    pub ports: Option<Box<[Port]>>,
    pub selector: Option<serde::de::IgnoredAny>,
}

#[derive(Clone, Debug, Default, Deserialize)]
struct Status {
    #[serde(rename = "podIPs")]
    pod_ips: Option<Box<[PodIp]>>,
}

#[derive(Clone, Debug, Deserialize)]
struct PodIp {
    ip: Box<str>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default)]
pub struct Port {
    pub name: Option<Box<str>>,
    pub protocol: Option<Box<str>>,
    /// Not a `u16`: the API does not check the range in an EndpointSlice.
    pub port: Option<i64>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Endpoint {
    addresses: Box<[Box<str>]>,
    conditions: Conditions,
    pub hostname: Option<Box<str>>,
    pub target_ref: Option<Reference>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
struct Conditions {
    ready: Option<bool>,
}

#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct Reference {
    pub name: Option<Box<str>>,
}

impl Object {
    pub fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    pub fn namespace(&self) -> &str {
        self.metadata.namespace.as_deref().unwrap_or_default()
    }

    /// The Service of an EndpointSlice.
    pub fn service(&self) -> &str {
        let label = self.metadata.labels.as_ref().and_then(|labels| labels.get(SERVICE_LABEL));
        label.map_or("", String::as_str)
    }

    pub fn external_name(&self) -> Option<&str> {
        self.spec
            .external_name
            .as_deref()
            .filter(|_| self.spec.r#type.as_deref() == Some("ExternalName"))
    }

    pub fn ready_endpoints(&self) -> impl Iterator<Item = (IpAddr, &Endpoint)> {
        let ready =
            self.endpoints.iter().flatten().filter(|one| one.conditions.ready != Some(false));
        ready.flat_map(|one| {
            one.addresses.iter().filter_map(move |text| Some((text.parse().ok()?, one)))
        })
    }

    /// Those of a Service, a pod, or the ready endpoints of a slice.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        let of_pod = self.status.pod_ips.iter().flatten().map(|pod| &pod.ip);
        let own = self
            .spec
            .cluster_ips
            .iter()
            .flatten()
            .chain(of_pod)
            .filter_map(|text| text.parse().ok());
        own.chain(self.ready_endpoints().map(|(address, _)| address))
    }

    pub fn prune(&mut self) {
        let metadata = &mut self.metadata;
        metadata.annotations = None;
        metadata.labels.take_if(|labels| {
            labels.retain(|key, _| key == SERVICE_LABEL);
            labels.is_empty()
        });
    }
}

impl kube::Resource for Object {
    type DynamicType = Kind;
    type Scope = kube::core::DynamicResourceScope;

    fn kind(kind: &Kind) -> Cow<'_, str> {
        kind.kind.into()
    }

    fn group(kind: &Kind) -> Cow<'_, str> {
        kind.group.into()
    }

    fn version(_: &Kind) -> Cow<'_, str> {
        "v1".into()
    }

    fn plural(kind: &Kind) -> Cow<'_, str> {
        kind.plural.into()
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
