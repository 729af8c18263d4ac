//! Preferred pod affinity and anti-affinity.

use std::sync::Arc;

use super::InterPodAffinity;
use super::filter::for_each_relevant;
use crate::cluster::{Cluster, NodeId, NodeInfo, PodInfo, Tally};
use crate::framework::{CycleState, MAX_SCORE, PreScore, Relevance, Score};
use crate::plugins::topology_counts::TopologyCounts;

/// Weight of a placed pod's required affinity term that matches the pod: more such pods near it are
/// good for it too. Upstream's default of `hardPodAffinityWeight`.
const HARD_AFFINITY_WEIGHT: i64 = 1;

/// Sums of weights by topology domain.
#[derive(Clone, Default)]
struct Preference(TopologyCounts);

impl Tally for Preference {
    fn of(pod: &PodInfo, cluster: &Cluster) -> Self {
        let mut sums = Self::default();
        let terms = pod.preferred_peers().iter().map(|(_, term)| term);
        for_each_relevant(cluster, terms, |other, node| sums.add(pod, cluster, other, node, 1));
        sums
    }

    fn add(
        &mut self,
        pod: &PodInfo,
        cluster: &Cluster,
        other: &PodInfo,
        node: &NodeInfo,
        amount: i64,
    ) {
        let own = pod.preferred_peers().iter().map(|(weight, term)| (*weight, term, other));
        let required =
            other.required_affinity().iter().map(|term| (HARD_AFFINITY_WEIGHT, term, pod));
        let preferred = other.preferred_peers().iter().map(|(weight, term)| (*weight, term, pod));
        for (weight, term, subject) in own.chain(required).chain(preferred) {
            if term.matches(subject, cluster) {
                self.0.add(node, &term.topology_key, weight * amount);
            }
        }
    }
}

impl PreScore for InterPodAffinity {
    /// Sums the weights of the pod's terms that match placed pods, and of theirs that match the
    /// pod.
    fn pre_score(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        _: &[NodeId],
    ) -> Relevance {
        if pod.preferred_peers().is_empty() && cluster.with_affinity().next().is_none() {
            return Relevance::Skip;
        }
        let preference = cluster.tally::<Preference>(pod);
        if preference.0.is_empty() {
            return Relevance::Skip;
        }
        state.insert(preference);
        Relevance::Relevant
    }
}

impl Score for InterPodAffinity {
    fn score(&self, state: &CycleState, _: &PodInfo, node: &NodeInfo) -> i64 {
        state.get::<Arc<Preference>>().map_or(0, |sums| sums.0.sum_at(node))
    }

    /// Scales the scores so that the lowest becomes 0 and the highest 100; equal ones all become 0.
    fn normalize(&self, scores: &mut [i64]) {
        let least = scores.iter().copied().min().unwrap_or(0);
        let range = scores.iter().copied().max().unwrap_or(0) - least;
        for score in scores {
            *score = if range == 0 { 0 } else { MAX_SCORE * (*score - least) / range };
        }
    }
}
