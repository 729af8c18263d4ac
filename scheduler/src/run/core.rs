//! The scheduler's state behind its mutex: cluster, queue, and the changes that concern both.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use base::task::Panic;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::time::Instant;

use crate::cluster::{Cluster, NodeId, NodeInfo, PodInfo};
use crate::decide::{Cursor, Decision, Refusal, decide, feasible};
use crate::diagnosis::{Diagnosis, FitError};
use crate::extender::Advice;
use crate::framework::{
    BindError, Events, Permission, PostFilterResult, Profile, Rejection, Waiting,
};
use crate::queue::{Popped, SchedulingQueue};

/// The IO that one step of the loop requires.
pub(super) enum Step {
    /// Nothing to do before this time (if any) or the next change.
    Idle(Option<Instant>),
    Bind {
        pod: Arc<PodInfo>,
        node: Arc<str>,
        holds: Vec<Hold>,
    },
    Refused {
        pod: Arc<PodInfo>,
        refusal: Box<Refusal>,
        evict: Vec<Arc<PodInfo>>,
        node: Option<Arc<str>>,
    },
    /// Extenders have to be asked about these nodes.
    Consult {
        popped: Popped,
        offered: Vec<Arc<str>>,
    },
    /// The pod is retried after its backoff.
    Failed {
        pod: Arc<PodInfo>,
        error: BindError,
    },
    /// The pod was deleted, or bound by somebody else.
    Placed,
}

/// A Permit plug-in that delays the binding of the pod.
pub(super) struct Hold {
    pub plugin: &'static str,
    pub waiting: Waiting,
    pub until: Instant,
}

pub(super) struct Core {
    pub cluster: Cluster,
    pub queue: SchedulingQueue,
    cursor: Cursor,
    rng: SmallRng,
}

impl Core {
    pub fn new(percentage: u8, seed: u64) -> Self {
        Self {
            cluster: Cluster::default(),
            queue: SchedulingQueue::default(),
            cursor: Cursor::new(percentage),
            rng: SmallRng::seed_from_u64(seed),
        }
    }

    /// Schedules the next pod, if there is one, and reserves its resources.
    pub fn step(&mut self, profile: &Profile, now: Instant) -> Step {
        let Some(popped) = self.queue.pop(profile, now) else {
            return Step::Idle(self.queue.next_due());
        };
        let pod = &popped.pod;
        let _span = span(pod).entered();
        if self.cluster.placed(&pod.uid).is_some() {
            self.queue.remove(&pod.uid);
            return Step::Placed;
        }
        let plugins = profile.of(pod);
        if plugins.extenders.iter().any(|extender| extender.is_interested(pod)) {
            let nodes = match guarded(|| feasible(plugins, &self.cluster, pod, &mut self.cursor)) {
                Ok(nodes) => nodes,
                Err(panic) => return self.fail(popped.pod, panic.into(), now),
            };
            let offered = nodes.into_iter().map(|id| self.cluster.node(id).name.clone()).collect();
            return Step::Consult { popped, offered };
        }
        let decided =
            guarded(|| decide(plugins, &self.cluster, pod, &mut self.cursor, &mut self.rng));
        self.settle(profile, popped, decided, now)
    }

    /// Goes on after `Step::Consult`.
    pub fn conclude(
        &mut self,
        profile: &Profile,
        popped: Popped,
        advice: Advice,
        now: Instant,
    ) -> Step {
        let pod = popped.pod.clone();
        if !self.queue.contains(&pod.uid) {
            return Step::Placed;
        }
        let (mut plugins, advice) = (profile.of(&pod).clone(), Arc::new(advice));
        plugins.filter.push(advice.clone());
        plugins.score.push((advice, 1));
        match guarded(|| {
            decide(&plugins, &self.cluster, &pod, &mut Cursor::new(100), &mut self.rng)
        }) {
            Ok(Err(refusal)) if Advice::was_partial(&refusal.error) => {
                self.queue.failed(&pod.uid, now);
                Step::Refused { pod, refusal, evict: Vec::new(), node: None }
            }
            decided => self.settle(profile, popped, decided, now),
        }
    }

    /// Ends the attempt at a pod that has no reservation.
    pub fn fail(&mut self, pod: Arc<PodInfo>, error: BindError, now: Instant) -> Step {
        self.queue.failed(&pod.uid, now);
        Step::Failed { pod, error }
    }

    fn settle(
        &mut self,
        profile: &Profile,
        popped: Popped,
        decided: Result<Result<Decision, Box<Refusal>>, Panic>,
        now: Instant,
    ) -> Step {
        let pod = popped.pod.clone();
        match decided {
            Err(panic) => self.fail(pod, panic.into(), now),
            Ok(Ok(decision)) => match self.reserve(profile, &pod, decision.node, now) {
                Ok(step) => step,
                Err(refusal) => {
                    let waits_for = refusal.error.waits_for();
                    self.queue.unschedulable(&popped, waits_for, profile, now);
                    Step::Refused { pod, refusal, evict: Vec::new(), node: None }
                }
            },
            Ok(Err(refusal)) => {
                self.queue.unschedulable(&popped, refusal.error.waits_for(), profile, now);
                let (node, evict) = self.victims(&refusal);
                if node.as_ref() != self.cluster.nominations.node_of(&pod.uid) {
                    self.end_nomination(profile, &pod.uid);
                }
                if let Some(node) = &node {
                    self.cluster.nominations.insert(pod.clone(), node.clone());
                }
                Step::Refused { pod, refusal, evict, node }
            }
        }
    }

