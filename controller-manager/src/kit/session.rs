//! A controller's access to the cluster: caches, events, and writes that wait for the cache.

use std::sync::Arc;
use std::time::Duration;

use client::{Cache, EventRecorder, EventType, ObjectKey};
use jiff::Timestamp;
use kube::Client;
use kube::api::{DeleteParams, Patch};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::timeout;

use super::{Cached, Owner, Queue};
use crate::context::Context;
use crate::error::{Result, failed, is_conflict, is_not_found};
use crate::expectations::DEADLINE;
use crate::{owner, write};

/// Longest timer. Timers are monotonic while deadlines are wall-clock times, which may jump.
pub(super) const MAX_DELAY: Duration = Duration::from_secs(60);

pub struct Session {
    pub client: Client,
    pub context: Context,
    recorder: EventRecorder,
    pub queue: Queue,
}

impl Session {
    pub(super) fn new(context: &Context, queue: &Queue, account: &str, source: &str) -> Self {
        let client = context.client(account);
        let recorder = EventRecorder::start(client.clone(), source, "", context.cancel.clone());
        Self { client, context: context.clone(), recorder, queue: queue.clone() }
    }

    /// Reconciles the object again after `delay` at the latest, even if this reconcile fails.
    pub fn requeue(&self, object: &impl Cached, delay: Duration) {
        self.queue.add_after(ObjectKey::of(object), delay.min(MAX_DELAY));
    }

    pub fn now(&self) -> Timestamp {
        self.context.clock.now()
    }

    pub fn cache<K: Cached>(&self) -> Cache<K> {
        self.context.caches.lazy.of()
    }

    pub fn normal(&self, object: &impl Cached, reason: &str, message: &str) {
        self.recorder.event(object, EventType::Normal, reason, message);
    }

    pub fn warning(&self, object: &impl Cached, reason: &str, message: &str) {
        self.recorder.event(object, EventType::Warning, reason, message);
    }

    /// The objects that `owner` controls.
    pub fn controlled<K: Cached>(&self, owner: &impl Cached) -> Vec<Arc<K>> {
        let mut owned = self.cache::<K>().owned_by(owner.uid());
        owned.retain(|object| {
            object.namespace() == owner.namespace() && owner::controls(owner, object.meta())
        });
        owned
    }

    /// Adopts the matching `orphans` and releases what no longer matches; returns the objects that
    /// `owner` controls then.
    pub async fn claim<K: Cached>(
        &self,
        owner: &impl Owner,
        orphans: Vec<Arc<K>>,
    ) -> Result<Vec<Arc<K>>> {
        let mut candidates = self.controlled::<K>(owner);
        candidates.extend(orphans);
        // An object that was adopted between the two reads is in both.
        candidates.sort_by(|one, other| one.name().cmp(other.name()));
        candidates.dedup_by(|one, other| one.name() == other.name());
        owner::claim_all(&self.client, owner, &owner.selector()?, candidates.into_iter(), |_| true)
            .await
    }

    /// Reads past the cache.
    pub async fn live<K: Cached>(&self, namespace: &str, name: &str) -> Result<Option<K>> {
        write::get(&self.client, namespace, name)
            .await
            .map_err(failed(|| action::<K>("read", name)))
    }

    pub async fn create<K: Cached>(&self, namespace: &str, mut object: Value) -> Result<K> {
        object["apiVersion"] = K::api_version(&()).into();
        object["kind"] = K::kind(&()).into();
        let created = write::create::<K>(&self.client, namespace, &object).await;
        let created = created.map_err(failed(|| action::<K>("create", "object")))?;
        reached(self.cache::<K>().position(), created.meta().resource_version.as_deref()).await;
        Ok(created)
    }

    /// Sends a strategic merge patch, unless the object is gone.
    pub async fn patch<K: Cached>(&self, object: &K, mut patch: Value) -> Result<()> {
        patch["metadata"]["uid"] = object.uid().into();
        let (name, patch) = (object.name(), Patch::Strategic(patch));
        match write::patch::<K>(&self.client, object.namespace(), name, &patch).await {
            Ok(new) => {
                reached(self.cache::<K>().position(), new.meta().resource_version.as_deref()).await
            }
            Err(error) if is_not_found(&error) => {}
            Err(error) => return Err(failed(|| action::<K>("patch", name))(error)),
        }
        Ok(())
    }

    /// Merges `change` into exactly this version of the object. A change of `status` goes to that
    /// subresource.
    pub async fn update<K: Cached>(&self, object: &K, mut change: Value) -> Result<()> {
        change["metadata"]["resourceVersion"] = json!(object.meta().resource_version);
        let (name, subresource) = (object.name(), change.get("status").map(|_| "status"));
        let new = write::update::<K>(&self.client, object.namespace(), name, subresource, &change);
        let new = new.await.map_err(failed(|| action::<K>("update", name)))?;
        reached(self.cache::<K>().position(), new.metadata.resource_version.as_deref()).await;
        Ok(())
    }

    /// Writes the fields of the status that differ.
    pub async fn set_status<S: Serialize>(
        &self,
        object: &impl Cached,
        old: &S,
        new: &S,
    ) -> Result<()> {
        match write::merge_difference(&json!(old), &json!(new)) {
            Some(status) => self.update(object, json!({"status": status})).await,
            None => Ok(()),
        }
    }

    /// Deletes the object with its dependents, unless it is gone.
    pub async fn delete<K: Cached>(&self, object: &K) -> Result<()> {
        let (namespace, name, uid) = (object.namespace(), object.name(), object.uid());
        match write::delete::<K>(
            &self.client,
            namespace,
            name,
            Some(uid),
            DeleteParams::background(),
        )
        .await
        {
            Err(error) if is_not_found(&error) || is_conflict(&error) => return Ok(()),
            result => result.map_err(failed(|| action::<K>("delete", name)))?,
        }
        // The answer to a deletion need not have a resourceVersion.
        let cache = self.cache::<K>();
        let is_seen = |_| {
            cache.find(namespace, name).is_none_or(|now| now.uid() != uid || now.is_terminating())
        };
        wait(cache.position(), &is_seen).await;
        Ok(())
    }
}

fn action<K: Cached>(verb: &str, name: &str) -> String {
    format!("{verb} {} {name}", K::kind(&()))
}

async fn reached(position: watch::Receiver<u64>, version: Option<&str>) {
    let written = version.and_then(|version| version.parse().ok()).unwrap_or(0_u64);
    wait(position, &|position| position >= written).await;
}

async fn wait(mut position: watch::Receiver<u64>, is_seen: &(dyn Fn(u64) -> bool + Sync)) {
    if timeout(DEADLINE, position.wait_for(|position| is_seen(*position))).await.is_err() {
        tracing::warn!("a write has not reached the cache; going on without it");
    }
}
