//! The DaemonSet controller.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use client::backoff::{Bounds, exponential};
use client::light::{Node, Pod};
use client::{Delta, ObjectKey};

use super::object::DaemonSet;
use super::placement::Placement;
use super::plan::State;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Memory, Reconciler, Requeue, Session, pace};
use crate::objects::{Light, Phase, PodExt};
use crate::replicaset::next_availability;
use crate::revision::{History, REVISION_LABEL, Revision};

/// Delay between replacements of failed Pods on one node, as upstream.
const BACKOFF: Bounds = Bounds { base: Duration::from_secs(1), max: Duration::from_secs(900) };

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, DaemonSets::default())
        .adopts::<Pod>()
        .owns::<Revision>()
        .watches::<Node>(|delta, api| {
            if let Delta::Updated { old, new } = delta
                && old.metadata.labels == new.metadata.labels
                && old.spec.taints == new.spec.taints
            {
                return;
            }
            api.queue_all(|_: &DaemonSet| true);
        });
    controller.run().await;
}

#[derive(Clone, Default)]
struct Backoff {
    generation: Option<i64>,
    failures: u32,
    /// Monotonic time.
    until: Duration,
}

#[derive(Default)]
struct DaemonSets {
    /// By node.
    backoffs: Memory<HashMap<String, Backoff>>,
}

impl Reconciler for DaemonSets {
    type Object = DaemonSet;
    const ACCOUNT: &'static str = "daemon-set-controller";
    const SOURCE: &'static str = "daemonset-controller";
    const WORKERS: usize = 2;

    fn concerns(set: &DaemonSet) -> bool {
        set.namespace() != client::built_in::NAMESPACE
            || !client::built_in::is_template(&set.spec.template.value())
    }

    async fn reconcile(&self, api: &Session, set: &DaemonSet) -> Result<Requeue> {
        if set.is_terminating() {
            return Ok(None);
        }
        let pods = api.claim(set, |_: &Pod| true).await?;
        let history =
            History::record(api, set, &set.spec.template.value(), set.status.collision_count)
                .await?;
        let hash = history.newest.label(REVISION_LABEL).unwrap_or(history.newest.name());
        let (placement, nodes, now) =
            (Placement::of(set, hash), api.cache::<Node>().list(), api.now());
        let state = State::new(set, hash, &placement, &nodes, pods.clone(), now);
        let mut plan = state.plan();
        plan.delete.extend(self.past_backoff(api, set, plan.ended));
        let new: Vec<_> = plan.create.iter().map(|node| placement.pod_for(node)).collect();
        let created = api.create_pods(set, &Vec::from_iter(&new)).await;
        let deleted = api.delete_pods(set, &plan.delete).await;
        api.set_status(set, &set.status, &state.status(history.collisions)).await?;
        let expired = history.expired(set.spec.revision_history_limit, |old| {
            pods.iter().any(|pod| pod.label(REVISION_LABEL) == old.label(REVISION_LABEL))
        });
        for revision in expired {
            api.delete(&*revision).await?;
        }
        created.and(deleted)?;
        pace(nodes.len()).await;
        Ok(next_availability(&pods, set.spec.min_ready_seconds, now))
    }

    fn forget(&self, key: &ObjectKey) {
        self.backoffs.forget(key);
    }
}

impl DaemonSets {
    /// The ended Pods that may be replaced now.
    fn past_backoff(
        &self,
        api: &Session,
        set: &DaemonSet,
        mut ended: Vec<Arc<Pod>>,
    ) -> Vec<Arc<Pod>> {
        let (now, generation) = (api.context.monotonic(), set.metadata.generation);
        let mut backoffs = self.backoffs.get(set);
        backoffs.retain(|_, old| old.generation == generation && now < old.until + BACKOFF.max);
        ended.retain(|pod| {
            let node = pod.node().unwrap_or_default();
            let backoff = backoffs.entry(node.to_owned()).or_default();
            if now < backoff.until {
                api.requeue(set, backoff.until - now);
                return false;
            }
            let until = now + exponential(BACKOFF, backoff.failures);
            *backoff = Backoff { generation, failures: backoff.failures + 1, until };
            let place = format!("daemon pod {} on node {node}", ObjectKey::of(&**pod));
            if pod.phase() == Phase::Failed {
                api.warning(
                    set,
                    "FailedDaemonPod",
                    &format!("Found failed {place}, will try to kill it"),
                );
            } else {
                api.normal(
                    set,
                    "SucceededDaemonPod",
                    &format!("Found succeeded {place}, will try to delete it"),
                );
            }
            true
        });
        self.backoffs.set(set, backoffs);
        ended
    }
}
