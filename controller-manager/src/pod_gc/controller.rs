//! Pod garbage collector: checks the candidates after changes that may leave one to delete.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base::spare::Spare;
use client::Delta;
use client::light::{Node, Pod};
use kube::api::DeleteParams;

use super::plan::{Reason, plan};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Requeue, Session, Sweeper, disruption_target, lock};
use crate::objects::{Light, PodExt};

/// Delay before finished Pods are counted, so that many changes cause one pass: upstream's period.
const PAUSE: Duration = Duration::from_secs(20);

/// Runs until cancelled.
pub async fn run(context: Context) {
    let collector = Collector::default();
    let (of_nodes, of_pods) = (collector.clone(), collector.clone());
    Controller::new(&context, collector)
        .watches::<Node>(move |delta, api| match delta {
            Delta::Added(node) => _ = lock(&of_nodes.absent).remove(node.name()),
            Delta::Updated { .. } => {}
            Delta::Deleted(node) => of_nodes.note_absent(node.name(), api),
        })
        .watches::<Pod>(move |delta, api| of_pods.pod_changed(delta, api))
        .run_sweeps()
        .await;
}

/// True for a Pod that may have to go even if no node is absent.
fn is_candidate(pod: &Pod) -> bool {
    pod.is_finished() || pod.is_terminating() && pod.node().is_none()
}

#[derive(Clone, Default)]
struct Collector {
    /// Nodes that Pods may be bound to and that do not exist, with the time when this was noticed.
    absent: Arc<Mutex<HashMap<String, Duration>>>,
}

impl Sweeper for Collector {
    const ACCOUNT: &'static str = "pod-garbage-collector";

    async fn sweep(&self, api: &Session) -> Result<Requeue> {
        let mut gone = HashSet::new();
        // A node may come back: its kubelet re-registers, or our cache was behind.
        for node in self.past_quarantine(api) {
            if api.live::<Node>("", &node).await?.is_none() {
                gone.insert(node);
            }
        }
        let mut pods = api.cache::<Pod>().matching(is_candidate);
        for node in &gone {
            pods.extend(api.pods_on(node).into_iter().filter(|pod| !is_candidate(pod)));
        }
        let threshold = api.context.timings.terminated_pod_threshold;
        for (pod, reason) in plan(&pods, |node| gone.contains(node), threshold) {
            remove(api, &pod, reason).await?;
        }
        Ok(None)
    }
}

impl Collector {
    fn pod_changed(&self, delta: &Delta<Pod>, api: &Session) {
        let (pod, has_finished) = match delta {
            Delta::Added(pod) => (pod, pod.is_finished()),
            Delta::Updated { old, new } => (new, !old.is_finished() && new.is_finished()),
            Delta::Deleted(_) => return,
        };
        match pod.node() {
            None if pod.is_terminating() => api.queue_sweep(Duration::ZERO),
            Some(node) if api.cache::<Node>().find("", node).is_none() => {
                self.note_absent(node, api)
            }
            _ if has_finished => api.queue_sweep(PAUSE),
            _ => {}
        }
    }

    fn note_absent(&self, node: &str, api: &Session) {
        lock(&self.absent).entry(node.to_owned()).or_insert(api.context.monotonic());
        api.queue_sweep(Duration::ZERO);
    }

    /// Nodes that Pods are bound to and that were absent for the whole quarantine.
    fn past_quarantine(&self, api: &Session) -> Vec<String> {
        let (nodes, now) = (api.cache::<Node>(), api.context.monotonic());
        let (mut absent, mut past) = (lock(&self.absent), Vec::new());
        absent.retain(|node, _| nodes.find("", node).is_none() && !api.pods_on(node).is_empty());
        absent.release_spare();
        for (node, since) in absent.iter() {
            let waited = now.saturating_sub(*since);
            match api.context.timings.orphaned_pod_quarantine.saturating_sub(waited) {
                Duration::ZERO => past.push(node.clone()),
                left => api.queue_sweep(left),
            }
        }
        past
    }
}

async fn remove(api: &Session, pod: &Pod, reason: Reason) -> Result<()> {
    // Without a kubelet, nothing else sets the Pod's final phase.
    if reason == Reason::Orphaned && !pod.is_finished() {
        let mut patch =
            disruption_target("DeletionByPodGC", "PodGC: node no longer exists", api.now());
        patch["status"]["phase"] = "Failed".into();
        api.patch(pod, patch).await?;
    }
    tracing::info!(
        pod = pod.name(),
        namespace = pod.namespace(),
        ?reason,
        "removing a Pod left behind"
    );
    api.delete_with(pod, DeleteParams::default().grace_period(0)).await
}
