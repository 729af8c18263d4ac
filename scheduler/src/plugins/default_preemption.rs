//! The DefaultPreemption plug-in.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use client::ObjectKey;

use crate::cluster::{Cluster, NodeId, NodeInfo, PodInfo};
use crate::diagnosis::{Diagnosis, write_reasons};
use crate::framework::{CycleState, Plugin, PostFilter, PostFilterResult, Rejection};

/// Makes room for a pod by evicting pods of lower priority.
///
/// Among the nodes that the pod would fit on without their lower-priority pods, it selects the one
/// with the fewest violations of disruption budgets, then the one whose highest victim priority is
/// lowest, then by the sum of priorities, then by the number of victims. It evicts as few pods as
/// possible: beginning with those that a budget protects, then by importance, each candidate that
/// still fits beside the pod is kept.
pub struct DefaultPreemption;

impl Plugin for DefaultPreemption {
    fn name(&self) -> &'static str {
        "DefaultPreemption"
    }
}

impl PostFilter for DefaultPreemption {
    fn post_filter(
        &self,
        _: &CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        diagnosis: &Diagnosis,
        fits: &dyn Fn(&NodeInfo) -> Result<(), Rejection>,
    ) -> PostFilterResult {
        if pod.never_preempts {
            let message = "preemption: not eligible due to preemptionPolicy=Never.".to_owned();
            return PostFilterResult { message, preempt: None, awaits: None };
        }
        let clearing = diagnosis.nodes.iter().filter(|(id, rejection)| {
            rejection.resolvable && is_evicting(pod, cluster.node(*id), fits)
        });
        let nominated = cluster.nominations.node_of(&pod.uid).and_then(|name| cluster.find(name));
        let awaits = clearing.map(|(id, _)| *id).min_by_key(|id| Some(*id) != nominated);
        if awaits.is_some() {
            let message =
                "preemption: not eligible due to a terminating pod on the nominated node."
                    .to_owned();
            return PostFilterResult { message, preempt: None, awaits };
        }
        let mut hopeless = Unresolvable::default();
        let mut best: Option<(Cost, NodeId, Vec<Arc<PodInfo>>)> = None;
        for (id, rejection) in &diagnosis.nodes {
            if !rejection.resolvable {
                continue;
            }
            match victims(pod, cluster, cluster.node(*id), fits) {
                Ok(victims) => {
                    let cost = Cost::of(cluster, &victims);
                    if best.as_ref().is_none_or(|(least, ..)| cost < *least) {
                        best = Some((cost, *id, victims));
                    }
                }
                Err(rejection) => hopeless.count(&rejection),
            }
        }
        match best {
            Some((_, node, victims)) => {
                let victims = victims.iter().map(|victim| victim.uid.clone()).collect();
                PostFilterResult {
                    message: String::new(),
                    preempt: Some((node, victims)),
                    awaits: None,
                }
            }
            None => {
                let message = hopeless.message(cluster.nodes().len());
                PostFilterResult { message, preempt: None, awaits: None }
            }
        }
    }
}

/// Rank of a candidate node; the smallest wins.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    violations: usize,
    highest_priority: i32,
    sum: i64,
    count: usize,
}

impl Cost {
    fn of(cluster: &Cluster, victims: &[Arc<PodInfo>]) -> Self {
        Self {
            violations: by_protection(cluster, victims).0.len(),
            highest_priority: victims.iter().map(|pod| pod.priority).max().unwrap_or(i32::MIN),
            // Each priority is shifted to be positive, as upstream, so that many low ones do not
            // win over few.
            sum: victims.iter().map(|pod| i64::from(pod.priority) + i64::from(i32::MAX) + 1).sum(),
            count: victims.len(),
        }
    }
}

/// True if the pod will fit once the lower-priority pods that are already being deleted are gone;
/// then no further eviction is needed. Derived from the node's pods and not from a nomination, so
/// it holds across restarts and for any reason of their deletion.
fn is_evicting(
    pod: &PodInfo,
    node: &NodeInfo,
    fits: &dyn Fn(&NodeInfo) -> Result<(), Rejection>,
) -> bool {
    let leaving = |other: &&Arc<PodInfo>| other.deleting && other.priority < pod.priority;
    if !node.pods().iter().any(|other| leaving(&other)) {
        return false;
    }
    let mut later = node.clone();
    for other in node.pods().iter().filter(leaving) {
        later.remove_pod(other);
    }
    fits(&later).is_ok()
}

/// The pods to evict from the node, or the reason why evicting does not help.
fn victims(
    pod: &PodInfo,
    cluster: &Cluster,
    node: &NodeInfo,
    fits: &dyn Fn(&NodeInfo) -> Result<(), Rejection>,
) -> Result<Vec<Arc<PodInfo>>, Rejection> {
    let mut lower: Vec<Arc<PodInfo>> =
        node.pods().iter().filter(|other| other.priority < pod.priority).cloned().collect();
    if lower.is_empty() {
        return Err(Rejection::final_("No preemption victims found for incoming pod"));
    }
    let mut without = node.clone();
    for victim in &lower {
        without.remove_pod(victim);
    }
    fits(&without)?;
    lower.sort_by(|a, b| b.priority.cmp(&a.priority).then_with(|| started(a).cmp(&started(b))));
    let mut victims = Vec::new();
    let (protected, others) = by_protection(cluster, &lower);
    for candidate in protected.into_iter().chain(others) {
        let mut spared = without.clone();
        spared.add_pod(candidate.clone());
        if fits(&spared).is_ok() {
            without = spared;
        } else {
            victims.push(candidate);
        }
    }
    Ok(victims)
}

/// The pods whose eviction in this order would exceed a disruption budget, and the others.
fn by_protection(
    cluster: &Cluster,
    pods: &[Arc<PodInfo>],
) -> (Vec<Arc<PodInfo>>, Vec<Arc<PodInfo>>) {
    let mut allowed = HashMap::new();
    pods.iter().cloned().partition(|pod| {
        let mut exceeds = false;
        for budget in cluster.budgets.list_namespace(&pod.key.namespace) {
            if budget.covers(pod) {
                let left =
                    allowed.entry(ObjectKey::of(&*budget)).or_insert(budget.disruptions_allowed());
                *left -= 1;
                exceeds |= *left < 0;
            }
        }
        exceeds
    })
}

/// Sort key among pods of equal priority: the longest running is the most important, one that has
/// not started the least.
fn started(pod: &PodInfo) -> (bool, Option<&k8s_openapi::apimachinery::pkg::apis::meta::v1::Time>) {
    (pod.start_time.is_none(), pod.start_time.as_ref())
}

#[derive(Default)]
struct Unresolvable {
    judged: usize,
    reasons: BTreeMap<String, usize>,
}

impl Unresolvable {
    fn count(&mut self, rejection: &Rejection) {
        self.judged += 1;
        for reason in &rejection.reasons {
            *self.reasons.entry(reason.to_string()).or_default() += 1;
        }
    }

    fn message(mut self, total: usize) -> String {
        if total > self.judged {
            let others = "Preemption is not helpful for scheduling".to_owned();
            self.reasons.insert(others, total - self.judged);
        }
        let mut message = format!("preemption: 0/{total} nodes are available:");
        write_reasons(&mut message, &self.reasons).expect("writing to a string cannot fail");
        message
    }
}
