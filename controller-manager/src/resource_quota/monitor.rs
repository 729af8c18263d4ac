//! The watch of one resource, and the tallies that it keeps current.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base::task::BoxFuture;
use client::ObjectKey;
use client::cache::{self, Event};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Api;
use kube::api::{ListParams, Request};
use objects::quota::{Amounts, depends_on_spec};
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::Instrument;

use super::counted::Counted;
use super::object::{Quota, parse_version};
use super::tally::Tally;
use crate::error::Result;
use crate::kit::dynamic::Kind;
use crate::kit::{Session, lock};
use crate::objects::Light;

/// Age at which a tally is replaced by a new list, as upstream's resync.
pub const RESYNC: Duration = Duration::from_secs(300);

pub struct Monitor {
    kind: Arc<Kind>,
    shared: Arc<Shared>,
    /// Dropping it ends the watch.
    _task: JoinSet<()>,
}

struct Shared {
    api: Session,
    /// By the namespace and the name of their quotas. A tally that may have missed a change is removed.
    tallies: Mutex<HashMap<String, HashMap<String, Kept>>>,
    /// The resourceVersion up to which the tallies have all changes.
    position: watch::Sender<u64>,
}

struct Kept {
    tally: Arc<Mutex<Tally>>,
    expires: Instant,
}

/// The total of a tally, which has all changes up to `version`.
pub struct Reading {
    pub total: Amounts,
    pub version: u64,
}

impl Monitor {
    pub fn start(api: &Session, kind: Arc<Kind>) -> Self {
        let position = watch::Sender::new(0);
        let shared = Arc::new(Shared { api: api.clone(), tallies: Mutex::default(), position });
        let feed = if depends_on_spec(&kind.group_resource()) {
            follow::<true>(&kind, shared.clone())
        } else {
            follow::<false>(&kind, shared.clone())
        };
        let mut task = JoinSet::new();
        base::task::spawn_in(&mut task, feed.in_current_span());
        Self { kind, shared, _task: task }
    }

    /// `None` if the quota needs a new list.
    pub fn read(&self, quota: &Quota) -> Option<Reading> {
        // First, because the position moves after the tallies.
        let position = *self.shared.position.borrow();
        let tallies = lock(&self.shared.tallies);
        let kept = tallies.get(quota.namespace())?.get(quota.name())?;
        let mut tally = lock(&kept.tally);
        let version = tally.listed_at()?.max(position);
        let is_usable = tally.is_of(quota) && Instant::now() < kept.expires;
        is_usable.then(|| Reading { total: tally.total(self.shared.api.now()), version })
    }

    pub async fn reached(&self, version: u64) {
        let mut position = self.shared.position.subscribe();
        // The sender lives in `self`, so the channel cannot close here.
        let _ = position.wait_for(|position| *position >= version).await;
    }

    /// Counts the quota's objects past all caches, which begins a new tally.
    pub async fn list(&self, quota: &Quota) -> Result<Amounts> {
        let resource = self.kind.group_resource();
        let tally = Arc::new(Mutex::new(Tally::new(quota, &resource)));
        let kept = Kept { tally: tally.clone(), expires: Instant::now() + RESYNC };
        lock(&self.shared.tallies)
            .entry(quota.namespace().to_owned())
            .or_default()
            .insert(quota.name().to_owned(), kept);
        let form: client::list::Form =
            if depends_on_spec(&resource) { Request::list } else { Request::list_metadata };
        let add = |object: Counted<true>| lock(&tally).add_listed(object.name(), &object.parse());
        let objects = self.kind.objects(&self.shared.api.client, quota.namespace());
        let listed = objects.pages(form, ListParams::default(), add).await;
        let version = listed.inspect_err(|_| self.forget(&ObjectKey::of(quota)))?;
        let mut tally = lock(&tally);
        tally.end_list(parse_version(version.as_deref()).unwrap_or(0));
        Ok(tally.total(self.shared.api.now()))
    }

    pub fn forget(&self, quota: &ObjectKey) {
        let mut tallies = lock(&self.shared.tallies);
        let Some(of_namespace) = tallies.get_mut(&*quota.namespace) else { return };
        of_namespace.remove(&*quota.name);
        if of_namespace.is_empty() {
            tallies.remove(&*quota.namespace);
        }
    }
}

fn follow<const WHOLE: bool>(kind: &Kind, shared: Arc<Shared>) -> BoxFuture<'static, ()> {
    let objects = Api::<Counted<WHOLE>>::all_with(shared.api.client.clone(), &kind.resource);
    let resource = kind.group_resource();
    let interrupted = shared.clone();
    let options = cache::Options {
        watch_seconds: None,
        // Lists take the place of a watch that keeps failing, at the pace of its back-off.
        on_error: Box::new(move |_| {
            interrupted.expire_all();
            None
        }),
    };
    cache::follow_with(objects, cache::Config::default(), options, move |event| match event {
        Event::ListStarted | Event::Listed(_) | Event::ListedUndecodable(_) => {}
        Event::ListEnded => {
            lock(&shared.tallies).clear();
            shared.api.queue_all(|quota: &Quota| quota.resources().contains(resource.as_str()));
        }
        Event::Changed(object) => shared.change(&object.metadata, &|| Some(object.parse())),
        Event::Deleted(object) => shared.change(&object.metadata, &|| None),
        Event::ChangedUndecodable(object) | Event::DeletedUndecodable(object) => {
            shared.discard(&object.key.namespace);
        }
        Event::Reached(version) => _ = shared.position.send_replace(version),
    })
}

impl Shared {
    /// Passes a change on to the tallies of its namespace. `parse` returns `None` for a deletion.
    fn change(&self, metadata: &ObjectMeta, parse: &dyn Fn() -> Option<Value>) {
        let namespace = metadata.namespace.as_deref().unwrap_or_default();
        let name = metadata.name.as_deref().unwrap_or_default();
        // The versions of an aggregated API need not be numbers.
        let Some(version) = parse_version(metadata.resource_version.as_deref()) else {
            return self.discard(namespace);
        };
        let tallies = lock(&self.tallies);
        let Some(of_namespace) = tallies.get(namespace) else { return };
        let object = parse();
        for (quota, kept) in of_namespace {
            if lock(&kept.tally).change(name, version, object.as_ref()) {
                self.api.queue(namespace, quota);
            }
        }
    }

    fn discard(&self, namespace: &str) {
        let discarded = lock(&self.tallies).remove(namespace).unwrap_or_default();
        discarded.keys().for_each(|quota| self.api.queue(namespace, quota));
    }

    /// Leaves out lists in progress: one that fails must keep its own back-off.
    fn expire_all(&self) {
        for (namespace, of_namespace) in lock(&self.tallies).iter_mut() {
            for (quota, kept) in of_namespace {
                if lock(&kept.tally).listed_at().is_some() {
                    kept.expires = Instant::now();
                    self.api.queue(namespace, quota);
                }
            }
        }
    }
}
