//! Controller that lets deleted claims, volumes and classes go once nothing uses them.

use std::fmt;

use client::light::Pod;
use client::{Cache, Delta, ObjectKey, WorkQueue};
use kube::api::ListParams;
use kube::{Api, Client};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::plan::{has_users, is_bound, is_held, mounts};
use crate::context::{Caches, Context, reconcile_all};
use crate::error::{Result, failed, is_not_found};
use crate::objects::{Claim, Light, Volume};
use crate::write;

/// Objects handled at a time.
const WORKERS: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Kind {
    Claim,
    Volume,
    Class,
}

impl Kind {
    fn account(self) -> &'static str {
        match self {
            Self::Claim => "pvc-protection-controller",
            Self::Volume => "pv-protection-controller",
            Self::Class => "volumeattributesclass-protection-controller",
        }
    }

    fn finalizer(self) -> &'static str {
        match self {
            Self::Claim => "kubernetes.io/pvc-protection",
            Self::Volume => "kubernetes.io/pv-protection",
            Self::Class => "kubernetes.io/vac-protection",
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Key(Kind, ObjectKey);

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}", self.0, self.1)
    }
}

/// Runs until cancelled.
pub async fn run(context: Context) {
    let (queue, caches) = (WorkQueue::default(), context.caches.clone());
    caches.claims.synced().await;
    caches.volumes.synced().await;
    queue_held(&caches.claims, Kind::Claim, &queue);
    queue_held(&caches.volumes, Kind::Volume, &queue);
    queue_held(&caches.attributes_classes, Kind::Class, &queue);
    queue_released(&caches, &queue);
    reconcile_all(queue, WORKERS, context.cancel.clone(), |Key(kind, key)| {
        let (client, caches) = (context.client(kind.account()), &caches);
        async move {
            let client = &client;
            match kind {
                Kind::Claim => reconcile_claim(client, caches, &key).await,
                Kind::Volume => {
                    let volume = caches.volumes.get(&key).filter(|volume| !is_bound(volume));
                    release(client, kind, volume.as_deref()).await
                }
                Kind::Class => {
                    let (claims, volumes) = (caches.claims.list(), caches.volumes.list());
                    let is_free = !has_users(&key.name, &claims, &volumes);
                    let class = caches.attributes_classes.get(&key).filter(|_| is_free);
                    release(client, kind, class.as_deref()).await
                }
            }
        }
    })
    .await;
}

/// Queues objects of a kind that wait for their finalizer.
fn queue_held<K: Light + Send + Sync + 'static>(
    cache: &Cache<K>,
    kind: Kind,
    queue: &WorkQueue<Key>,
) {
    let queue = queue.clone();
    cache.on_change(move |delta: &Delta<K>| {
        let object = delta.object();
        if is_held(&**object, kind.finalizer()) {
            queue.add(Key(kind, ObjectKey::of(&**object)));
        }
    });
}

/// Queues what a deleted Pod, or a changed claim or volume, may have released.
fn queue_released(caches: &Caches, queue: &WorkQueue<Key>) {
    let (claims, changed) = (caches.claims.clone(), queue.clone());
    caches.pods.on_change(move |delta: &Delta<Pod>| {
        let Delta::Deleted(pod) = delta else { return };
        for claim in claims.list_namespace(pod.namespace()) {
            if is_held(&*claim, Kind::Claim.finalizer()) {
                changed.add(Key(Kind::Claim, ObjectKey::of(&*claim)));
            }
        }
    });
    let (classes, changed) = (caches.attributes_classes.clone(), queue.clone());
    let queue_classes = move || {
        for class in classes.list() {
            if is_held(&*class, Kind::Class.finalizer()) {
                changed.add(Key(Kind::Class, ObjectKey::of(&*class)));
            }
        }
    };
    let again = queue_classes.clone();
    caches.claims.on_change(move |_: &Delta<Claim>| again());
    caches.volumes.on_change(move |_: &Delta<Volume>| queue_classes());
}

async fn reconcile_claim(client: &Client, caches: &Caches, key: &ObjectKey) -> Result<()> {
    let claim = caches.claims.get(key);
    let Some(claim) = claim.filter(|claim| is_held(&**claim, Kind::Claim.finalizer())) else {
        return Ok(());
    };
    // Read live: a Pod that was just bound may not be in the cache.
    let pods: Api<Pod> = Api::namespaced(client.clone(), &key.namespace);
    let pods = pods.list(&ListParams::default()).await;
    let pods = pods.map_err(failed(|| format!("list the Pods in {}", key.namespace)))?;
    if pods.iter().any(|pod| mounts(pod, &key.name)) {
        return Ok(());
    }
    release(client, Kind::Claim, Some(&*claim)).await
}

/// Removes the finalizer, if the object waits for it.
async fn release<K>(client: &Client, kind: Kind, object: Option<&K>) -> Result<()>
where
    K: Light + DeserializeOwned,
{
    let Some(object) = object.filter(|object| is_held(*object, kind.finalizer())) else {
        return Ok(());
    };
    let left = object.meta().finalizers.iter().flatten().filter(|name| *name != kind.finalizer());
    let left: Vec<&String> = left.collect();
    let patch = json!({"metadata": {
        "resourceVersion": object.meta().resource_version,
        "finalizers": left,
    }});
    let name = object.name();
    match write::update::<K>(client, object.namespace(), name, None, &patch).await {
        Err(error) if is_not_found(&error) => Ok(()),
        result => result.map(drop).map_err(failed(|| format!("release {kind:?} {name}"))),
    }
}
