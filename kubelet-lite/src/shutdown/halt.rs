//! The orderly stop of pods that stay on their node, for its next start.
//!
//! The Node stays ready and the pods keep their phase: a taint would have them evicted during a long pause, and
//! nothing replaces a failed pod that has no controller.

use std::time::Duration;

use crate::NodeHandle;
use crate::pod::handle::Handle;
use crate::pod::plan::MIN_GRACE_SECONDS;
use crate::pod::time::holds_within;
use crate::runtime::SandboxState;

struct Stage {
    has_critical: bool,
    max_grace_seconds: u16,
}

/// Other pods may need the critical ones to end. The sum is below systemd's usual 90 seconds.
const STAGES: [Stage; 2] = [
    Stage { has_critical: false, max_grace_seconds: 60 },
    Stage { has_critical: true, max_grace_seconds: 10 },
];
/// Time after a grace period for the SIGTERM that follows a slow hook, and for the sandbox.
const CLEANUP_SECONDS: i64 = MIN_GRACE_SECONDS + 2;
/// The API server may be down already.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// Stops all pods with their hooks and grace periods, and starts none again. The kubelets have to run meanwhile.
pub async fn halt(nodes: &[NodeHandle]) {
    for stage in &STAGES {
        let timeout = base::time::seconds(i64::from(stage.max_grace_seconds) + CLEANUP_SECONDS);
        if !holds_within(timeout, || stage.halt(nodes)).await {
            tracing::warn!("some pods have not stopped within {timeout:?}");
        }
    }
    let [.., last] = &STAGES;
    let are_reported =
        || nodes.iter().flat_map(|node| node.pods.all()).all(|one| is_reported(&one));
    holds_within(STATUS_TIMEOUT, || async { last.halt(nodes).await && are_reported() }).await;
}

impl Stage {
    fn pods(&self, node: &NodeHandle) -> impl Iterator<Item = std::sync::Arc<Handle>> {
        let all = node.pods.all().into_iter();
        all.filter(|handle| self.has_critical || !handle.pod().is_critical())
    }

    /// Also halts the pods that have come since the last call. Returns true once all have stopped.
    async fn halt(&self, nodes: &[NodeHandle]) -> bool {
        let mut have_stopped = true;
        for node in nodes {
            for handle in self.pods(node) {
                handle.halt(self.max_grace_seconds);
                let found = node.runtime.pod(handle.pod().uid()).await;
                have_stopped &= found.is_ok();
                let (sandboxes, _) = found.unwrap_or_default();
                have_stopped &= sandboxes.iter().all(|one| one.state != SandboxState::Ready);
            }
        }
        have_stopped
    }
}

/// True once the API has the exit codes.
fn is_reported(handle: &Handle) -> bool {
    let status = &handle.pod().status;
    let has_exits = status.container_statuses.iter().all(|one| one.state.running.is_none());
    handle.is_gone() || status.is_terminal() || has_exits && handle.disruption().is_none()
}
