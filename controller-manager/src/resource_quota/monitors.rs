//! Watches of the resources that quotas count. They keep no objects, and only queue quotas.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard};

use base::order::CollectOrdered;
use client::cache::Event;
use kube::discovery::verbs;
use objects::quota::counted_resource;
use tokio::task::JoinSet;
use tracing::Instrument;

use super::object::Quota;
use crate::error::Result;
use crate::kit::dynamic::{Kind, Kinds};
use crate::kit::{Session, lock};

pub fn limits(quota: &Quota) -> impl Iterator<Item = &str> {
    quota.spec.hard.keys().map(String::as_str)
}

pub fn resources(quota: &Quota) -> BTreeSet<&str> {
    limits(quota).filter_map(counted_resource).collect_set()
}

pub fn counts(resource: &str) -> impl Fn(&Quota) -> bool {
    move |quota| resources(quota).contains(resource)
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
            let kinds = Kinds::discover(&api.client).await?;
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
        lock(&self.0)
    }
}

fn start(api: &Session, kind: &Arc<Kind>) -> Monitor {
    let mut task = JoinSet::new();
    // Pods come from the shared cache, which can tell the changes that matter.
    if kind.group_resource() != "pods" {
        base::task::spawn_in(&mut task, watch(api.clone(), kind.clone()).in_current_span());
    }
    Monitor { kind: kind.clone(), _task: task }
}

async fn watch(api: Session, kind: Arc<Kind>) {
    let (resource, client) = (kind.group_resource(), api.client.clone());
    let watch = kind.watch(&client, move |event| match event {
        Event::ListStarted | Event::Listed(_) | Event::ListedUndecodable(_) | Event::Reached(_) => {
        }
        Event::ListEnded => api.queue_all(counts(&resource)),
        Event::ChangedUndecodable(item) | Event::DeletedUndecodable(item) => {
            api.queue_in(&item.key.namespace, counts(&resource));
        }
        Event::Changed(item) | Event::Deleted(item) => {
            api.queue_in(&item.metadata.namespace.unwrap_or_default(), counts(&resource));
        }
    });
    watch.await;
}
