//! The task that follows the definitions.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::cache::{Interest, ReflectorError};
use apiserver_core::clock::time_text;
use apiserver_core::registry::{Kind, Registry};
use futures::StreamExt;
use objects::fields::text;
use resources::resource::Resource;
use tokio::task::{AbortHandle, JoinSet};
use tokio_util::sync::CancellationToken;

use super::cleanup::clean_up;
use super::known::{Known, NewStatus, Plan};
use super::write::{GROUP, PLURAL, change};

/// Statuses written at a time: many definitions come together when something is installed.
const WRITERS: usize = 16;

/// Pause after a failed write.
const RETRY: Duration = Duration::from_secs(1);

pub struct Definitions {
    registry: Arc<Registry>,
    known: Known,
    /// Rows that could not be served yet.
    unserved: Option<Vec<Arc<Resource>>>,
    /// Running clean-ups by the definition's name. Dropping the set stops them.
    cleanups: HashMap<String, AbortHandle>,
    tasks: JoinSet<()>,
}

impl Definitions {
    pub fn new(registry: Arc<Registry>) -> Self {
        Self {
            registry,
            known: Known::default(),
            unserved: None,
            cleanups: HashMap::new(),
            tasks: JoinSet::new(),
        }
    }

    /// Serves the resources of all definitions that are stored. Statuses follow in `run`.
    pub async fn serve(&mut self) -> Result<(), ReflectorError> {
        self.look().await.map(drop)
    }

    /// Follows the definitions until `stopping`.
    pub async fn run(mut self, stopping: CancellationToken) {
        let Some(kind) = self.kind() else { return };
        let changed = kind.cache.subscribe(Interest::Everything);
        while !stopping.is_cancelled() {
            let done = match self.look().await {
                Ok(plan) => self.perform(&kind, plan).await,
                Err(error) => {
                    tracing::warn!(%error, "custom resources cannot be served yet");
                    false
                }
            };
            let pause = async {
                if done { std::future::pending().await } else { tokio::time::sleep(RETRY).await }
            };
            tokio::select! {
                () = stopping.cancelled() => {}
                () = changed.woken() => {}
                () = pause => {}
            }
        }
    }

    fn kind(&self) -> Option<Arc<Kind>> {
        self.registry.resource(GROUP, PLURAL)
    }

    async fn look(&mut self) -> Result<Plan, ReflectorError> {
        let Some(kind) = self.kind() else { return Ok(Plan::default()) };
        let now = time_text(self.registry.sources.now());
        let mut plan = self.known.update(&kind.cache.snapshot(0).objects, &now);
        if let Some(rows) = plan.rows.take().or_else(|| self.unserved.take()) {
            let served = self.registry.serve_custom(rows.clone()).await;
            self.unserved = served.is_err().then_some(rows);
            served?;
        }
        Ok(plan)
    }

    /// Writes statuses and starts clean-ups; false if something has to be tried again.
    async fn perform(&mut self, kind: &Arc<Kind>, plan: Plan) -> bool {
        self.cleanups.retain(|name, task| {
            // It would go on to delete the objects of a new definition of that name.
            if !plan.terminating.contains(name) {
                task.abort();
            }
            !task.is_finished() && plan.terminating.contains(name)
        });
        while self.tasks.try_join_next().is_some() {}
        for name in plan.terminating {
            if self.cleanups.contains_key(&name) {
                continue;
            }
            let Some((definition, names)) = self.known.definition(&name) else { continue };
            let task =
                clean_up(self.registry.clone(), kind.clone(), name.clone(), definition, names);
            self.cleanups.insert(name, base::task::spawn_in(&mut self.tasks, task));
        }
        let registry = &self.registry;
        let writes = plan.statuses.into_iter().map(|new| write_status(registry, kind, new));
        let written: Vec<bool> =
            futures::stream::iter(writes).buffer_unordered(WRITERS).collect().await;
        written.into_iter().all(|written| written)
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
