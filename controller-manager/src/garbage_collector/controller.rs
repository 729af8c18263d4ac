//! Start of the garbage collector: one monitor per resource kind, and the workers.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use client::WorkQueue;
use kube::Client;
use tokio::sync::{Notify, watch};
use tokio::task::{AbortHandle, JoinSet};

use super::collect::Collector;
use super::graph::{Graph, Work};
use super::monitor::follow;
use crate::context::{Context, reconcile_all};
use crate::dynamic::{Kind, Kinds};
use crate::error::Chain;

const CONTROLLER: &str = "generic-garbage-collector";

/// Objects checked at a time, as upstream's `--concurrent-gc-syncs`.
const WORKERS: usize = 20;

/// Timeout of the first lists; after it the workers start without some of them. Each deletion is
/// verified live, so an incomplete graph causes delay, not errors.
const FIRST_LISTS: Duration = Duration::from_secs(30);

/// Least interval between two discoveries.
const RETRY: Duration = Duration::from_millis(200);

/// State shared by monitors and workers.
pub struct Shared {
    graph: Mutex<Graph>,
    kinds: RwLock<Arc<Kinds>>,
    /// Signals a change of a CustomResourceDefinition or an APIService.
    pub kinds_changed: Notify,
    deleted_definitions: Mutex<VecDeque<String>>,
}

impl Shared {
    pub fn graph(&self) -> MutexGuard<'_, Graph> {
        self.graph.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Names of the CustomResourceDefinitions deleted last, newest first.
    pub fn deleted_definitions(&self) -> MutexGuard<'_, VecDeque<String>> {
        self.deleted_definitions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn kinds(&self) -> Arc<Kinds> {
        self.kinds.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// Runs until cancelled.
pub async fn run(context: Context) {
    let client = context.client(CONTROLLER);
    let queue = WorkQueue::default();
    let kinds = discover(&client).await;
    let shared = Arc::new(Shared {
        graph: Mutex::default(),
        kinds: RwLock::new(Arc::new(kinds)),
        kinds_changed: Notify::new(),
        deleted_definitions: Mutex::default(),
    });
    let mut monitors = Monitors {
        client: client.clone(),
        shared: shared.clone(),
        queue: queue.clone(),
        running: HashMap::new(),
        tasks: JoinSet::new(),
    };
    let first = monitors.adjust();
    let lists = async {
        for mut synced in first {
            // An error means that the monitor has ended, so there is nothing to wait for.
            let _ = synced.wait_for(|synced| *synced).await;
        }
    };
    if tokio::time::timeout(FIRST_LISTS, lists).await.is_err() {
        tracing::warn!("some kinds could not be listed yet; collecting without them");
    }
    let collector = Collector { client, shared: shared.clone(), queue: queue.clone() };
    let workers = reconcile_all(queue, WORKERS, context.cancel, |work| collector.perform(work));
    let refresh = async {
        let mut pause = context.timings.discovery_interval;
        loop {
            // Discovery may lag behind a definition, so it is read again at growing intervals.
            pause = match tokio::time::timeout(pause, shared.kinds_changed.notified()).await {
                Ok(()) => RETRY,
                Err(_) => (pause * 4).min(context.timings.discovery_interval),
            };
            monitors.refresh().await;
            tokio::time::sleep(RETRY).await;
        }
    };
    tokio::select! {
        () = workers => {}
        () = refresh => {}
    }
}

async fn discover(client: &Client) -> Kinds {
    loop {
        match Kinds::discover(client).await {
            Ok(kinds) => return kinds,
            Err(error) => {
                tracing::debug!(error = %Chain(&error), "discovery failed");
                tokio::time::sleep(RETRY).await;
            }
        }
    }
}

struct Monitors {
    client: Client,
    shared: Arc<Shared>,
    queue: WorkQueue<Work>,
    running: HashMap<String, (Arc<Kind>, AbortHandle)>,
    /// Dropping it stops all monitors.
    tasks: JoinSet<()>,
}

impl Monitors {
    async fn refresh(&mut self) {
        match Kinds::discover(&self.client).await {
            Ok(kinds) => {
                let kinds = Arc::new(kinds.succeeding(&self.shared.kinds()));
                *self.shared.kinds.write().unwrap_or_else(PoisonError::into_inner) = kinds;
                self.adjust();
            }
            Err(error) => tracing::warn!(error = %Chain(&error), "discovery failed"),
        }
        while self.tasks.try_join_next().is_some() {}
    }

    /// Starts and stops monitors to match the current collectable kinds. Returns the `synced`
    /// signals of new ones.
    fn adjust(&mut self) -> Vec<watch::Receiver<bool>> {
        let kinds = self.shared.kinds();
        let wanted: HashMap<String, _> = kinds
            .iter()
            // As upstream: events own nothing, and there are many of them.
            .filter(|kind| kind.is_collectable() && !kind.is_event())
            .map(|kind| (Self::key(kind), kind))
            .collect();
        self.running.retain(|key, (kind, monitor)| {
            let stays = wanted.contains_key(key);
            if !stays {
                monitor.abort();
                // The watch may have ended before it reported the deletion of an owner.
                let objects = self.shared.graph().missing(
                    &kind.resource.api_version,
                    &kind.resource.kind,
                    &HashSet::new(),
                );
                for uid in objects {
                    let snapshot = self.shared.graph().snapshot(&uid);
                    if snapshot.is_some_and(|object| !object.dependents.is_empty()) {
                        self.queue.add(Work::AttemptToDelete(uid));
                    }
                }
            }
            stays
        });
        let mut signals = Vec::new();
        for (key, kind) in wanted {
            if self.running.contains_key(&key) {
                continue;
            }
            let (synced, signal) = watch::channel(false);
            let (shared, queue) = (self.shared.clone(), self.queue.clone());
            let monitor = follow(self.client.clone(), kind.clone(), shared, queue, synced);
            self.running.insert(key, (kind.clone(), self.tasks.spawn(monitor)));
            signals.push(signal);
        }
        signals
    }

    fn key(kind: &Kind) -> String {
        format!("{}/{}", kind.resource.api_version, kind.resource.plural)
    }
}
