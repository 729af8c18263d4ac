//! The postStart hook of a container that has just been started.

use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::file::{self, Survives};
use client::EventType::{Normal, Warning};

use super::scope::Scope;
use super::task::Task;
use crate::checkpoint::{self, blocking, failed};
use crate::lifecycle;
use crate::pod::actual::{self, Actual};
use crate::pod::plan::MIN_GRACE_SECONDS;
use crate::pod::types::{Container as Spec, Handler, Pod};

/// Pause after the runtime has failed to stop a container whose hook has failed.
const STOP_RETRY: Duration = Duration::from_secs(1);

/// The hook that keeps one of a pod's containers from counting as started.
///
/// A hook is *pending* from the start of its container until it succeeds or the container ends. If it fails, the
/// container is stopped. No other container is started while a hook runs, as upstream, so at most one is pending.
///
/// The runtime knows nothing of hooks. So an empty file marks a pending one, and a kubelet that adopts the container
/// runs that hook again. The pod's status could not tell: it may lag, and a static pod begins without one.
#[derive(Default)]
pub struct PostStart {
    pending: Option<Box<Pending>>,
    /// Returns true if the hook has succeeded.
    task: Task<bool>,
    has_recalled: bool,
}

struct Pending {
    name: String,
    id: String,
    /// False until this worker has started the hook, which it does once.
    has_begun: bool,
}

impl PostStart {
    /// Marks a container's hook as pending, if it has one. To be called before the container is started.
    pub async fn announce(scope: &Scope, pod: &Pod, spec: &Spec) -> Result<(), checkpoint::Error> {
        let Some(path) = spec.post_start().and_then(|_| mark(scope, pod, &spec.name)) else {
            return Ok(());
        };
        // Not synced, since no container outlasts a loss of power.
        blocking(move || {
            let created =
                fs::create_dir_all(file::parent(&path)).and_then(|()| File::create(&path));
            created.map(drop).map_err(failed(&path))
        })
        .await
    }

    /// Runs the hook of a container that has been started, if it has one.
    pub fn begin(&mut self, scope: &Scope, pod: &Arc<Pod>, spec: &Spec, id: String) {
        let Some(handler) = spec.post_start().cloned() else { return };
        let name = spec.name.clone();
        self.pending =
            Some(Box::new(Pending { name: name.clone(), id: id.clone(), has_begun: true }));
        self.task.start(Hook { scope: scope.clone(), pod: pod.clone(), name, id, handler }.run());
    }

    /// Notes the pending hook in `actual`. Resumes the hook of an adopted container, and abandons that of an ended one.
    pub async fn follow(&mut self, scope: &Scope, pod: &Arc<Pod>, actual: &mut Actual) {
        if !std::mem::replace(&mut self.has_recalled, true) {
            self.pending = recall(scope, pod, actual).await;
        }
        let Some(pending) = &self.pending else { return };
        if !actual.running().any(|container| container.id == pending.id) {
            self.pending = None;
            self.task = Task::default();
            return;
        }
        actual.in_post_start = Some(pending.id.clone());
        if !pending.has_begun
            && !scope.handle.is_ending()
            && let Some(spec) = pod.spec.container(&pending.name)
        {
            self.begin(scope, pod, spec, pending.id.clone());
        }
    }

    pub fn is_running(&self) -> bool {
        self.task.is_running()
    }

    /// Waits until the hook has ended; for ever if there is none. Cancel safe.
    pub async fn finished(&mut self) {
        if self.task.finished().await == Some(true) {
            self.pending = None;
        }
    }
}

/// The file that marks a pending hook. A simulated node has no files.
fn mark(Scope { shared, .. }: &Scope, pod: &Pod, container: &str) -> Option<PathBuf> {
    let has_files = shared.provider.disk(&shared.layout).is_some();
    has_files.then(|| shared.layout.post_start_mark(pod.uid(), container))
}

/// Finds the hook that an earlier worker has left pending.
async fn recall(scope: &Scope, pod: &Pod, actual: &Actual) -> Option<Box<Pending>> {
    for spec in pod.spec.all_containers().filter(|spec| spec.post_start().is_some()) {
        let Some(container) = actual.newest(&spec.name).filter(|found| actual::is_alive(found))
        else {
            continue;
        };
        let is_pending = match mark(scope, pod, &spec.name) {
            // In doubt the hook runs again, which the API allows.
            Some(path) => blocking(move || path.try_exists().unwrap_or(true)).await,
            None => !pod.status.container(&spec.name).is_some_and(|written| {
                written.state.running.is_some() && written.container_id.ends_with(&container.id)
            }),
        };
        if is_pending {
            let name = spec.name.clone();
            return Some(Box::new(Pending { name, id: container.id.clone(), has_begun: false }));
        }
    }
    None
}

/// One run of a hook.
struct Hook {
    scope: Scope,
    pod: Arc<Pod>,
    name: String,
    id: String,
    handler: Handler,
}

impl Hook {
    /// Returns true if the hook has succeeded. Otherwise the container has been stopped, as upstream.
    async fn run(self) -> bool {
        let Self { scope, pod, name, id, handler } = &self;
        let outcome = lifecycle::run(&scope.shared, pod, name, id, handler).await;
        match &outcome {
            Ok(()) => self.remove_mark().await,
            Err(reason) => self.stop_container(reason).await,
        }
        outcome.is_ok()
    }

    async fn remove_mark(&self) {
        let Some(path) = mark(&self.scope, &self.pod, &self.name) else { return };
        if let Err(error) = blocking(move || file::remove(&path, Survives::ProcessCrash)).await {
            tracing::warn!(container = self.name, %error, "the next kubelet will repeat this postStart hook");
        }
    }

    async fn stop_container(&self, reason: &str) {
        let Self { scope: Scope { shared, .. }, pod, name, id, .. } = self;
        let message = format!("PostStartHook failed: {reason}");
        shared.container_event(pod, name, Warning, "FailedPostStartHook", message);
        shared.container_event(pod, name, Normal, "Killing", "FailedPostStartHook");
        let grace = pod.grace_seconds().max(MIN_GRACE_SECONDS);
        // Nothing else would end this container. The worker drops the task once it has ended.
        while let Err(error) = shared.config.runtime.stop_container(id, grace).await {
            tracing::warn!(container = name, %error, "container not stopped");
            tokio::time::sleep(STOP_RETRY).await;
        }
    }
}
