//! Topology spread constraints with `ScheduleAnyway`.

use std::collections::HashMap;

use super::PodTopologySpread;
use super::eligible_nodes::{has_topology_keys, is_included};
use crate::cluster::{Cluster, NodeId, NodeInfo, PodInfo, SpreadRule};
use crate::framework::{CycleState, MAX_SCORE, PreScore, Relevance, Score};

/// The label whose value is different on every node.
const HOSTNAME: &str = "kubernetes.io/hostname";

/// Score of a node that lacks one of the labels, until it is normalized to 0.
const UNLABELLED: i64 = -1;

/// Counts for each constraint that is not strict, in the pod's order.
struct SoftConstraints(Vec<DomainCounts>);

struct DomainCounts {
    /// Number of matching pods by the label's value. Empty for the hostname, where pods are counted
    /// when a node is scored.
    counts: HashMap<Box<str>, i64>,
    /// Grows with the number of topology domains: the more there are, the fewer pods are in each,
    /// and the more one pod counts.
    weight: f64,
}

fn soft_rules(pod: &PodInfo) -> impl Iterator<Item = &SpreadRule> {
    pod.spread().iter().filter(|rule| !rule.strict)
}

impl DomainCounts {
    /// Creates the topology domains of the feasible nodes, with counts of zero.
    fn of(rule: &SpreadRule, feasible: &[&NodeInfo]) -> Self {
        let mut counts = HashMap::new();
        if *rule.topology_key != *HOSTNAME {
            let values = feasible.iter().filter_map(|node| node.label(&rule.topology_key));
            counts.extend(values.map(|value| (Box::from(value), 0)));
        }
        let eligible_nodes =
            if *rule.topology_key == *HOSTNAME { feasible.len() } else { counts.len() };
        Self { counts, weight: ((eligible_nodes + 2) as f64).ln() }
    }

    fn count(&self, rule: &SpreadRule, pod: &PodInfo, node: &NodeInfo) -> i64 {
        if *rule.topology_key == *HOSTNAME {
            return rule.count_on(pod, node);
        }
        let value = node.label(&rule.topology_key);
        value.and_then(|value| self.counts.get(value)).copied().unwrap_or(0)
    }
}

impl PreScore for PodTopologySpread {
    fn pre_score(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        feasible: &[NodeId],
    ) -> Relevance {
        if soft_rules(pod).next().is_none() {
            return Relevance::Skip;
        }
        let feasible: Vec<&NodeInfo> = feasible
            .iter()
            .map(|id| cluster.node(*id))
            .filter(|node| has_topology_keys(node, soft_rules(pod)))
            .collect();
        let mut counted: Vec<DomainCounts> =
            soft_rules(pod).map(|rule| DomainCounts::of(rule, &feasible)).collect();
        for node in cluster.nodes().iter().map(|id| cluster.node(*id)) {
            if !has_topology_keys(node, soft_rules(pod)) {
                continue;
            }
            for (rule, domains) in soft_rules(pod).zip(&mut counted) {
                if let Some(value) = node.label(&rule.topology_key)
                    && let Some(count) = domains.counts.get_mut(value)
                    && is_included(rule, pod, node)
                {
                    *count += rule.count_on(pod, node);
                }
            }
        }
        state.insert(SoftConstraints(counted));
        Relevance::Relevant
    }
}

impl Score for PodTopologySpread {
    /// Number of matching pods in the node's domains, weighted; fewer is better. A larger `maxSkew`
    /// adds more to all nodes, so that differences matter less.
    fn score(&self, state: &CycleState, pod: &PodInfo, node: &NodeInfo) -> i64 {
        let Some(SoftConstraints(counted)) = state.get() else { return 0 };
        if !has_topology_keys(node, soft_rules(pod)) {
            return UNLABELLED;
        }
        let total: f64 = soft_rules(pod)
            .zip(counted)
            .map(|(rule, domains)| {
                let count = domains.count(rule, pod, node) as f64;
                count * domains.weight + (rule.max_skew - 1) as f64
            })
            .sum();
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
