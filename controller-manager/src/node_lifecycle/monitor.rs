//! Node monitor: conditions and taints of nodes, and readiness of the Pods on unreachable ones.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use base::spare::Spare;
use client::Delta;
use client::light::{Node, Pod};
use serde_json::json;

use super::conditions::unknown;
use super::disruption::{EvictionRate, Zone, eviction_rate};
use super::heartbeat::{Heartbeat, Timestamps};
use super::taints::{self, NoExecuteChange, has_no_execute, no_execute_key};
use crate::clock::{stamp, until};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session, lock};
use crate::objects::{Lease, Light, NODE_LEASES};

/// Interval at which the monitor notes that its process runs, and the gap that counts as a pause.
const AWAKE_INTERVAL: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_secs(15);

/// An older node was registered before this controller started, and gets no Event again.
const NEW_NODE_SECONDS: i64 = 60;

/// The state is shared with the handlers of Nodes and Leases.
#[derive(Clone, Default)]
struct Monitor(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    heartbeats: HashMap<Arc<str>, Heartbeat>,
    /// Nodes that have just become not ready, whose Pods must be marked not ready.
    not_ready: HashSet<Arc<str>>,
    /// When a node of each zone last got a NoExecute taint.
    last_tainted: HashMap<Zone, Duration>,
    /// The eviction rates for which the nodes were last queued.
    rates: HashMap<Zone, EvictionRate>,
    /// When this process was last seen to run.
    awake: Option<Instant>,
}

impl State {
    /// True if the rate is new. A suspension holds for all zones, so it outdates the rates of the others.
    fn note_rate(&mut self, zone: Zone, rate: EvictionRate) -> bool {
        if rate == EvictionRate::Suspended {
            self.rates.retain(|known, _| *known == zone);
        }
        self.rates.insert(zone, rate) != Some(rate)
    }

    /// No heartbeat could arrive while this process was paused, so every node gets its grace period anew.
    fn note_awake(&mut self, instant: Instant, now: Duration) {
        if self.awake.replace(instant).is_some_and(|last| instant.duration_since(last) > PAUSE) {
            self.heartbeats.values_mut().for_each(|heartbeat| heartbeat.restart(now));
        }
    }
}

/// Runs until cancelled.
pub async fn run(context: Context) {
    let monitor = Monitor::default();
    let (of_leases, of_nodes) = (monitor.clone(), monitor.clone());
    let controller = Controller::new(&context, monitor.clone())
        // Queues nothing: an Unknown node becomes ready again when its kubelet posts its status, which
        // may be minutes later.
        .watches::<Lease>(move |delta, api| {
            if let Some(node) = api.cache::<Node>().find("", delta.object().name()) {
                of_leases.observe(api, &node);
            }
        })
        .watches::<Node>(move |delta, api| of_nodes.node_changed(delta, api))
        .reads::<Pod>();
    let watch_for_pauses = async {
        loop {
            monitor.state().note_awake(Instant::now(), context.monotonic());
            tokio::time::sleep(AWAKE_INTERVAL).await;
        }
    };
    tokio::select! {
        () = controller.run() => {}
        () = watch_for_pauses => {}
    }
}

impl Reconciler for Monitor {
    type Object = Node;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const WORKERS: usize = 8;

    async fn reconcile(&self, api: &Session, node: &Node) -> Result<Requeue> {
        let now = api.context.monotonic();
        self.state().note_awake(Instant::now(), now);
        let heartbeat = self.state().heartbeats.get(node.name()).copied();
        let Some(heartbeat) = heartbeat else { return Ok(None) };
        let left = heartbeat.left(&api.context.timings, now);
        if !left.is_zero() {
            api.requeue(node, left);
        } else if mark_unknown(api, node).await? {
            // The change queues the node again.
            return Ok(None);
        }
        self.write_taints(api, node).await?;
        let not_ready = self.state().not_ready.contains(node.name());
        if not_ready || node.condition("Ready").is_some_and(|ready| ready.status == "Unknown") {
            mark_pods_not_ready(api, node.name()).await?;
            self.state().not_ready.remove(node.name());
        }
        Ok(None)
    }
}

