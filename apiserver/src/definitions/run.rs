//! The task that follows the definitions.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::cache::{Interest, ReflectorError};
use apiserver_core::clock::time_text;
use apiserver_core::registry::{Kind, Registry};
use futures::StreamExt;
use objects::fields::text;
use tokio::sync::watch;
use tokio::task::{AbortHandle, Id, JoinError, JoinSet};
use tokio_util::sync::CancellationToken;

use super::cleanup::clean_up;
use super::known::{CustomRows, Known, NewStatus, Plan};
use super::write::{GROUP, PLURAL, change};

/// Statuses written at a time: many definitions come together when something is installed.
const WRITERS: usize = 16;

/// Definitions whose objects are loaded at a time. Each has two caches meanwhile.
const LOADS: usize = 16;

/// Pause after a failed write or load.
const RETRY: Duration = Duration::from_secs(1);

pub struct Definitions {
    registry: Arc<Registry>,
    known: Known,
    /// Rows that wait for their turn, or for the load of their definition's former rows.
    unserved: CustomRows,
    /// The definition's name for each task of `loads`, and the revision at which its rows were current.
    loading: HashMap<Id, (String, i64)>,
    loads: JoinSet<()>,
    /// Running clean-ups by the definition's name. Dropping the set stops them.
    cleanups: HashMap<String, AbortHandle>,
    tasks: JoinSet<()>,
}

impl Definitions {
    pub fn new(registry: Arc<Registry>) -> Self {
        Self {
            registry,
            known: Known::default(),
            unserved: CustomRows::new(),
            loading: HashMap::new(),
            loads: JoinSet::new(),
            cleanups: HashMap::new(),
            tasks: JoinSet::new(),
        }
    }

    /// Serves the resources of all definitions that are stored. Statuses follow in `run`.
    pub async fn serve(&mut self) -> Result<(), ReflectorError> {
        let Some(kind) = self.kind() else { return Ok(()) };
        let rows = self.look(&kind).rows;
        if !rows.is_empty() {
            self.registry.serve_custom(&rows).await?;
        }
        self.registry.definition_progress.send_modify(|progress| progress.behind.clear());
        Ok(())
    }

    /// Follows the definitions until `stopping`.
    pub async fn run(mut self, stopping: CancellationToken) {
        let Some(kind) = self.kind() else { return };
        let registry = self.registry.clone();
        let (statuses, unwritten) = watch::channel(Vec::new());
        tokio::select! {
            () = stopping.cancelled() => {}
            () = self.follow(&kind, &statuses) => {}
            () = write_statuses(&registry, &kind, unwritten) => {}
        }
        registry.definition_progress.send_modify(|progress| progress.is_stopped = true);
    }

    /// Requests wait for this loop, so it waits for no write.
    async fn follow(&mut self, kind: &Arc<Kind>, statuses: &watch::Sender<Vec<NewStatus>>) {
        let changed = kind.cache.subscribe(Interest::Everything);
        loop {
            let mut plan = self.look(kind);
            self.unserved.append(&mut plan.rows);
            self.start_loads();
            self.start_cleanups(kind, plan.terminating);
            plan.statuses.retain(|new| self.is_served(&new.name));
            statuses.send_replace(plan.statuses);
            tokio::select! {
                () = changed.woken() => {}
                Some(ended) = self.loads.join_next_with_id() => self.end_load(ended),
            }
        }
    }

    fn kind(&self) -> Option<Arc<Kind>> {
        self.registry.resource(GROUP, PLURAL)
    }

    fn look(&mut self, kind: &Kind) -> Plan {
        let now = time_text(self.registry.sources.now());
        let snapshot = kind.cache.snapshot(0);
        let plan = self.known.update(&snapshot.objects, &now);
        self.registry.definition_progress.send_modify(|progress| {
            for name in plan.rows.keys() {
                progress.behind.entry(name.clone()).or_insert(progress.seen);
            }
            progress.seen = snapshot.revision;
        });
        plan
    }

