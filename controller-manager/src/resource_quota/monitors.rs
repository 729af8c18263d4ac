//! Watches of the resources that quotas count. They keep no objects, and only queue quotas.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use client::{Cache, ObjectKey};
use futures::StreamExt;
use kube::Client;
use kube::discovery::verbs;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{self, Event, watcher};
use objects::quota::counted_resource;
use tokio::task::JoinSet;

use crate::dynamic::{Kind, Kinds};
use crate::error::{Result, failed};
use crate::kit::{Queue, Session};
use crate::objects::Quota;

pub fn limits(quota: &Quota) -> impl Iterator<Item = &str> {
    quota.spec["hard"].as_object().into_iter().flatten().map(|(limit, _)| limit.as_str())
}

pub fn resources(quota: &Quota) -> BTreeSet<&str> {
    limits(quota).filter_map(counted_resource).collect()
}

pub fn queue_counting(quotas: Vec<Arc<Quota>>, resource: &str, queue: &Queue) {
    for quota in quotas.iter().filter(|quota| resources(quota).contains(resource)) {
        queue.add(ObjectKey::of(&**quota));
    }
}

struct Monitor {
    kind: Arc<Kind>,
    /// Dropping it ends the watch.
    _task: JoinSet<()>,
}

#[derive(Default)]
pub struct Monitors(Mutex<HashMap<String, Monitor>>);

impl Monitors {
    /// The kinds of those resources that the server has. They are watched from now on.
    pub async fn follow(&self, api: &Session, wanted: &BTreeSet<&str>) -> Result<Vec<Arc<Kind>>> {
        if !wanted.iter().all(|resource| self.running().contains_key(*resource)) {
            let kinds =
                Kinds::discover(&api.client).await.map_err(failed(|| "discover resources"))?;
            for kind in kinds.iter().filter(|kind| kind.namespaced && kind.supports(verbs::WATCH)) {
                let resource = kind.group_resource();
                if wanted.contains(resource.as_str()) {
                    self.running().entry(resource).or_insert_with(|| start(api, kind));
                }
            }
        }
        let running = self.running();
        Ok(wanted
            .iter()
            .filter_map(|resource| Some(running.get(*resource)?.kind.clone()))
            .collect())
    }

    pub fn retain(&self, keeps: impl Fn(&str) -> bool) {
        self.running().retain(|resource, _| keeps(resource));
    }

    fn running(&self) -> MutexGuard<'_, HashMap<String, Monitor>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn start(api: &Session, kind: &Arc<Kind>) -> Monitor {
    let mut task = JoinSet::new();
    // Pods come from the shared cache, which can tell the changes that matter.
    if kind.group_resource() != "pods" {
        task.spawn(watch(api.client.clone(), kind.clone(), api.cache(), api.queue.clone()));
    }
    Monitor { kind: kind.clone(), _task: task }
}

async fn watch(client: Client, kind: Arc<Kind>, quotas: Cache<Quota>, queue: Queue) {
    let resource = kind.group_resource();
    let mut events =
        watcher(kind.api(&client), watcher::Config::default()).default_backoff().boxed();
    while let Some(event) = events.next().await {
        match event {
            Ok(Event::Init | Event::InitApply(_)) => {}
            Ok(Event::InitDone) => queue_counting(quotas.list(), &resource, &queue),
            Ok(Event::Apply(item) | Event::Delete(item)) => {
                let namespace = item.metadata.namespace.unwrap_or_default();
                queue_counting(quotas.list_namespace(&namespace), &resource, &queue);
            }
            Err(error) => tracing::debug!(resource, %error, "watch interrupted"),
        }
    }
}