impl Monitor {
    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0)
    }

    fn node_changed(&self, delta: &Delta<Node>, api: &Session) {
        let (node, name) = (&**delta.object(), delta.object().name());
        let event = |reason, text| {
            api.normal(node, reason, &format!("Node {name} event: {text}"));
        };
        match delta {
            Delta::Added(_) => {
                let created = node.metadata.creation_timestamp.as_ref();
                if created.is_none_or(|at| until(at.0, NEW_NODE_SECONDS, api.now()).is_some()) {
                    event("RegisteredNode", format!("Registered Node {name} in Controller"));
                }
            }
            Delta::Updated { old, new } if old.is_ready() && !new.is_ready() => {
                self.state().not_ready.insert(name.into());
            }
            Delta::Updated { .. } => {}
            Delta::Deleted(_) => {
                event("RemovingNode", format!("Removing Node {name} from Controller"));
                let mut state = self.state();
                state.heartbeats.remove(name);
                state.heartbeats.release_spare();
                state.not_ready.remove(name);
            }
        }
        if !matches!(delta, Delta::Deleted(_)) {
            self.observe(api, node);
            // Again, because a worker may have been faster than this handler.
            api.queue("", name);
        }
        let is_same =
            |old: &Node| old.is_ready() == node.is_ready() && Zone::of(old) == Zone::of(node);
        if !matches!(delta, Delta::Updated { old, .. } if is_same(old)) {
            let zone = Zone::of(node);
            let rate = eviction_rate(&api.cache(), &zone, &api.context.timings);
            if self.state().note_rate(zone, rate) {
                api.queue_matching(is_troubled);
            }
        }
    }

    /// Records the node's current heartbeat timestamps.
    fn observe(&self, api: &Session, node: &Node) {
        let lease = api.cache::<Lease>().find(NODE_LEASES, node.name());
        let posted = node.condition("Ready").and_then(|ready| ready.last_heartbeat_time.as_ref());
        let timestamps = Timestamps {
            lease_renewed: lease.and_then(|lease| Some(lease.spec.renew_time.as_ref()?.0)),
            status_posted: posted.map(|time| time.0),
        };
        let (now, mut state) = (api.context.monotonic(), self.state());
        let heartbeat = state.heartbeats.entry(node.name().into());
        heartbeat.or_insert(Heartbeat::new(timestamps, now)).observe(timestamps, now);
    }

    async fn write_taints(&self, api: &Session, node: &Node) -> Result<()> {
        let change = self.no_execute_change(api, node);
        let Some(taints) = taints::plan(node, change, api.now()) else { return Ok(()) };
        let version = &node.metadata.resource_version;
        let patch = json!({"metadata": {"resourceVersion": version}, "spec": {"taints": taints}});
        let written = api.merge(node, patch).await;
        if written.is_err() && change == NoExecuteChange::Add {
            // The taint was not written: the retry need not wait for another interval.
            self.state().last_tainted.remove(&Zone::of(node));
        }
        written.map(drop)
    }

    /// Decides if the node may get a NoExecute taint now; requeues it if it may later.
    fn no_execute_change(&self, api: &Session, node: &Node) -> NoExecuteChange {
        if !is_troubled(node) {
            return NoExecuteChange::Update;
        }
        let zone = Zone::of(node);
        let interval = match eviction_rate(&api.cache(), &zone, &api.context.timings) {
            EvictionRate::Suspended => return NoExecuteChange::Remove,
            EvictionRate::Paused => return NoExecuteChange::Update,
            EvictionRate::OnePer(interval) => interval,
        };
        if no_execute_key(node).is_none() || has_no_execute(node) {
            return NoExecuteChange::Update;
        }
        let now = api.context.monotonic();
        let mut state = self.state();
        let last = state.last_tainted.get(&zone).copied();
        let left =
            last.map_or(Duration::ZERO, |last| interval.saturating_sub(now.saturating_sub(last)));
        if left.is_zero() {
            // Recorded at once, because other nodes are decided about concurrently.
            state.last_tainted.insert(zone, now);
            return NoExecuteChange::Add;
        }
        api.requeue(node, left);
        NoExecuteChange::Update
    }
}

/// True if the eviction rate matters to the node.
fn is_troubled(node: &Node) -> bool {
    !node.is_ready() || has_no_execute(node)
}

/// Returns true if a condition changed.
async fn mark_unknown(api: &Session, node: &Node) -> Result<bool> {
    let conditions = unknown(node, api.now());
    if conditions.is_empty() {
        return Ok(false);
    }
    if node.is_ready() {
        api.normal(
            node,
            "NodeNotReady",
            &format!("Node {} status is now: NodeNotReady", node.name()),
        );
    }
    // With the resourceVersion that the decision was based on: a kubelet that reports meanwhile wins.
    let patch = json!({
        "metadata": {"resourceVersion": node.metadata.resource_version},
        "status": {"conditions": conditions},
    });
    api.patch(node, patch).await
}

/// Marks the Pods on a node as not ready, because its kubelet cannot: endpoints then drop them.
async fn mark_pods_not_ready(api: &Session, node: &str) -> Result<()> {
    for pod in api.pods_on(node) {
        if pod.is_ready() {
            api.warning(&*pod, "NodeNotReady", "Node is not ready");
            let ready =
                json!({"type": "Ready", "status": "False", "lastTransitionTime": stamp(api.now())});
            api.patch(&*pod, json!({"status": {"conditions": [ready]}})).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Timings;

    #[test]
    fn the_end_of_a_suspension_is_a_new_rate_in_every_zone() {
        let zone = |name: &str| {
            let mut node = Node::default();
            node.metadata.labels =
                Some([("topology.kubernetes.io/zone".into(), name.into())].into());
            Zone::of(&node)
        };
        let (mut state, usual) = (State::default(), EvictionRate::OnePer(PAUSE));
        assert!(state.note_rate(zone("a"), usual) && !state.note_rate(zone("a"), usual));
        assert!(state.note_rate(zone("b"), EvictionRate::Suspended));
        assert!(state.note_rate(zone("a"), usual));
    }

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
