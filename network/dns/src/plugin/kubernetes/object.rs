//! Views of Services, EndpointSlices and pods, with the fields that DNS reads.

use std::net::IpAddr;

use client::light::{PodIp, light_metadata};
use client::light_resource;
use k8s_openapi::NamespaceResourceScope as Namespaced;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use objects::view::view;
use serde::Deserialize;
use serde::de::IgnoredAny;

pub const SERVICE_LABEL: &str = "kubernetes.io/service-name";

#[view("core.v1.Service")]
#[derive(Clone, Debug, Deserialize)]
pub struct Service {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ServiceSpec,
}
light_resource!(Service, "", "v1", "Service", "services", Namespaced);

#[view("core.v1.ServiceSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ServiceSpec {
    type_: Box<str>,
    cluster_ips: Box<[Box<str>]>,
    external_name: Option<Box<str>>,
    pub ports: Box<[Port]>,
    pub selector: Option<IgnoredAny>,
}

#[view("core.v1.ServicePort", "discovery.v1.EndpointPort")]
#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct Port {
    pub name: Option<Box<str>>,
    pub protocol: Option<Box<str>>,
    /// Not a `u16`: the API does not check the range in an EndpointSlice.
    pub port: Option<i32>,
}

#[view("discovery.v1.EndpointSlice")]
#[derive(Clone, Debug, Deserialize)]
pub struct Slice {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub ports: Box<[Port]>,
    pub endpoints: Box<[Endpoint]>,
}
light_resource!(Slice, "discovery.k8s.io", "v1", "EndpointSlice", "endpointslices", Namespaced);

#[view("discovery.v1.Endpoint")]
#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct Endpoint {
    addresses: Box<[Box<str>]>,
    conditions: Conditions,
    pub hostname: Option<Box<str>>,
    pub target_ref: Option<Reference>,
}

#[view("discovery.v1.EndpointConditions")]
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
struct Conditions {
    ready: _,
}

#[view("core.v1.ObjectReference")]
#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct Reference {
    pub name: Option<Box<str>>,
}

/// Not the shared view, which is much larger even without its content.
#[view("core.v1.Pod")]
#[derive(Clone, Debug, Deserialize)]
pub struct Pod {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    status: PodStatus,
}
light_resource!(Pod, "", "v1", "Pod", "pods", Namespaced);

#[view("core.v1.PodStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
struct PodStatus {
    pod_ips: Box<[PodIp]>,
}

impl Service {
    pub fn external_name(&self) -> Option<&str> {
        self.spec.external_name.as_deref().filter(|_| &*self.spec.type_ == "ExternalName")
    }

    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.spec.cluster_ips.iter().flat_map(|text| text.parse())
    }
}

impl Slice {
    /// The name of its Service.
    pub fn service(&self) -> &str {
        let label = self.metadata.labels.as_ref().and_then(|labels| labels.get(SERVICE_LABEL));
        label.map_or("", String::as_str)
    }

    pub fn ready_endpoints(&self) -> impl Iterator<Item = (IpAddr, &Endpoint)> {
        let ready = self.endpoints.iter().filter(|one| one.conditions.ready != Some(false));
        ready.flat_map(|one| {
            one.addresses.iter().filter_map(move |text| Some((text.parse().ok()?, one)))
        })
    }
}

impl Pod {
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.status.pod_ips.iter().flat_map(|one| one.ip.parse())
    }
}

/// Name and namespace without a copy, unlike those of `kube::ResourceExt`.
pub trait Named: Resource {
    fn name(&self) -> &str {
        self.meta().name.as_deref().unwrap_or_default()
    }

    fn namespace(&self) -> &str {
        self.meta().namespace.as_deref().unwrap_or_default()
    }
}

impl<K: Resource> Named for K {}

pub fn prune(object: &mut impl Resource) {
    let metadata = object.meta_mut();
    metadata.annotations = None;
    metadata.labels.take_if(|labels| {
        labels.retain(|key, _| key == SERVICE_LABEL);
        labels.is_empty()
    });
}
