//! Topology spread constraints with `ScheduleAnyway`.

use std::collections::HashSet;
use std::sync::Arc;

use super::PodTopologySpread;
use super::eligible_nodes::{has_topology_keys, is_included};
use crate::cluster::{Cluster, HOSTNAME, NodeId, NodeInfo, PodInfo, SpreadRule, Tally};
use crate::framework::{CycleState, MAX_SCORE, Relevance, Score};
use crate::plugins::topology_counts::TopologyCounts;

/// Score of a node that lacks one of the labels, until it is normalized to 0.
const UNLABELLED: i64 = -1;

/// Treatment of a node that lacks the label of some constraint.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum MissingLabels {
    /// It is not counted, and ranks last.
    Penalized,
    /// The other constraints apply: clusters without zones still spread over hosts.
    Tolerated,
}

/// Numbers of matching pods by domain. A pod has at most one such constraint for each key.
#[derive(Clone, Default)]
struct SoftCounts {
    /// Over the nodes that have the labels of all constraints.
    labelled: TopologyCounts,
    all: TopologyCounts,
}

struct SoftConstraints {
    counts: Arc<SoftCounts>,
    /// The weight grows with the number of topology domains: the more there are, the fewer pods are
    /// in each, and the more one pod counts.
    weighted: Vec<(SpreadRule, f64)>,
    missing_labels: MissingLabels,
}

fn soft_rules(pod: &PodInfo) -> impl Iterator<Item = &SpreadRule> {
    pod.spread().iter().filter(|rule| !rule.strict)
}

impl Tally for SoftCounts {
    fn of(pod: &PodInfo, cluster: &Cluster) -> Self {
        let mut counts = Self::default();
        let sets: Vec<_> = soft_rules(pod).map(|rule| rule.required_labels(pod)).collect();
        cluster.for_each_labelled(&sets, |other, node| counts.add(pod, cluster, other, node, 1));
        counts
    }

    fn add(&mut self, pod: &PodInfo, _: &Cluster, other: &PodInfo, node: &NodeInfo, amount: i64) {
        for rule in soft_rules(pod) {
            if !other.deleting && rule.counts(pod, other) && is_included(rule, pod, node) {
                self.all.add(node, &rule.topology_key, amount);
                if has_topology_keys(node, soft_rules(pod)) {
                    self.labelled.add(node, &rule.topology_key, amount);
                }
            }
        }
    }
}

/// PreScore for the constraints that the pod has.
pub(super) fn prepare(
    state: &mut CycleState,
    pod: &PodInfo,
    cluster: &Cluster,
    feasible: &[NodeId],
    missing_labels: MissingLabels,
) -> Relevance {
    if soft_rules(pod).next().is_none() {
        return Relevance::Skip;
    }
    let feasible: Vec<&NodeInfo> = feasible
        .iter()
        .map(|id| cluster.node(*id))
        .filter(|node| {
            missing_labels == MissingLabels::Tolerated || has_topology_keys(node, soft_rules(pod))
        })
        .collect();
    let weighted = soft_rules(pod).map(|rule| {
        let domains = match &*rule.topology_key {
            HOSTNAME => feasible.len(),
            key => {
                let domains = feasible.iter().map(|node| node.domain(key));
                domains.collect::<HashSet<_, foldhash::fast::FixedState>>().len()
            }
        };
        (rule.clone(), ((domains + 2) as f64).ln())
    });
    state.insert(SoftConstraints {
        counts: cluster.tally(pod),
        weighted: weighted.collect(),
        missing_labels,
    });
    Relevance::Relevant
}

impl Score for PodTopologySpread {
    /// Number of matching pods in the node's domains, weighted; fewer is better. A larger `maxSkew`
    /// adds more to all nodes, so that differences matter less.
    fn score(&self, state: &CycleState, _: &PodInfo, node: &NodeInfo) -> i64 {
        let Some(SoftConstraints { counts, weighted, missing_labels }) = state.get() else {
            return 0;
        };
        let mut total = 0.0_f64;
        for (rule, weight) in weighted {
            let key = &rule.topology_key;
            let count = match (node.domain(key), missing_labels) {
                (Some(domain), MissingLabels::Penalized) => counts.labelled.in_domain(key, domain),
                (Some(domain), MissingLabels::Tolerated) => counts.all.in_domain(key, domain),
                (None, MissingLabels::Penalized) => return UNLABELLED,
                (None, MissingLabels::Tolerated) => continue,
            };
            total += count as f64 * weight + (rule.max_skew - 1) as f64;
        }
        total.round() as i64
    }

    fn normalize(&self, scores: &mut [i64]) {
        let eligible_nodes = || scores.iter().copied().filter(|score| *score != UNLABELLED);
        let (least, most) =
            (eligible_nodes().min().unwrap_or(0), eligible_nodes().max().unwrap_or(0));
        for score in scores {
            *score = match *score {
                UNLABELLED => 0,
                _ if most == 0 => MAX_SCORE,
                score => MAX_SCORE * (most + least - score) / most,
            };
        }
    }
}
