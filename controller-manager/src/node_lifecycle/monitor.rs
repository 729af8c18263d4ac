//! Node monitor: conditions and taints of nodes, and readiness of the Pods on unreachable ones.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use client::light::{Node, Pod};
use client::{Delta, EventRecorder, EventType, WorkQueue};
use kube::Client;
use kube::api::Patch;
use serde_json::json;

use super::CONTROLLER;
use super::conditions::unknown;
use super::disruption::{Disruption, EvictionRate, Zone};
use super::heartbeat::{Heartbeat, Timestamps};
use super::taints::{self, NoExecuteChange, has_no_execute, no_execute_key};
use crate::clock::stamp;
use crate::context::{Context, reconcile_all};
use crate::error::{Result, failed, is_not_found};
use crate::objects::{Lease, Light, PodExt};
use crate::write;

/// Nodes reconciled at a time, as upstream's taint workers.
const WORKERS: usize = 8;
/// Interval at which the monitor notes that its process runs, and the gap that counts as a pause.
const AWAKE_INTERVAL: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_secs(15);

#[derive(Clone, PartialEq, Eq, Hash)]
enum Key {
    Node(Arc<str>),
    /// All nodes that are not ready: the eviction rate may have changed.
    NotReady,
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::Node(name) => write!(f, "node {name}"),
            Key::NotReady => f.write_str("nodes that are down"),
        }
    }
}

struct Monitor {
    client: Client,
    recorder: EventRecorder,
    context: Context,
    state: Mutex<State>,
    queue: WorkQueue<Key>,
}

#[derive(Default)]
struct State {
    heartbeats: HashMap<Arc<str>, Heartbeat>,
    /// Nodes that have just become not ready, whose Pods must be marked not ready.
    not_ready: HashSet<Arc<str>>,
    /// When a node of each zone last got a NoExecute taint.
    last_tainted: HashMap<Zone, Duration>,
    /// When this process was last seen to run.
    awake: Option<Instant>,
}

impl State {
    /// No heartbeat could arrive while this process was paused, so every node gets its grace period anew.
    fn note_awake(&mut self, instant: Instant, now: Duration) {
        if self.awake.replace(instant).is_some_and(|last| instant.duration_since(last) > PAUSE) {
            self.heartbeats.values_mut().for_each(|heartbeat| heartbeat.restart(now));
        }
    }
}

/// Runs until cancelled.
pub async fn run(context: Context) {
    let monitor = Arc::new(Monitor {
        client: context.client(CONTROLLER),
        recorder: context.recorder(CONTROLLER),
        state: Mutex::default(),
        queue: WorkQueue::default(),
        context,
    });
    let caches = &monitor.context.caches;
    caches.nodes.synced().await;
    caches.leases.synced().await;
    caches.pods.synced().await;
    let seen = monitor.clone();
    caches.nodes.on_change(move |delta| seen.node_changed(delta));
    let seen = monitor.clone();
    caches.leases.on_change(move |delta| seen.lease_changed(delta));
    let (queue, cancel) = (monitor.queue.clone(), monitor.context.cancel.clone());
    tokio::join!(
        reconcile_all(queue, WORKERS, cancel, |key| monitor.reconcile(key)),
        monitor.context.cancel.run_until_cancelled(monitor.watch_for_pauses()),
    );
}

impl Monitor {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn watch_for_pauses(&self) {
        loop {
            self.state().note_awake(Instant::now(), self.context.clock.monotonic());
            tokio::time::sleep(AWAKE_INTERVAL).await;
        }
    }

