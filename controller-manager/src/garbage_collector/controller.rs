//! The garbage collector's loop: one monitor per resource kind, and the workers.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use base::error::chain;
use client::{EventRecorder, WorkQueue};
use futures::{FutureExt, TryFutureExt};
use kube::Client;
use objects::Identity;
use tokio::sync::{Notify, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;
use tracing::Instrument;

use super::collect::Collector;
use super::definitions::{Effect, Source, effect};
use super::graph::{Graph, Work};
use super::monitor::follow;
use crate::context::Context;
use crate::kit::dynamic::{Kind, Kinds};
use crate::kit::{lock, work};

const ACCOUNT: &str = "generic-garbage-collector";
/// Source of the Events.
const SOURCE: &str = "garbage-collector-controller";

/// Objects checked at a time, as upstream's `--concurrent-gc-syncs`.
const WORKERS: usize = 20;

/// Time without progress of the first lists after which the workers start without some of them: the
/// server of one kind may be down.
const LIST_STALL: Duration = Duration::from_secs(30);

/// Least interval between two discoveries.
const RETRY: Duration = Duration::from_millis(200);

/// Longest time for reading changed definitions one by one, after which a discovery takes over.
const DEFINITIONS_TIMEOUT: Duration = Duration::from_secs(2);

/// State shared by monitors and workers.
pub struct Shared {
    graph: Mutex<Graph>,
    kinds: Mutex<Arc<Kinds>>,
    pub queue: WorkQueue<Work>,
    /// Signals a change of a CustomResourceDefinition or an APIService.
    kinds_changed: Notify,
    /// The objects of those changes.
    changed: Mutex<HashSet<Source>>,
    /// Signals that a list has got further than all earlier ones of its kind.
    pub list_advanced: Notify,
    deleted_definitions: Mutex<VecDeque<String>>,
}

impl Shared {
    pub fn graph(&self) -> MutexGuard<'_, Graph> {
        lock(&self.graph)
    }

    /// Names of the CustomResourceDefinitions deleted last, newest first.
    pub fn deleted_definitions(&self) -> MutexGuard<'_, VecDeque<String>> {
        lock(&self.deleted_definitions)
    }

    pub fn note_changed(&self, source: Source) {
        lock(&self.changed).insert(source);
        self.kinds_changed.notify_one();
    }

    pub fn kinds(&self) -> Arc<Kinds> {
        lock(&self.kinds).clone()
    }
}

/// Runs until cancelled.
pub async fn run(context: Context) {
    let client = (context.connector)(Identity::controller(ACCOUNT));
    let kinds = discover(&client).await;
    let shared = Arc::new(Shared {
        graph: Mutex::default(),
        kinds: Mutex::new(Arc::new(kinds)),
        queue: WorkQueue::on(&context.clock),
        kinds_changed: Notify::new(),
        changed: Mutex::default(),
        list_advanced: Notify::new(),
        deleted_definitions: Mutex::default(),
    });
    let mut monitors = Monitors {
        client: client.clone(),
        shared: shared.clone(),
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
    let stalled = async {
        while tokio::time::timeout(LIST_STALL, shared.list_advanced.notified()).await.is_ok() {}
    };
    tokio::select! {
        () = lists => {}
        () = stalled => tracing::warn!("some kinds could not be listed yet; collecting without them"),
    }
    let recorder = EventRecorder::start(client.clone(), SOURCE, "", context.cancel.clone())
        .with_clock(&context.clock);
    let collector = Collector { client, recorder, shared: shared.clone() };
    let collect = |key| collector.perform(key).map_ok(|()| None).boxed();
    let workers = work(&context, &shared.queue, WORKERS, &collect);
    let refresh = async {
        let mut pause = context.timings.discovery_interval;
        let mut discovered = Instant::now();
        loop {
            let rest = pause.saturating_sub(discovered.elapsed());
            let _ = tokio::time::timeout(rest, shared.kinds_changed.notified()).await;
            let added = tokio::time::timeout(DEFINITIONS_TIMEOUT, monitors.add_defined()).await;
            let is_current = added.unwrap_or(false);
            if !is_current || discovered.elapsed() >= pause {
                monitors.refresh().await;
                discovered = Instant::now();
                // Discovery may lag behind a definition, so it is read again at growing intervals.
                let grown = pause.saturating_mul(4).min(context.timings.discovery_interval);
                pause = if is_current { grown } else { 2 * RETRY };
            }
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
                tracing::debug!(error = chain(&error), "discovery failed");
                tokio::time::sleep(RETRY).await;
            }
        }
    }
}

struct Monitors {
    client: Client,
    shared: Arc<Shared>,
    running: HashMap<String, (Arc<Kind>, AbortHandle)>,
    /// Dropping it stops all monitors.
    tasks: JoinSet<()>,
}

impl Monitors {
    /// Adds the kinds of new definitions. Returns false if a change needs a discovery.
    async fn add_defined(&mut self) -> bool {
        let changed = std::mem::take(&mut *lock(&self.shared.changed));
        for source in changed {
            let known = self.shared.kinds();
            match effect(&self.client, &source, &known).await {
                Ok(Effect::None) => {}
                Ok(Effect::Adds(kind)) => {
                    let kind = Arc::new(kind);
                    *lock(&self.shared.kinds) = Arc::new(known.with(kind.clone()));
                    self.start(&kind);
                }
                Ok(Effect::Unknown) | Err(_) => return false,
            }
        }
        true
    }

    async fn refresh(&mut self) {
        match Kinds::discover(&self.client).await {
            Ok(kinds) => {
                let kinds = Arc::new(kinds.succeeding(&self.shared.kinds()));
                *lock(&self.shared.kinds) = kinds;
                self.adjust();
            }
            Err(error) => tracing::warn!(error = chain(&error), "discovery failed"),
        }
        while let Some(ended) = self.tasks.try_join_next() {
            // The graph would miss that kind from then on.
            if let Some(payload) = ended.err().and_then(|error| error.try_into_panic().ok()) {
                std::panic::resume_unwind(payload);
            }
        }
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
                        self.shared.queue.add(Work::AttemptToDelete(uid));
                    }
                }
            }
            stays
        });
        wanted.into_values().filter_map(|kind| self.start(kind)).collect()
    }

    /// Starts the monitor of a kind, unless it runs. Returns its `synced` signal.
    fn start(&mut self, kind: &Arc<Kind>) -> Option<watch::Receiver<bool>> {
        let Entry::Vacant(place) = self.running.entry(Self::key(kind)) else { return None };
        let (synced, signal) = watch::channel(false);
        let monitor = follow(self.client.clone(), kind.clone(), self.shared.clone(), synced);
        let task = base::task::spawn_in(&mut self.tasks, monitor.in_current_span());
        place.insert((kind.clone(), task));
        Some(signal)
    }

    fn key(kind: &Kind) -> String {
        format!("{}/{}", kind.resource.api_version, kind.resource.plural)
    }
}
