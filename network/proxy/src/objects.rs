//! Objects of any kind as one type: metadata, and the rest as JSON text.
//!
//! Text takes less memory than parsed fields, and the cache is compiled once for all kinds. Readers parse
//! the fields that they need when an object has changed.

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;

use client::Cache;
use client::cache::Config;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Api;
use kube::api::Patch;
use kube::core::DynamicResourceScope;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// A kind in version `v1` of its group.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    group: &'static str,
    pub name: &'static str,
    plural: &'static str,
}

const NETWORKING: &str = "networking.k8s.io";

pub const CLUSTER_ROLE_BINDING: Kind =
    Kind::new("rbac.authorization.k8s.io", "ClusterRoleBinding", "clusterrolebindings");
pub const CONFIG_MAP: Kind = Kind::new("", "ConfigMap", "configmaps");
pub const ENDPOINT_SLICE: Kind = Kind::new("discovery.k8s.io", "EndpointSlice", "endpointslices");
pub const INGRESS: Kind = Kind::new(NETWORKING, "Ingress", "ingresses");
pub const INGRESS_CLASS: Kind = Kind::new(NETWORKING, "IngressClass", "ingressclasses");
pub const NAMESPACE: Kind = Kind::new("", "Namespace", "namespaces");
pub const NETWORK_POLICY: Kind = Kind::new(NETWORKING, "NetworkPolicy", "networkpolicies");
pub const POD: Kind = Kind::new("", "Pod", "pods");
pub const SECRET: Kind = Kind::new("", "Secret", "secrets");
pub const NODE: Kind = Kind::new("", "Node", "nodes");
pub const SERVICE: Kind = Kind::new("", "Service", "services");
pub const SERVICE_CIDR: Kind = Kind::new(NETWORKING, "ServiceCIDR", "servicecidrs");

/// Label of an EndpointSlice with the name of its Service.
pub const SERVICE_NAME: &str = "kubernetes.io/service-name";

#[derive(Clone, Debug, Deserialize)]
pub struct Object {
    #[serde(deserialize_with = "client::light::light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Option<Box<RawValue>>,
    pub status: Option<Box<RawValue>>,
    pub data: Option<Box<RawValue>>,
    pub endpoints: Option<Box<RawValue>>,
    pub ports: Option<Box<RawValue>>,
}

impl Kind {
    const fn new(group: &'static str, name: &'static str, plural: &'static str) -> Self {
        Self { group, name, plural }
    }

    /// Starts a cache of this kind that notifies `wake` of every change.
    pub fn watch(
        self,
        client: &kube::Client,
        selectors: Config,
        wake: &Arc<Notify>,
        stop: &CancellationToken,
    ) -> Cache<Object> {
        let cache = Cache::start(Api::all_with(client.clone(), &self), selectors, stop.clone());
        let wake = wake.clone();
        cache.on_change(move |_| wake.notify_one());
        cache
    }

    /// Creates an object unless it exists.
    pub async fn ensure(self, client: &kube::Client, object: &Value) -> kube::Result<()> {
        let request = self.request(object["metadata"]["namespace"].as_str());
        let request = request.create(&Default::default(), object.to_string().into_bytes());
        match client.request_text(request.map_err(kube::Error::BuildRequest)?).await {
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
            result => result.map(drop),
        }
    }

    /// An object without a namespace, or null. It is listed, because kube-proxy's role may not get it.
    pub async fn named(self, client: &kube::Client, name: &str) -> kube::Result<Value> {
        let only = kube::api::ListParams::default().fields(&format!("metadata.name={name}"));
        let request = self.request(None).list(&only).map_err(kube::Error::BuildRequest)?;
        Ok(client.request::<Value>(request).await?["items"][0].clone())
    }

    /// Merges a patch through the subresource `status`, unless the object has changed meanwhile.
    pub async fn patch_status(
        self,
        client: &kube::Client,
        object: &Object,
        mut patch: Value,
    ) -> kube::Result<()> {
        patch["metadata"]["resourceVersion"] = json!(object.metadata.resource_version);
        let name = object.metadata.name.as_deref().unwrap_or_default();
        let (request, patch) =
            (self.request(object.metadata.namespace.as_deref()), Patch::Merge(patch));
        let request = request.patch_subresource("status", name, &Default::default(), &patch);
        client.request_text(request.map_err(kube::Error::BuildRequest)?).await.map(drop)
    }

    fn request(self, namespace: Option<&str>) -> kube::core::Request {
        kube::core::Request::new(<Object as kube::Resource>::url_path(&self, namespace))
    }
}

impl Object {
    pub fn label(&self, name: &str) -> Option<&str> {
        self.metadata.labels.as_ref()?.get(name).map(String::as_str)
    }

    pub fn namespace(&self) -> &str {
        self.metadata.namespace.as_deref().unwrap_or_default()
    }

    /// The addresses in `status.loadBalancer`.
    pub fn published(&self) -> Vec<IpAddr> {
        let status = parsed(&self.status);
        items(&status["loadBalancer"]["ingress"])
            .iter()
            .flat_map(|one| text(&one["ip"]).parse())
            .collect()
    }

    #[cfg(test)]
    pub fn of(object: Value) -> Arc<Self> {
        serde_json::from_str(&object.to_string()).expect("an object with metadata")
    }
}

/// The patch that makes these the addresses of a Service's or an Ingress's load balancer.
pub fn publication(addresses: &[IpAddr]) -> Value {
    let list: Vec<_> = addresses.iter().map(|ip| json!({"ip": ip})).collect();
    json!({"status": {"loadBalancer": {"ingress": (!list.is_empty()).then_some(list)}}})
}

/// A field of an [`Object`]; null if it is absent.
pub fn parsed(field: &Option<Box<RawValue>>) -> Value {
    field.as_ref().and_then(|text| serde_json::from_str(text.get()).ok()).unwrap_or_default()
}

/// All objects of a cache, the oldest first: in a conflict it keeps what it has.
pub fn by_age(cache: &Cache<Object>) -> Vec<Arc<Object>> {
    let mut all = cache.list();
    all.sort_by_cached_key(|one| {
        (one.metadata.creation_timestamp.clone(), client::ObjectKey::of(&**one))
    });
    all
}

pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of a list that are addresses or ranges.
pub fn addresses<T: std::str::FromStr>(list: &Value) -> Vec<T> {
    items(list).iter().filter_map(|item| text(item).trim().parse().ok()).collect()
}

pub fn port_number(value: &Value) -> Option<u16> {
    u16::try_from(value.as_u64()?).ok().filter(|port| *port != 0)
}

impl kube::Resource for Object {
    type DynamicType = Kind;
    type Scope = DynamicResourceScope;

    fn kind(kind: &Kind) -> Cow<'_, str> {
        kind.name.into()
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