    fn is_loading(&self, name: &str) -> bool {
        self.loading.values().any(|(loading, _)| loading == name)
    }

    /// True if requests get the definition as it was last seen.
    fn is_served(&self, name: &str) -> bool {
        !self.unserved.contains_key(name) && !self.is_loading(name)
    }

    /// Gives each changed definition a task, so that one with many objects does not hold up another.
    fn start_loads(&mut self) {
        while let Some(ended) = self.loads.try_join_next_with_id() {
            self.end_load(ended);
        }
        let seen = self.registry.definition_progress.borrow().seen;
        while self.loading.len() < LOADS {
            let next = self.unserved.keys().find(|name| !self.is_loading(name)).cloned();
            let Some(name) = next else { return };
            let rows = self.unserved.remove_entry(&name).into_iter().collect();
            let task = base::task::spawn_in(&mut self.loads, load(self.registry.clone(), rows));
            self.loading.insert(task.id(), (name, seen));
        }
    }

    fn end_load(&mut self, ended: Result<(Id, ()), JoinError>) {
        let task = match ended {
            Ok((task, ())) => task,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(cancelled) => cancelled.id(),
        };
        let Some((name, revision)) = self.loading.remove(&task) else { return };
        self.registry.definition_progress.send_modify(|progress| {
            if self.unserved.contains_key(&name) {
                progress.behind.insert(name, revision);
            } else {
                progress.behind.remove(&name);
            }
        });
    }

    /// A clean-up starts once its definition is served as terminating, which refuses new objects.
    fn start_cleanups(&mut self, kind: &Arc<Kind>, terminating: Vec<String>) {
        self.cleanups.retain(|name, task| {
            // It would go on to delete the objects of a new definition of that name.
            if !terminating.contains(name) {
                task.abort();
            }
            !task.is_finished() && terminating.contains(name)
        });
        while self.tasks.try_join_next().is_some() {}
        for name in terminating {
            if self.cleanups.contains_key(&name) || !self.is_served(&name) {
                continue;
            }
            let Some((definition, names)) = self.known.definition(&name) else { continue };
            let task =
                clean_up(self.registry.clone(), kind.clone(), name.clone(), definition, names);
            self.cleanups.insert(name, base::task::spawn_in(&mut self.tasks, task));
        }
    }
}

/// Tries until the rows are served, or the task is dropped.
async fn load(registry: Arc<Registry>, rows: CustomRows) {
    while let Err(error) = registry.serve_custom(&rows).await {
        tracing::warn!(%error, "custom resources cannot be served yet");
        tokio::time::sleep(RETRY).await;
    }
}

/// Writes the latest statuses, and tries again after a failure.
async fn write_statuses(
    registry: &Arc<Registry>,
    kind: &Kind,
    mut unwritten: watch::Receiver<Vec<NewStatus>>,
) {
    while unwritten.changed().await.is_ok() {
        let statuses = unwritten.borrow_and_update().clone();
        let writes = statuses.into_iter().map(|new| write_status(registry, kind, new));
        let written: Vec<bool> =
            futures::stream::iter(writes).buffer_unordered(WRITERS).collect().await;
        if written.contains(&false) {
            let _ = tokio::time::timeout(RETRY, unwritten.changed()).await;
            unwritten.mark_changed();
        }
    }
}

async fn write_status(registry: &Arc<Registry>, kind: &Kind, new: NewStatus) -> bool {
    let NewStatus { name, revision, status } = new;
    let written = change(registry, kind, &name, |object| {
        // A newer state is looked at when it arrives.
        let is_current = text(object, "metadata.resourceVersion") == revision.to_string();
        is_current.then(|| {
            let mut next = object.clone();
            next["status"] = status.clone();
            next
        })
    })
    .await;
    if let Err(error) = &written {
        tracing::warn!(name, %error, "the status of a CustomResourceDefinition cannot be written");
    }
    written.is_ok()
}