    fn node_changed(&self, delta: &Delta<Node>) {
        let node = delta.object();
        let name: Arc<str> = node.name().into();
        let event = |reason, message: String| {
            let message = format!("Node {name} event: {message}");
            self.recorder.event(&**node, EventType::Normal, reason, message);
        };
        match delta {
            Delta::Added(_) => {
                event("RegisteredNode", format!("Registered Node {name} in Controller"));
                self.queue.add(Key::NotReady);
            }
            Delta::Updated { old, new } => {
                if old.is_ready() && !new.is_ready() {
                    self.state().not_ready.insert(name.clone());
                }
                if old.is_ready() != new.is_ready() {
                    self.queue.add(Key::NotReady);
                }
            }
            Delta::Deleted(_) => {
                event("RemovingNode", format!("Removing Node {name} from Controller"));
                let mut state = self.state();
                state.heartbeats.remove(&name);
                state.not_ready.remove(&name);
                self.queue.add(Key::NotReady);
                return;
            }
        }
        self.observe(node);
        self.queue.add(Key::Node(name));
    }

    /// Records a Lease renewal and queues nothing: an Unknown node becomes ready again when its
    /// kubelet posts its status, which may be minutes later.
    fn lease_changed(&self, delta: &Delta<Lease>) {
        let name = delta.object().name();
        if let Some(node) = self.context.caches.nodes.find("", name) {
            self.observe(&node);
        }
    }

    /// Records the node's current heartbeat timestamps.
    fn observe(&self, node: &Node) {
        let lease = self
            .context
            .caches
            .leases
            .find(crate::context::NODE_LEASES, node.name())
            .and_then(|lease| lease.spec.renew_time.clone());
        let posted = node.condition("Ready").and_then(|ready| ready.last_heartbeat_time.clone());
        let timestamps = Timestamps {
            lease_renewed: lease.map(|time| time.0),
            status_posted: posted.map(|time| time.0),
        };
        let now = self.context.clock.monotonic();
        let mut state = self.state();
        match state.heartbeats.get_mut(node.name()) {
            Some(heartbeat) => heartbeat.observe(timestamps, now),
            None => {
                state.heartbeats.insert(node.name().into(), Heartbeat::new(timestamps, now));
            }
        }
    }

    async fn reconcile(&self, key: Key) -> Result<()> {
        match key {
            Key::Node(name) => self.reconcile_node(name).await,
            Key::NotReady => {
                let nodes = self.context.caches.nodes.list();
                for node in nodes.iter().filter(|node| !node.is_ready() || has_no_execute(node)) {
                    self.queue.add(Key::Node(node.name().into()));
                }
                Ok(())
            }
        }
    }

    async fn reconcile_node(&self, name: Arc<str>) -> Result<()> {
        let Some(node) = self.context.caches.nodes.find("", &name) else { return Ok(()) };
        let now = self.context.clock.monotonic();
        self.state().note_awake(Instant::now(), now);
        let heartbeat = self.state().heartbeats.get(&name).copied();
        let Some(heartbeat) = heartbeat else { return Ok(()) };
        let left = heartbeat.left(&self.context.timings, now);
        if left.is_zero() {
            self.mark_unknown(&node).await?;
        } else {
            self.queue.add_after(Key::Node(name.clone()), left);
        }
        self.write_taints(&node).await?;
        let not_ready = self.state().not_ready.contains(&name);
        let is_unknown = node.condition("Ready").is_some_and(|ready| ready.status == "Unknown");
        if not_ready || is_unknown {
            self.mark_pods_not_ready(&name).await?;
            self.state().not_ready.remove(&name);
        }
        Ok(())
    }

    async fn mark_unknown(&self, node: &Node) -> Result<()> {
        let conditions = unknown(node, self.context.clock.now());
        if conditions.is_empty() {
            return Ok(());
        }
        let name = node.name();
        if node.is_ready() {
            let message = format!("Node {name} status is now: NodeNotReady");
            self.recorder.event(node, EventType::Normal, "NodeNotReady", message);
        }
        // With the resourceVersion that the decision was based on: a kubelet that reports meanwhile
        // wins.
        let patch = json!({
            "metadata": {"resourceVersion": node.metadata.resource_version},
            "status": {"conditions": conditions},
        });
        match write::patch_status::<Node>(&self.client, "", name, &Patch::Strategic(patch)).await {
            Err(error) if is_not_found(&error) => Ok(()),
            result => {
                result.map(drop).map_err(failed(|| format!("write the status of node {name}")))
            }
        }
    }