    /// Assumes the pod on the node, then runs the Reserve and Permit plug-ins. All of it is
    /// reverted if one of them rejects the pod or panics.
    fn reserve(
        &mut self,
        profile: &Profile,
        pod: &Arc<PodInfo>,
        node: NodeId,
        now: Instant,
    ) -> Result<Step, Box<Refusal>> {
        self.cluster.assume(pod.clone(), node);
        self.end_nomination(profile, &pod.uid);
        let info = self.cluster.node(node);
        let name = info.name.clone();
        match guarded(|| reserve_and_permit(profile.of(pod), pod, info, now)) {
            Err(panic) => {
                self.release(profile, pod, &name);
                Ok(self.fail(pod.clone(), panic.into(), now))
            }
            Ok(Ok(holds)) => Ok(Step::Bind { pod: pod.clone(), node: name, holds }),
            Ok(Err((waits_for, rejection))) => {
                self.release(profile, pod, &name);
                let nodes = vec![(node, rejection)];
                let diagnosis = Diagnosis { nodes, waits_for, ..Diagnosis::default() };
                let error = FitError::Rejected { total: 1, diagnosis };
                Err(Box::new(Refusal { error, remedy: PostFilterResult::default() }))
            }
        }
    }

    /// Reverts the reservations of a pod that will not be bound, and releases its resources.
    pub fn release(&mut self, profile: &Profile, pod: &PodInfo, node: &str) {
        for plugin in &profile.of(pod).reserve {
            plugin.unreserve(pod, node);
        }
        profile.waiting.forget(&pod.uid);
        if let Some(removed) = self.cluster.forget(&pod.uid) {
            self.pods_changed(profile, &removed.pod);
        }
        if let Some(id) = self.cluster.find(node) {
            self.resources_freed(profile, id);
        }
    }

    /// Gives the room that was kept for a preemptor to the pods that had to yield to it.
    pub fn end_nomination(&mut self, profile: &Profile, uid: &str) {
        let Some((pod, node)) = self.cluster.nominations.remove(uid) else { return };
        self.pods_changed(profile, &pod);
        if let Some(id) = self.cluster.find(&node) {
            self.on_node_event(Events::RESOURCES_FREED, profile, id);
        }
    }

    /// Retries the node's preemptors even if they do not fit: they may have to preempt again.
    pub fn wake_nominated(&mut self, profile: &Profile, node: &str) {
        for pod in self.cluster.nominations.on(node) {
            self.queue.wake(&pod.uid, profile);
        }
    }

    pub fn resources_freed(&mut self, profile: &Profile, node: NodeId) {
        self.on_node_event(Events::RESOURCES_FREED, profile, node);
    }

    /// Retries the pods that fit on this node after its change. The effect on other nodes, through
    /// pods that are counted by topology domain, is a separate event.
    pub fn on_node_event(&mut self, event: Events, profile: &Profile, node: NodeId) {
        let info = self.cluster.node(node);
        self.queue.on_event(event, profile, |pod| {
            guarded(|| profile.of(pod).fits(pod, info)).unwrap_or(true)
        });
    }

    /// Retries pods that a changed, new or removed pod may affect through affinity, anti-affinity
    /// or spread constraints.
    pub fn pods_changed(&mut self, profile: &Profile, changed: &PodInfo) {
        if !changed.volumes.is_empty() {
            self.retry_all(Events::STORAGE, profile);
        }
        if !changed.device_claims.is_empty() {
            self.retry_all(Events::DEVICES, profile);
        }
        let cluster = &self.cluster;
        self.queue.on_event(Events::PODS, profile, |pod| pod.is_affected_by(changed, cluster));
    }

    /// Retries pods with such rules after a change of which the affected pods are not known.
    pub fn retry_all(&mut self, event: Events, profile: &Profile) {
        self.queue.on_event(event, profile, |_| true);
    }

    fn victims(&self, refusal: &Refusal) -> (Option<Arc<str>>, Vec<Arc<PodInfo>>) {
        let Some((node, uids)) = &refusal.remedy.preempt else {
            return (
                refusal.remedy.awaits.map(|id| self.cluster.node(id).name.clone()),
                Vec::new(),
            );
        };
        let info = self.cluster.node(*node);
        let victims = info.pods().iter().filter(|pod| uids.contains(&pod.uid)).cloned().collect();
        (Some(info.name.clone()), victims)
    }
}

/// The span of everything that is done for one pod.
pub(super) fn span(pod: &PodInfo) -> tracing::Span {
    tracing::info_span!("schedule", pod = %pod.key)
}

/// Runs plug-ins. They cannot change cluster or queue, which so stay consistent after a panic.
pub(super) fn guarded<T>(plugins: impl FnOnce() -> T) -> Result<T, Panic> {
    catch_unwind(AssertUnwindSafe(plugins)).map_err(Panic::from)
}

/// Runs every Reserve and Permit plug-in; returns those that hold the pod.
fn reserve_and_permit(
    profile: &Profile,
    pod: &PodInfo,
    node: &NodeInfo,
    now: Instant,
) -> Result<Vec<Hold>, (Events, Rejection)> {
    for plugin in &profile.reserve {
        plugin.reserve(pod, node).map_err(|rejection| (plugin.events(), rejection))?;
    }
    let mut holds = Vec::new();
    for plugin in &profile.permit {
        match plugin.permit(pod, node) {
            Permission::Granted => {}
            Permission::Denied(rejection) => return Err((plugin.events(), rejection)),
            Permission::Wait(at_most) => {
                let waiting = profile.waiting.hold(pod.uid.clone(), plugin.name());
                holds.push(Hold {
                    plugin: plugin.name(),
                    waiting,
                    until: base::time::deadline(now, at_most),
                });
            }
        }
    }
    Ok(holds)
}
