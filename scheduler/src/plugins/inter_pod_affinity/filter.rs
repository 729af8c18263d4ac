//! Required pod affinity and anti-affinity.

use super::InterPodAffinity;
use crate::cluster::{Cluster, NodeInfo, PodInfo};
use crate::framework::{
    CycleState, Events, Filter, Nodes, Plugin, PreFilter, Rejection, Relevance,
};
use crate::plugins::malformed::check_rules;
use crate::plugins::topology_counts::TopologyCounts;

const AFFINITY_MISMATCH: &str = "node(s) didn't match pod affinity rules";
const ANTI_AFFINITY_MISMATCH: &str = "node(s) didn't match pod anti-affinity rules";
const EXISTING_ANTI_AFFINITY_MISMATCH: &str =
    "node(s) didn't satisfy existing pods anti-affinity rules";

/// Numbers of placed pods by topology domain, for one pod to be scheduled.
#[derive(Default)]
struct DomainCounts {
    /// Pods that match every affinity term of the pod.
    near: TopologyCounts,
    /// Pods that match some anti-affinity term of the pod.
    away: TopologyCounts,
    /// Pods with an anti-affinity term that matches the pod.
    unwelcoming: TopologyCounts,
    /// True if the pod matches its own affinity terms.
    own: bool,
}

impl DomainCounts {
    /// Counts the pods of one node that match the pod's own terms.
    fn count(&mut self, pod: &PodInfo, cluster: &Cluster, node: &NodeInfo, amount: i64) {
        for other in node.pods() {
            if pod.matches_required_affinity(other, cluster) {
                for term in pod.required_affinity() {
                    self.near.add(node, &term.topology_key, amount);
                }
            }
            for term in pod.required_anti_affinity() {
                if term.matches(other, cluster) {
                    self.away.add(node, &term.topology_key, amount);
                }
            }
        }
    }

    /// Counts the pods of one node whose anti-affinity terms match the pod.
    fn count_existing_anti_affinity(
        &mut self,
        pod: &PodInfo,
        cluster: &Cluster,
        node: &NodeInfo,
        amount: i64,
    ) {
        for other in node.with_affinity() {
            for term in other.required_anti_affinity() {
                if term.matches(pod, cluster) {
                    self.unwelcoming.add(node, &term.topology_key, amount);
                }
            }
        }
    }

    /// Checks one node; `change` is the difference between the counts and the state to check.
    fn check(&self, pod: &PodInfo, node: &NodeInfo, change: &Self) -> Result<(), Rejection> {
        let near = |key: &str| self.near.at(node, key) + change.near.at(node, key) > 0;
        let mut found = true;
        for term in pod.required_affinity() {
            if node.label(&term.topology_key).is_none() {
                return Err(Rejection::final_(AFFINITY_MISMATCH));
            }
            found &= near(&term.topology_key);
        }
        // The first pod of a group with affinity to itself has no other pod to match.
        let first = || self.own && self.near.total() + change.near.total() == 0;
        if !found && !first() {
            return Err(Rejection::final_(AFFINITY_MISMATCH));
        }
        let away = |key: &str| self.away.at(node, key) + change.away.at(node, key) > 0;
        if pod.required_anti_affinity().iter().any(|term| away(&term.topology_key)) {
            return Err(Rejection::resolvable(ANTI_AFFINITY_MISMATCH));
        }
        let mut keys = self.unwelcoming.keys().chain(change.unwelcoming.keys());
        let unwelcoming =
            |key: &str| self.unwelcoming.at(node, key) + change.unwelcoming.at(node, key) > 0;
        if keys.any(unwelcoming) {
            return Err(Rejection::resolvable(EXISTING_ANTI_AFFINITY_MISMATCH));
        }
        Ok(())
    }
}

impl Plugin for InterPodAffinity {
    fn name(&self) -> &'static str {
        "InterPodAffinity"
    }

    fn events(&self) -> Events {
        Events::PODS | Events::TOPOLOGY | Events::NAMESPACES
    }
}

impl PreFilter for InterPodAffinity {
    fn pre_filter(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
    ) -> Result<(Relevance, Nodes), Rejection> {
        check_rules(pod)?;
        let demanding =
            !pod.required_affinity().is_empty() || !pod.required_anti_affinity().is_empty();
        let mut peers = DomainCounts {
            own: pod.matches_required_affinity(pod, cluster),
            ..DomainCounts::default()
        };
        if demanding {
            for id in cluster.nodes() {
                peers.count(pod, cluster, cluster.node(*id), 1);
            }
        }
        for node in cluster.with_affinity() {
            peers.count_existing_anti_affinity(pod, cluster, node, 1);
        }
        if !demanding && peers.unwelcoming.is_empty() {
            return Ok((Relevance::Skip, Nodes::All));
        }
        state.insert(peers);
        Ok((Relevance::Relevant, Nodes::All))
    }
}

impl Filter for InterPodAffinity {
    fn filter(&self, state: &CycleState, pod: &PodInfo, node: &NodeInfo) -> Result<(), Rejection> {
        let Some(peers) = state.get::<DomainCounts>() else { return Ok(()) };
        peers.check(pod, node, &DomainCounts::default())
    }

    fn filter_changed(
        &self,
        state: &CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        changed: &NodeInfo,
    ) -> Result<(), Rejection> {
        let Some(peers) = state.get::<DomainCounts>() else { return Ok(()) };
        let mut change = DomainCounts::default();
        if let Some(id) = cluster.find(&changed.name) {
            for (node, amount) in [(cluster.node(id), -1), (changed, 1)] {
                change.count(pod, cluster, node, amount);
                change.count_existing_anti_affinity(pod, cluster, node, amount);
            }
        }
        peers.check(pod, changed, &change)
    }
}
