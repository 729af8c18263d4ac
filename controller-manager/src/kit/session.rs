//! A controller's access to the cluster: caches, its queue, events, and writes that wait for the cache.
//!
//! A change that has a `status` goes to that subresource.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use client::cache::{Indexer, Term};
use client::{Cache, EventRecorder, EventType, ObjectKey, WorkQueue};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Client;
use kube::api::{DeleteParams, Patch};
use objects::Identity;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::timeout;

use super::json::merge_difference;
use super::{Cached, CachedKind, CachedObject, Collection, Whole};
use crate::context::Context;
use crate::error::{Result, found};
use crate::objects::Light;

/// Longest timer. Timers are monotonic while deadlines are wall-clock times, which may jump.
pub(super) const MAX_DELAY: Duration = Duration::from_secs(60);

/// Longest wait for a write to reach the cache, as that of upstream's expectations.
const CACHE_TIMEOUT: Duration = Duration::from_secs(5 * 60);

#[derive(Clone)]
pub struct Session {
    pub client: Client,
    pub context: Context,
    queue: WorkQueue<ObjectKey>,
    source: &'static str,
    /// Started for the first Event: many controllers have none.
    recorder: OnceLock<EventRecorder>,
}

impl Session {
    pub(super) fn new(
        context: &Context,
        queue: WorkQueue<ObjectKey>,
        identity: Identity,
        source: &'static str,
    ) -> Self {
        let client = (context.connector)(identity);
        Self { client, context: context.clone(), queue, source, recorder: OnceLock::new() }
    }

    pub fn now(&self) -> Timestamp {
        self.context.clock.now()
    }

    pub fn cache<K: Cached>(&self) -> Cache<K> {
        self.context.caches.of()
    }

    /// Queues an object of the controller's kind. The namespace of a cluster-scoped one is empty.
    pub fn queue(&self, namespace: &str, name: &str) {
        self.queue.add(ObjectKey::new(namespace, name));
    }

    /// Queues the objects of the controller's kind that are `affected`.
    pub fn queue_all<K: Cached>(&self, affected: impl Fn(&K) -> bool) {
        self.queue_among(self.cache().list(), affected);
    }

    /// As `queue_all`, in one namespace.
    pub fn queue_in<K: Cached>(&self, namespace: &str, affected: impl Fn(&K) -> bool) {
        self.queue_among(self.cache().list_namespace(namespace), affected);
    }

    /// As `queue_all`, without a scan: the predicate captures nothing, and gets an index.
    pub fn queue_matching<K: Cached>(&self, holds: impl Fn(&K) -> bool + Send + Sync + 'static) {
        self.queue_among(self.cache::<K>().matching(holds), |_| true);
    }

    /// Queues the objects that have a term in an index.
    pub fn queue_with<K: Cached>(&self, index: impl Indexer<K>, term: Term) {
        self.queue_among(self.cache::<K>().with(index, term), |_| true);
    }

    /// Queues the objects that select `object`, by an index of [`Term::selector`].
    pub fn queue_selecting<K: Cached>(
        &self,
        index: impl Indexer<K>,
        object: &impl Light,
        selects: impl Fn(&K) -> bool,
    ) {
        let labels = Term::labels(object.meta());
        self.queue_among(self.cache::<K>().selecting(index, object.namespace(), &labels), selects);
    }

    pub fn queue_among<K: Cached>(&self, objects: Vec<Arc<K>>, affected: impl Fn(&K) -> bool) {
        self.queue_affected(objects, &affected);
    }

    fn queue_affected<K: Cached>(&self, objects: Vec<Arc<K>>, affected: &dyn Fn(&K) -> bool) {
        for object in objects.iter().filter(|object| affected(object)) {
            self.queue.add(ObjectKey::of(&**object));
        }
    }

    /// Lets a [`Sweeper`](super::Sweeper) run after `delay` at the latest.
    pub fn queue_sweep(&self, delay: Duration) {
        self.queue
            .add_after(ObjectKey::cluster("cluster"), self.context.limit_delay(delay, MAX_DELAY));
    }

    /// Reconciles the object again after `delay` at the latest, even if this reconcile fails.
    pub fn requeue(&self, object: &dyn CachedObject, delay: Duration) {
        let key = ObjectKey::new(object.namespace(), object.name());
        self.queue.add_after(key, self.context.limit_delay(delay, MAX_DELAY));
    }