    async fn write_taints(&self, node: &Node) -> Result<()> {
        let no_execute_change = self.no_execute_change(node);
        let Some(planned) = taints::plan(node, no_execute_change, self.context.clock.now()) else {
            return Ok(());
        };
        let patch = Patch::Merge(json!({
            "metadata": {"resourceVersion": node.metadata.resource_version},
            "spec": {"taints": planned},
        }));
        let name = node.name();
        match write::patch::<Node>(&self.client, "", name, &patch).await {
            Err(error) if is_not_found(&error) => Ok(()),
            Err(error) => {
                if no_execute_change == NoExecuteChange::Add {
                    // The taint was not written: the retry need not wait for another interval.
                    self.state().last_tainted.remove(&Zone::of(node));
                }
                Err(failed(|| format!("write the taints of node {name}"))(error))
            }
            Ok(_) => Ok(()),
        }
    }

    /// Decides if the node may get a NoExecute taint now; requeues it if it may later.
    fn no_execute_change(&self, node: &Node) -> NoExecuteChange {
        let nodes = self.context.caches.nodes.list();
        let disruption = Disruption::of(nodes.iter().map(|node| &**node));
        let zone = Zone::of(node);
        let interval = match disruption.eviction_rate(&zone, &self.context.timings) {
            EvictionRate::Suspended => return NoExecuteChange::Remove,
            EvictionRate::Paused => return NoExecuteChange::Update,
            EvictionRate::OnePer(interval) => interval,
        };
        if no_execute_key(node).is_none() || has_no_execute(node) {
            return NoExecuteChange::Update;
        }
        let now = self.context.clock.monotonic();
        let mut state = self.state();
        let last = state.last_tainted.get(&zone).copied();
        let left =
            last.map_or(Duration::ZERO, |last| interval.saturating_sub(now.saturating_sub(last)));
        if left.is_zero() {
            // Recorded at once, because other nodes are decided about concurrently.
            state.last_tainted.insert(zone, now);
            return NoExecuteChange::Add;
        }
        self.queue.add_after(Key::Node(node.name().into()), left);
        NoExecuteChange::Update
    }

    /// Marks the Pods on a node as not ready, because its kubelet cannot: endpoints then drop them.
    async fn mark_pods_not_ready(&self, node: &str) -> Result<()> {
        let pods = self.context.caches.pods.list();
        for pod in pods.iter().filter(|pod| pod.node() == Some(node) && pod.is_ready()) {
            self.recorder.event(&**pod, EventType::Warning, "NodeNotReady", "Node is not ready");
            let patch = Patch::Strategic(json!({
                "metadata": {"uid": pod.uid()},
                "status": {"conditions": [{
                    "type": "Ready",
                    "status": "False",
                    "lastTransitionTime": stamp(self.context.clock.now()),
                }]},
            }));
            let (namespace, name) = (pod.namespace(), pod.name());
            match write::patch_status::<Pod>(&self.client, namespace, name, &patch).await {
                Err(error) if is_not_found(&error) => {}
                result => {
                    result.map_err(failed(|| format!("write the status of Pod {name}")))?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Timings;

    #[test]
    fn only_a_pause_of_this_process_gives_nodes_more_time() {
        for (interval, is_overdue) in [(AWAKE_INTERVAL, true), (Duration::from_secs(600), false)] {
            let (mut state, start, mut now) = (State::default(), Instant::now(), Duration::ZERO);
            state.heartbeats.insert("n".into(), Heartbeat::new(Timestamps::default(), now));
            state.note_awake(start, now);
            while now < Duration::from_secs(600) {
                now += interval;
                state.note_awake(start + now, now);
            }
            assert_eq!(state.heartbeats["n"].left(&Timings::default(), now).is_zero(), is_overdue);
        }
    }
}
