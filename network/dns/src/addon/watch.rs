//! Watches of the server's own objects.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use client::{Cache, Decode};
use k8s_openapi::NamespaceResourceScope;
use kube::{Api, Client, Resource};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::objects::NAMESPACE;
use crate::plugin::kubernetes::object::Named;

/// Time for the first lists, after which the log tells what is awaited.
const SYNC_NOTICE: Duration = Duration::from_secs(20);

pub fn named<K>(client: &Client, name: &str, stop: &CancellationToken) -> Cache<K>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    K: Clone + Debug + Decode + Send + Sync + 'static,
{
    let selectors = client::cache::Config::fields(&format!("metadata.name={name}"));
    Cache::start(Api::namespaced(client.clone(), NAMESPACE), selectors, stop.clone())
}

/// Notifies `changed` of the objects in our namespace. Returns once the cache has its first list.
pub async fn subscribe<K: Resource + Send + Sync + 'static>(
    cache: &Cache<K>,
    changed: Arc<Notify>,
) {
    cache.on_change(move |delta| {
        if delta.object().namespace() == NAMESPACE {
            changed.notify_one();
        }
    });
    if tokio::time::timeout(SYNC_NOTICE, cache.synced()).await.is_err() {
        tracing::warn!("the cluster has no DNS yet: check the role system:coredns");
        cache.synced().await;
    }
}
