//! Pod affinity, pod anti-affinity and topology spread constraints of a pod.

use client::light::{Pod, PodAffinityTerm, WeightedPodAffinityTerm};

use super::labels::Labels;
use super::peer_term::PeerTerm;
use super::pod::PodInfo;
use super::spread::SpreadRule;
use super::state::Cluster;

/// Pod affinity, pod anti-affinity and topology spread constraints, compiled. Few pods have any, so
/// they are stored apart from the rest of the pod.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PeerRules {
    /// Required: some pod in the same topology domain matches all of these.
    pub affinity: Vec<PeerTerm>,
    /// Required: no pod in the same topology domain matches any of these.
    pub anti_affinity: Vec<PeerTerm>,
    /// Preferred terms with their weights; preferred anti-affinity has a negative weight.
    pub preferred: Vec<(i64, PeerTerm)>,
    pub spread: Vec<SpreadRule>,
    /// Error for rules that could not be parsed. Such a pod is not scheduled.
    pub malformed: Option<Box<str>>,
}

impl PeerRules {
    /// `None` if the pod has no such rules.
    pub(super) fn of(pod: &Pod, labels: &Labels) -> Option<Box<Self>> {
        let affinity = pod.spec.affinity.as_ref();
        let near = affinity.and_then(|affinity| affinity.pod_affinity.as_ref());
        let away = affinity.and_then(|affinity| affinity.pod_anti_affinity.as_ref());
        let constraints = &pod.spec.topology_spread_constraints;
        if near.is_none() && away.is_none() && constraints.is_empty() {
            return None;
        }
        let namespace = pod.metadata.namespace.as_deref().unwrap_or_default();
        let mut compiler = Compiler { namespace, labels, rules: Self::default() };
        if let Some(near) = near {
            compiler.rules.affinity =
                compiler.required(&near.required_during_scheduling_ignored_during_execution);
            compiler.prefer(&near.preferred_during_scheduling_ignored_during_execution, 1);
        }
        if let Some(away) = away {
            compiler.rules.anti_affinity =
                compiler.required(&away.required_during_scheduling_ignored_during_execution);
            compiler.prefer(&away.preferred_during_scheduling_ignored_during_execution, -1);
        }
        for constraint in constraints {
            let rule = compiler.record_error(SpreadRule::of(constraint, labels));
            compiler.rules.spread.extend(rule);
        }
        Some(Box::new(compiler.rules)).filter(|rules| **rules != Self::default())
    }

    /// Keeps only the rules that still affect other pods once this one has its node.
    pub(super) fn of_assigned(mut self: Box<Self>) -> Option<Box<Self>> {
        self.spread = Vec::new();
        self.malformed = None;
        self.has_terms().then_some(self)
    }

    /// True if there are terms of pod affinity or anti-affinity, which affect other pods once this
    /// one is placed.
    pub fn has_terms(&self) -> bool {
        !self.affinity.is_empty() || !self.anti_affinity.is_empty() || !self.preferred.is_empty()
    }
}

struct Compiler<'a> {
    namespace: &'a str,
    labels: &'a Labels,
    rules: PeerRules,
}

impl Compiler<'_> {
    fn required(&mut self, terms: &Option<Vec<PodAffinityTerm>>) -> Vec<PeerTerm> {
        terms.iter().flatten().filter_map(|term| self.term(term)).collect()
    }

    fn prefer(&mut self, terms: &Option<Vec<WeightedPodAffinityTerm>>, sign: i64) {
        for preferred in terms.iter().flatten() {
            let term = self.term(&preferred.pod_affinity_term);
            let weight = sign * i64::from(preferred.weight);
            self.rules.preferred.extend(term.map(|term| (weight, term)));
        }
    }

    fn term(&mut self, term: &PodAffinityTerm) -> Option<PeerTerm> {
        self.record_error(PeerTerm::of(term, self.namespace, self.labels))
    }

    fn record_error<T>(&mut self, compiled: Result<T, impl ToString>) -> Option<T> {
        compiled.map_err(|error| self.rules.malformed = Some(error.to_string().into())).ok()
    }
}

impl PodInfo {
    pub fn required_affinity(&self) -> &[PeerTerm] {
        self.rules.as_ref().map_or(&[], |rules| &rules.affinity)
    }

    pub fn required_anti_affinity(&self) -> &[PeerTerm] {
        self.rules.as_ref().map_or(&[], |rules| &rules.anti_affinity)
    }

    pub fn preferred_peers(&self) -> &[(i64, PeerTerm)] {
        self.rules.as_ref().map_or(&[], |rules| &rules.preferred)
    }

    pub fn spread(&self) -> &[SpreadRule] {
        self.rules.as_ref().map_or(&[], |rules| &rules.spread)
    }

    /// True if `other` satisfies the required affinity: it must match every term.
    pub fn matches_required_affinity(&self, other: &PodInfo, cluster: &Cluster) -> bool {
        let terms = self.required_affinity();
        !terms.is_empty() && terms.iter().all(|term| term.matches(other, cluster))
    }

    /// True if adding or removing `other` can change where this pod may run.
    pub fn is_affected_by(&self, other: &PodInfo, cluster: &Cluster) -> bool {
        self.matches_required_affinity(other, cluster)
            || self.required_anti_affinity().iter().any(|term| term.matches(other, cluster))
            || other.required_anti_affinity().iter().any(|term| term.matches(self, cluster))
            || self.spread().iter().any(|rule| rule.strict && rule.counts(self, other))
    }
}
