//! The orderly stop of pods that stay on their node, for its next start.
//!
//! The Node stays ready and the pods keep their phase: a taint would have them evicted during a long pause, and
//! nothing replaces a failed pod that has no controller.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::task::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use tokio_util::task::AbortOnDropHandle;

use super::unattended::{StopRecord, Unattended};
use crate::kubelet::Registry;
use crate::layout::Layout;
use crate::pod::handle::Handle;
use crate::pod::plan::MIN_GRACE_SECONDS;
use crate::pod::runs;
use crate::runtime::{self, ContainerState, Runtime, Sandbox, SandboxState};

/// Time after a grace period for the SIGTERM that follows a slow hook, and for the sandbox.
const CLEANUP_SECONDS: i64 = MIN_GRACE_SECONDS + 2;

/// The pods that stop at the same time.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub struct Stage {
    pub has_critical: bool,
    pub max_grace_seconds: u16,
}

impl Stage {
    pub fn timeout(self) -> Duration {
        base::time::seconds(i64::from(self.max_grace_seconds) + CLEANUP_SECONDS)
    }

    /// Names a pod, with its grace period if this stage cuts that short.
    fn describe(self, Sandbox { namespace, name, .. }: &Sandbox, grace_seconds: i64) -> String {
        if grace_seconds > i64::from(self.max_grace_seconds) {
            format!("{namespace}/{name} (asks for {grace_seconds} s)")
        } else {
            format!("{namespace}/{name}")
        }
    }
}

/// What a stage still waits for.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Remaining {
    /// The pods that run, as a user reads them.
    pub running: Vec<String>,
    /// The number of pods whose exit codes the API lacks.
    pub unreported: usize,
}

/// One node's side of a stop. The caller has the clock: it repeats [`Self::advance`] for each stage, on all nodes that stop
/// together, and then calls [`Self::finish`]. The node's network, and its kubelet if it has one, have to run meanwhile.
pub struct Halt {
    pub runtime: Arc<dyn Runtime>,
    layout: Layout,
    pods: Registry,
    /// The stops of pods without a worker, by the sandbox's id.
    unattended: Mutex<HashMap<String, AbortOnDropHandle<()>>>,
}

impl Halt {
    /// `pods` is empty for a node without a kubelet.
    pub fn new(runtime: Arc<dyn Runtime>, layout: Layout, pods: Registry) -> Self {
        Self { runtime, layout, pods, unattended: Mutex::default() }
    }

    /// Begins to stop the pods of the stage, unless that is under way. The node starts no new pod from now on.
    pub fn advance(&self, stage: Stage) -> BoxFuture<'_, Result<Remaining, runtime::Error>> {
        Box::pin(async move {
            self.pods.close(stage.max_grace_seconds);
            let mut remaining = Remaining::default();
            let is_due = |handle: &Handle| stage.has_critical || !handle.pod().is_critical();
            for handle in self.pods.all().iter().filter(|handle| is_due(handle)) {
                handle.halt(stage.max_grace_seconds);
                remaining.unreported += usize::from(!is_reported(handle));
            }
            let mut sandboxes = self.runtime.list_pod_sandboxes().await?;
            sandboxes.retain(|sandbox| sandbox.state == SandboxState::Ready);
            for sandbox in &sandboxes {
                let grace_seconds = match self.pods.get(&sandbox.uid) {
                    Some(handle) => is_due(&handle).then(|| handle.pod().grace_seconds()),
                    None => self.advance_unattended(stage, sandbox).await,
                };
                remaining
                    .running
                    .extend(grace_seconds.map(|seconds| stage.describe(sandbox, seconds)));
            }
            Ok(remaining)
        })
    }

    /// Returns the pod's grace period in seconds, for as long as the stage has to wait for it.
    async fn advance_unattended(&self, stage: Stage, sandbox: &Sandbox) -> Option<i64> {
        let record = StopRecord::read(&self.layout, &sandbox.uid).await;
        if record.is_critical && !stage.has_critical {
            return None;
        }
        let grace_seconds = record.grace_seconds();
        let granted = base::time::seconds(grace_seconds.min(stage.max_grace_seconds.into()));
        let mut stops = self.unattended.lock().await;
        let stop = stops.entry(sandbox.id.clone()).or_insert_with(|| {
            let pod = Unattended {
                runtime: self.runtime.clone(),
                layout: self.layout.clone(),
                sandbox: sandbox.clone(),
                record,
                deadline: Instant::now() + granted,
            };
            AbortOnDropHandle::new(base::task::spawn(pod.stop()))
        });
        (!stop.is_finished()).then_some(grace_seconds)
    }

    /// Saves the results of tasks that the API may not have, before the runtime's records go.
    pub fn finish(&self) -> BoxFuture<'_, Result<(), runtime::Error>> {
        Box::pin(async move {
            self.unattended.lock().await.clear();
            for container in self.runtime.list_containers(None).await? {
                let handle = self.pods.get(&container.pod_uid);
                let is_settled = handle.is_some_and(|handle| {
                    handle.is_gone()
                        || handle.disruption().is_some()
                        || handle.pod().status.is_terminal()
                });
                if container.state == ContainerState::Exited
                    && !is_settled
                    && let Err(error) = runs::keep_exit(&self.layout, &container).await
                {
                    tracing::warn!(%error, "a task's result is not saved, and it will count as failed");
                }
            }
            Ok(())
        })
    }
}

/// True once the API has the exit codes.
fn is_reported(handle: &Handle) -> bool {
    let status = &handle.pod().status;
    let has_exits = status.container_statuses.iter().all(|one| one.state.running.is_none());
    handle.is_gone() || status.is_terminal() || has_exits && handle.disruption().is_none()
}
