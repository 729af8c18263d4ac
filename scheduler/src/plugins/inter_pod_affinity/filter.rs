//! Required pod affinity and anti-affinity.

use std::sync::Arc;

use super::InterPodAffinity;
use crate::cluster::{Cluster, NodeInfo, PeerTerm, PodInfo, Tally};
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
#[derive(Clone, Default)]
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

impl Tally for DomainCounts {
    fn of(pod: &PodInfo, cluster: &Cluster) -> Self {
        let mut counts =
            Self { own: pod.matches_required_affinity(pod, cluster), ..Self::default() };
        let terms = pod.required_affinity().iter().chain(pod.required_anti_affinity());
        for_each_relevant(cluster, terms, |other, node| counts.add(pod, cluster, other, node, 1));
        counts
    }

    fn add(
        &mut self,
        pod: &PodInfo,
        cluster: &Cluster,
        other: &PodInfo,
        node: &NodeInfo,
        amount: i64,
    ) {
        if pod.matches_required_affinity(other, cluster) {
            for term in pod.required_affinity() {
                self.near.add(node, &term.topology_key, amount);
            }
        }
        for (counts, repelling, repelled) in
            [(&mut self.away, pod, other), (&mut self.unwelcoming, other, pod)]
        {
            for term in repelling.required_anti_affinity() {
                if term.matches(repelled, cluster) {
                    counts.add(node, &term.topology_key, amount);
                }
            }
        }
    }
}

fn is_demanding(pod: &PodInfo) -> bool {
    !pod.required_affinity().is_empty() || !pod.required_anti_affinity().is_empty()
}

/// Visits the placed pods that can matter: those that `terms` may select, and those with terms of their own.
pub(super) fn for_each_relevant<'a>(
    cluster: &Cluster,
    terms: impl Iterator<Item = &'a PeerTerm>,
    mut visit: impl FnMut(&PodInfo, &NodeInfo),
) {
    let sets: Vec<_> = terms.flat_map(PeerTerm::label_sets).collect();
    cluster.for_each_labelled(&sets, |other, node| {
        if !other.has_terms() {
            visit(other, node);
        }
    });
    for node in cluster.with_affinity() {
        node.with_affinity().iter().for_each(|other| visit(other, node));
    }
}

impl DomainCounts {
    /// Checks one node; `change` is the difference between the counts and the state to check.
    fn check(&self, pod: &PodInfo, node: &NodeInfo, change: &Self) -> Result<(), Rejection> {
        let near = |key: &str| self.near.at(node, key) + change.near.at(node, key) > 0;
        let mut found = true;
        for term in pod.required_affinity() {
            if node.domain(&term.topology_key).is_none() {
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
        let demanding = is_demanding(pod);
        if !demanding && cluster.with_affinity().next().is_none() {
            return Ok((Relevance::Skip, Nodes::All));
        }
        let peers = cluster.tally::<DomainCounts>(pod);
        if !demanding && peers.unwelcoming.is_empty() {
            return Ok((Relevance::Skip, Nodes::All));
        }
        state.insert(peers);
        Ok((Relevance::Relevant, Nodes::All))
    }
}

impl Filter for InterPodAffinity {
    fn filter(&self, state: &CycleState, pod: &PodInfo, node: &NodeInfo) -> Result<(), Rejection> {
        let Some(peers) = state.get::<Arc<DomainCounts>>() else { return Ok(()) };
        peers.check(pod, node, &DomainCounts::default())
    }

    fn filter_changed(
        &self,
        state: &CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        changed: &NodeInfo,
    ) -> Result<(), Rejection> {
        let Some(peers) = state.get::<Arc<DomainCounts>>() else { return Ok(()) };
        let mut change = DomainCounts::default();
        if let Some(id) = cluster.find(&changed.name) {
            for (node, amount) in [(cluster.node(id), -1), (changed, 1)] {
                node.pods().iter().for_each(|other| change.add(pod, cluster, other, node, amount));
            }
        }
        peers.check(pod, changed, &change)
    }
}
