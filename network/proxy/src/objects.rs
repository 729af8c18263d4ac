//! Watches, writes and readers that all kinds share.

use std::fmt::Debug;
use std::net::IpAddr;
use std::sync::Arc;

use base::order::Order;
use client::cache::Config;
use client::{Cache, Decode, ObjectKey};
use kube::core::Request;
use kube::{Api, Resource};
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::edge::writes::Write;

/// Starts a cache that notifies `wake` of every change.
pub fn watch<K>(
    client: &kube::Client,
    selectors: Config,
    wake: &Arc<Notify>,
    stop: &CancellationToken,
) -> Cache<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + Decode + Send + Sync + 'static,
{
    waking(Cache::start(Api::all(client.clone()), selectors, stop.clone()), wake)
}

pub fn waking<K: Resource + Send + Sync + 'static>(
    cache: Cache<K>,
    wake: &Arc<Notify>,
) -> Cache<K> {
    let wake = wake.clone();
    cache.on_change(move |_| wake.notify_one());
    cache
}

/// Creates an object in the list at `path`, unless it exists.
pub async fn ensure(client: &kube::Client, path: &str, object: &Value) -> kube::Result<()> {
    let request = Request::new(path).create(&Default::default(), object.to_string().into_bytes());
    match client.request_text(request.map_err(kube::Error::BuildRequest)?).await {
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
        result => result.map(drop),
    }
}

/// Merges a patch through the subresource `status`, unless the object has changed meanwhile. False if it has to be
/// tried again.
pub async fn patch_status<K>(client: &kube::Client, object: &K, patch: Value) -> bool
where
    K: Resource<DynamicType = ()>,
{
    let written = Write::status(object, &(), patch).send(client).await;
    if let Err(Some(error)) = &written {
        let key = ObjectKey::of(object);
        tracing::warn!(%error, "cannot write the status of {} {key}", K::kind(&()));
    }
    written.is_ok()
}

/// The patch that makes these the addresses of a Service's or an Ingress's load balancer.
pub fn publication(addresses: &[IpAddr]) -> Value {
    let list: Vec<_> = addresses.iter().map(|ip| json!({"ip": ip})).collect();
    json!({"status": {"loadBalancer": {"ingress": (!list.is_empty()).then_some(list)}}})
}

/// All objects of a cache, the oldest first: in a conflict it keeps what it has.
pub fn by_age<K: Resource + Send + Sync + 'static>(cache: &Cache<K>) -> Vec<Arc<K>> {
    let mut all = cache.list();
    all.order_by(|one, other| age(&**one).cmp(&age(&**other)));
    all
}

/// Sorts the oldest first, and then by namespace and name.
pub fn age(object: &impl Resource) -> impl Ord {
    let meta = object.meta();
    (&meta.creation_timestamp, &meta.namespace, &meta.name)
}

pub fn name(object: &impl Resource) -> &str {
    object.meta().name.as_deref().unwrap_or_default()
}

pub fn label<'a>(object: &'a impl Resource, name: &str) -> Option<&'a str> {
    object.meta().labels.as_ref()?.get(name).map(String::as_str)
}

pub fn annotation<'a>(object: &'a impl Resource, name: &str) -> Option<&'a str> {
    object.meta().annotations.as_ref()?.get(name).map(String::as_str)
}

pub fn namespace(object: &impl Resource) -> &str {
    object.meta().namespace.as_deref().unwrap_or_default()
}

/// The items of a list that are addresses or ranges.
pub fn addresses<T: std::str::FromStr>(list: impl IntoIterator<Item: AsRef<str>>) -> Vec<T> {
    list.into_iter().filter_map(|item| item.as_ref().trim().parse().ok()).collect()
}

/// The addresses of the type InternalIP.
pub fn internal_addresses(node: &client::light::Node) -> Vec<IpAddr> {
    let internal = node.status.addresses.iter().filter(|one| one.type_ == "InternalIP");
    addresses(internal.map(|one| &one.address))
}

pub fn port_number(number: i32) -> Option<u16> {
    u16::try_from(number).ok().filter(|port| *port != 0)
}

#[cfg(test)]
pub fn of<K: serde::de::DeserializeOwned>(object: Value) -> K {
    serde_json::from_value(object).expect("an object of the kind")
}