    pub fn normal(&self, object: &dyn CachedObject, reason: &str, message: &str) {
        self.event(object, EventType::Normal, reason, message);
    }

    pub fn warning(&self, object: &dyn CachedObject, reason: &str, message: &str) {
        self.event(object, EventType::Warning, reason, message);
    }

    fn event(&self, object: &dyn CachedObject, kind: EventType, reason: &str, message: &str) {
        let regarding = object.cached_kind().resource().reference(object.metadata());
        self.recorder().event_about(regarding, kind, reason, message);
    }

    fn recorder(&self) -> &EventRecorder {
        let cancel = &self.context.cancel;
        self.recorder.get_or_init(|| {
            EventRecorder::start(self.client.clone(), self.source, "", cancel.clone())
                .with_clock(&self.context.clock)
        })
    }

    /// Requests that go past the cache.
    pub fn objects<K: Light>(&self, namespace: &str) -> Collection {
        Collection::of::<K>(&self.client, namespace)
    }

    /// The collection that contains `object`.
    fn collection(&self, object: &dyn CachedObject) -> Collection {
        Collection::from_type(&self.client, object.cached_kind().resource(), object.namespace())
    }

    /// Reads past the cache.
    pub async fn live<K: Light + DeserializeOwned>(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<K>> {
        found(self.objects::<K>(namespace).read(name).await)
    }

    pub async fn create<K: Cached>(&self, namespace: &str, object: Value) -> Result<K> {
        let kind = CachedKind::of::<K>();
        let created: K = self.objects::<K>(namespace).create(&typed(kind, object)).await?;
        self.written(kind, created.meta()).await;
        Ok(created)
    }

    /// Creates an object unless its name is taken by one that the cache has yet to receive.
    pub async fn ensure<K: Cached>(&self, namespace: &str, object: Value) -> Result<()> {
        match self.create::<K>(namespace, object).await {
            Err(error) if error.is_already_exists() => Ok(()),
            result => result.map(drop),
        }
    }

    /// Sends a strategic merge patch. Returns false if the object is gone.
    pub async fn patch(&self, object: &dyn CachedObject, change: Value) -> Result<bool> {
        self.patch_as(Patch::Strategic, object, change).await
    }

    /// Sends a merge patch, which replaces lists. Returns false if the object is gone.
    pub async fn merge(&self, object: &dyn CachedObject, change: Value) -> Result<bool> {
        self.patch_as(Patch::Merge, object, change).await
    }

    /// Applies all of `manager`'s fields. Only where upstream does, and with its name: GitOps tools match it.
    pub async fn apply(
        &self,
        manager: &str,
        object: &dyn CachedObject,
        mut fields: Value,
    ) -> Result<()> {
        // With a uid, an object that is gone is not made again.
        fields["metadata"]["uid"] = object.uid().into();
        fields["metadata"]["name"] = object.name().into();
        let objects = self.collection(object);
        let target = target(object, &fields);
        let fields = typed(object.cached_kind(), fields);
        if let Some(new) = found(objects.apply(&target, manager, &fields).await)? {
            self.written(object.cached_kind(), &new.metadata).await;
        }
        Ok(())
    }

    async fn patch_as(
        &self,
        form: fn(Value) -> Patch<Value>,
        object: &dyn CachedObject,
        mut change: Value,
    ) -> Result<bool> {
        change["metadata"]["uid"] = object.uid().into();
        let objects = self.collection(object);
        let target = target(object, &change);
        let Some(new) = found(objects.patch(&target, &form(change)).await)? else {
            return Ok(false);
        };
        self.written(object.cached_kind(), &new.metadata).await;
        Ok(true)
    }

    /// Merges `change` into exactly this version of the object, by GET and PUT: most of upstream's roles
    /// allow `update` and not `patch`.
    pub async fn update(&self, object: &dyn CachedObject, change: Value) -> Result<()> {
        self.update_at(object, &target(object, &change), change).await
    }

    /// As `update`, through a subresource.
    pub async fn update_through(
        &self,
        subresource: &str,
        object: &dyn CachedObject,
        change: Value,
    ) -> Result<()> {
        self.update_at(object, &format!("{}/{subresource}", object.name()), change).await
    }

    async fn update_at(
        &self,
        object: &dyn CachedObject,
        target: &str,
        mut change: Value,
    ) -> Result<()> {
        change["metadata"]["resourceVersion"] = json!(object.metadata().resource_version);
        // Absent means unchanged, and spares the server their parsing.
        change["metadata"]["managedFields"] = Value::Null;
        let objects = self.collection(object);
        let whole = objects::patch::merge(&objects.read(object.name()).await?, &change);
        let new = objects.replace(target, &whole).await?;
        self.written(object.cached_kind(), &new.metadata).await;
        Ok(())
    }

    /// Writes a changed copy of a cached object, unless the object has changed since. Needs no GET.
    pub async fn replace<K: Whole>(&self, object: &K) -> Result<()> {
        self.replace_with(object, json!(object)).await
    }

    async fn replace_with(&self, object: &dyn CachedObject, whole: Value) -> Result<()> {
        let whole = typed(object.cached_kind(), whole);
        let new = self.collection(object).replace(&target(object, &whole), &whole).await?;
        self.written(object.cached_kind(), &new.metadata).await;
        Ok(())
    }

    /// Writes the fields of the status that differ.
    pub async fn set_status<S: Serialize>(
        &self,
        object: &dyn CachedObject,
        old: &S,
        new: &S,
    ) -> Result<()> {
        let difference = merge_difference(&json!(old), &json!(new));
        self.update_status(object, difference).await
    }

    async fn update_status(
        &self,
        object: &dyn CachedObject,
        difference: Option<Value>,
    ) -> Result<()> {
        match difference {
            Some(status) => self.update(object, json!({"status": status})).await,
            None => Ok(()),
        }
    }

    pub async fn remove_finalizer(&self, object: &dyn CachedObject, finalizer: &str) -> Result<()> {
        let all = object.metadata().finalizers.iter().flatten();
        let others: Vec<_> = all.filter(|name| *name != finalizer).collect();
        self.update(object, json!({"metadata": {"finalizers": others}})).await
    }

    /// Deletes the object with its dependents, unless it is gone.
    pub async fn delete(&self, object: &dyn CachedObject) -> Result<()> {
        self.delete_with(object, DeleteParams::background()).await
    }

    /// As `delete`. A precondition that fails is no error: the change that broke it reaches the cache.
    pub async fn delete_with(&self, object: &dyn CachedObject, params: DeleteParams) -> Result<()> {
        if self.send_deletion(object, params).await? {
            self.deleted(object).await;
        }
        Ok(())
    }

    /// Returns false if a precondition failed.
    pub(super) async fn send_deletion(
        &self,
        object: &dyn CachedObject,
        mut params: DeleteParams,
    ) -> Result<bool> {
        params.preconditions.get_or_insert_default().uid = object.metadata().uid.clone();
        match self.collection(object).delete(object.name(), &params).await {
            Err(error) if error.is_conflict() => Ok(false),
            result => result.map(|()| true),
        }
    }

    /// Waits until the cache has the version that a write returned.
    pub(super) async fn written(&self, kind: &CachedKind, new: &ObjectMeta) {
        let version = new.resource_version.as_ref().and_then(|version| version.parse().ok());
        let cache = self.context.caches.untyped(kind);
        wait(cache.position(), &|position| Some(position) >= version).await;
    }

    /// Waits until the cache has a deletion, the answer to which need not have a resourceVersion.
    pub(super) async fn deleted(&self, object: &dyn CachedObject) {
        let cache = self.context.caches.untyped(object.cached_kind());
        let is_seen = |_| {
            let now = cache.find(object.namespace(), object.name());
            now.is_none_or(|now| {
                let now = now.metadata();
                now.uid != object.metadata().uid || now.deletion_timestamp.is_some()
            })
        };
        wait(cache.position(), &is_seen).await;
    }
}

fn typed(kind: &CachedKind, mut object: Value) -> Value {
    let resource = kind.resource();
    object["apiVersion"] = resource.api_version().into();
    object["kind"] = resource.kind.into();
    object
}

fn target(object: &dyn CachedObject, change: &Value) -> String {
    format!("{}{}", object.name(), change.get("status").map_or("", |_| "/status"))
}

async fn wait(mut position: watch::Receiver<u64>, is_seen: &(dyn Fn(u64) -> bool + Sync)) {
    if timeout(CACHE_TIMEOUT, position.wait_for(|position| is_seen(*position))).await.is_err() {
        tracing::warn!("a write has not reached the cache; going on without it");
    }
}
