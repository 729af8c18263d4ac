//! Default constraints: a pod without any is spread among the pods of its Services and its controller.

use base::order::Order;
use client::cache::Term;
use client::light::TopologySpreadConstraint;
use client::placement::label_selector;
use objects::selector::{LabelSelector, Operator, Requirement};

use super::score::{MissingLabels, prepare};
use crate::cluster::{Cluster, HOSTNAME, Labels, NodeId, Owners, PodInfo, SpreadRule, ZONE};
use crate::framework::{CycleState, Plugin, PreScore, Relevance};
use crate::views::{ByLabels, BySelector, Service};

/// The PreScore of PodTopologySpread.
pub struct SpreadDefaults {
    rules: Vec<SpreadRule>,
    missing_labels: MissingLabels,
}

impl SpreadDefaults {
    /// Upstream's `defaultingType: System`.
    pub fn system() -> Self {
        let constraints = [(HOSTNAME, 3), (ZONE, 5)].map(|(key, skew)| TopologySpreadConstraint {
            topology_key: key.into(),
            max_skew: skew,
            when_unsatisfiable: "ScheduleAnyway".into(),
            ..Default::default()
        });
        let listed = Self::list(&constraints).expect("the system's constraints are valid");
        Self { missing_labels: MissingLabels::Tolerated, ..listed }
    }

    /// Upstream's `defaultingType: List`.
    pub fn list(constraints: &[TopologySpreadConstraint]) -> Result<Self, String> {
        let mut rules = Vec::new();
        for constraint in constraints {
            let rule = SpreadRule::of(constraint, &Labels::default())?;
            let selects =
                constraint.label_selector.is_some() || constraint.match_label_keys.is_some();
            if rule.strict || rule.max_skew < 1 || rule.topology_key.is_empty() || selects {
                return Err(
                    "each needs a topologyKey, a positive maxSkew, ScheduleAnyway, and no selector"
                        .to_owned(),
                );
            }
            rules.push(rule);
        }
        Ok(Self { rules, missing_labels: MissingLabels::Penalized })
    }
}

impl Plugin for SpreadDefaults {
    fn name(&self) -> &'static str {
        super::PodTopologySpread.name()
    }
}

impl PreScore for SpreadDefaults {
    fn pre_score(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        feasible: &[NodeId],
    ) -> Relevance {
        if !pod.spread().is_empty() {
            return prepare(state, pod, cluster, feasible, MissingLabels::Penalized);
        }
        let Some(selector) = cluster.owners.get().and_then(|owners| siblings(pod, owners)) else {
            return Relevance::Skip;
        };
        // The selector says all, so pods that differ in other labels share their counts.
        let mut pod = PodInfo { labels: Labels::default(), ..pod.clone() };
        let rules = self.rules.iter().map(|rule| rule.selecting(selector.clone()));
        pod.rules.get_or_insert_default().spread = rules.collect();
        prepare(state, &pod, cluster, feasible, self.missing_labels)
    }
}

fn by_selector(service: &Service) -> Vec<Term> {
    let namespace = service.metadata.namespace.as_deref().unwrap_or_default();
    Term::selector(namespace, &Term::pairs(namespace, &service.spec.selector))
}

/// Selects the pods that share all Services and the controller with this one.
fn siblings(pod: &PodInfo, owners: &Owners) -> Option<LabelSelector> {
    let namespace = &pod.key.namespace;
    let equalities = |spec: &ByLabels| {
        let equal = |(key, value): (&String, &String)| {
            Requirement::new(key, Operator::Equals, vec![value.clone()])
        };
        spec.selector.iter().map(equal).collect::<Result<Vec<_>, _>>().ok()
    };
    let selected = |spec: &BySelector| {
        Some(label_selector(spec.selector.as_ref()).ok()?.requirements().to_vec())
    };
    let labels = pod.labels.terms(namespace);
    let mut services = owners.services.selecting(by_selector, namespace, &labels);
    // Replicas share their counts only if their selectors are equal, also in order.
    services.order_by(|one, other| one.metadata.name.cmp(&other.metadata.name));
    services.retain(|one| {
        one.spec.selector.iter().all(|(key, value)| pod.labels.get(key) == Some(value))
    });
    let of_controller =
        pod.controller.as_deref().and_then(|owner| match (&*owner.api_version, &*owner.kind) {
            ("v1", "ReplicationController") => {
                equalities(&owners.replication_controllers.find(namespace, &owner.name)?.spec)
            }
            ("apps/v1", "ReplicaSet") => {
                selected(&owners.replica_sets.find(namespace, &owner.name)?.spec)
            }
            ("apps/v1", "StatefulSet") => {
                selected(&owners.stateful_sets.find(namespace, &owner.name)?.spec)
            }
            _ => None,
        });
    let all: Vec<_> = services
        .iter()
        .filter_map(|one| equalities(&one.spec))
        .chain(of_controller)
        .flatten()
        .collect();
    (!all.is_empty()).then(|| LabelSelector::new(all))
}
