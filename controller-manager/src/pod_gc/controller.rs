//! Pod garbage collector: checks all Pods after changes that may leave one to delete.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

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
    let controller =
        Controller::new(&context, Collector::default()).watches::<Node>(|delta, api| {
            if let Delta::Deleted(_) = delta {
                api.queue_sweep(Duration::ZERO);
            }
        });
    controller.watches(pod_changed).run_sweeps().await;
}

fn pod_changed(delta: &Delta<Pod>, api: &Session) {
    let (pod, has_finished) = match delta {
        Delta::Added(pod) => (pod, pod.is_finished()),
        Delta::Updated { old, new } => (new, !old.is_finished() && new.is_finished()),
        Delta::Deleted(_) => return,
    };
    match pod.node() {
        None if pod.is_terminating() => api.queue_sweep(Duration::ZERO),
        Some(node) if api.cache::<Node>().find("", node).is_none() => {
            api.queue_sweep(Duration::ZERO)
        }
        _ if has_finished => api.queue_sweep(PAUSE),
        _ => {}
    }
}

#[derive(Default)]
struct Collector {
    /// Nodes that Pods are bound to and that do not exist, with the time when this was noticed.
    absent: Mutex<HashMap<String, Duration>>,
}

impl Sweeper for Collector {
    const ACCOUNT: &'static str = "pod-garbage-collector";

    async fn sweep(&self, api: &Session) -> Result<Requeue> {
        let (pods, mut gone) = (api.cache::<Pod>().list(), HashSet::new());
        // A node may come back: its kubelet re-registers, or our cache was behind.
        for node in self.past_quarantine(api, &pods) {
            if api.live::<Node>("", node).await?.is_none() {
                gone.insert(node);
            }
        }
        let threshold = api.context.timings.terminated_pod_threshold;
        for (pod, reason) in plan(&pods, |node| gone.contains(node), threshold) {
            remove(api, &pod, reason).await?;
        }
        Ok(None)
    }
}

impl Collector {
    /// Nodes that Pods are bound to and that were absent for the whole quarantine.
    fn past_quarantine<'a>(&self, api: &Session, pods: &'a [Arc<Pod>]) -> HashSet<&'a str> {
        let (nodes, now) = (api.cache::<Node>(), api.context.monotonic());
        let mut missing: HashSet<&str> = pods.iter().filter_map(|pod| pod.node()).collect();
        missing.retain(|node| nodes.find("", node).is_none());
        let mut absent = lock(&self.absent);
        absent.retain(|node, _| missing.contains(node.as_str()));
        missing.retain(|node| {
            let waited = now.saturating_sub(*absent.entry((*node).to_owned()).or_insert(now));
            let left = api.context.timings.orphaned_pod_quarantine.saturating_sub(waited);
            if !left.is_zero() {
                api.queue_sweep(left);
            }
            left.is_zero()
        });
        missing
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
