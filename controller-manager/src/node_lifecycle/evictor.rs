//! Taint-based eviction: deletes Pods that do not tolerate NoExecute taints, or no longer.

use std::time::Duration;

use client::light::{Node, Pod, Taint};
use client::{Delta, ObjectKey};

use super::evict::{Decision, decide};
use super::taints::NO_EXECUTE;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Memory, Reconciler, Requeue, Session, disruption_target};
use crate::objects::{Light, PodExt};

/// Annotation of a Node in a moved cluster: the time of its last heartbeat before the move.
pub const AWAITED_SINCE: &str = "coracle.io/awaited-since";
const REASON: &str = "TaintManagerEviction";

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, Evictor::default()).watches::<Node>(|delta, api| {
        let has_changed = match delta {
            Delta::Added(node) => no_execute(node).next().is_some(),
            Delta::Updated { old, new } => !no_execute(old).eq(no_execute(new)),
            Delta::Deleted(_) => false,
        };
        if has_changed {
            api.queue_among(api.pods_on(delta.object().name()), |_| true);
        }
    });
    controller.run().await;
}

fn no_execute(node: &Node) -> impl Iterator<Item = &Taint> {
    node.spec.taints.iter().filter(|taint| taint.effect == NO_EXECUTE)
}

/// True until the node of a moved cluster has reported again. Its pods wait for it, however long its move takes.
fn is_awaited(node: &Node) -> bool {
    let last = node.condition("Ready").and_then(|ready| ready.last_heartbeat_time.as_ref());
    let marked =
        node.annotation(AWAITED_SINCE).and_then(|text| text.parse::<jiff::Timestamp>().ok());
    marked.is_some() && marked == last.map(|time| time.0)
}

#[derive(Default)]
struct Evictor {
    /// Monotonic time at which a Pod's toleration time started.
    started: Memory<Option<Duration>>,
}

impl Reconciler for Evictor {
    type Object = Pod;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const SOURCE: &'static str = "taint-eviction-controller";
    const WORKERS: usize = 8;

    fn concerns(pod: &Pod) -> bool {
        pod.node().is_some()
    }

    async fn reconcile(&self, api: &Session, pod: &Pod) -> Result<Requeue> {
        if pod.is_terminating() {
            return Ok(None);
        }
        let node = pod.node().and_then(|node| api.cache::<Node>().find("", node));
        let node = node.filter(|node| !is_awaited(node));
        let taints = node.as_ref().map_or(&[][..], |node| &node.spec.taints);
        let (key, started) = (ObjectKey::of(pod), self.started.get(pod));
        let Decision::Delete { after } = decide(taints, &pod.spec.tolerations) else {
            if started.is_some() {
                self.started.forget(&key);
                api.normal(pod, REASON, &format!("Cancelling deletion of Pod {key}"));
            }
            return Ok(None);
        };
        let now = api.context.monotonic();
        let started = started.unwrap_or(now);
        self.started.set(pod, Some(started));
        let left = after.saturating_sub(now.saturating_sub(started));
        if !left.is_zero() {
            return Ok(Some(left));
        }
        api.normal(pod, REASON, &format!("Marking for deletion Pod {key}"));
        let message = "Taint manager: deleting due to NoExecute taint";
        api.patch(pod, disruption_target("DeletionByTaintManager", message, api.now())).await?;
        api.delete(pod).await.map(|()| None)
    }

    fn forget(&self, key: &ObjectKey) {
        self.started.forget(key);
    }
}
