//! Default constraints: a pod without any is spread among the pods of its Services and its controller.

use objects::fields::map;
use objects::selector::LabelSelector;
use serde_json::{Value, json};

use super::score::{HOSTNAME, MissingLabels, prepare};
use crate::cluster::{Cluster, Labels, NodeId, Owners, PodInfo, SpreadRule};
use crate::framework::{CycleState, Plugin, PreScore, Relevance};

/// The PreScore of PodTopologySpread.
pub struct SpreadDefaults {
    rules: Vec<SpreadRule>,
    missing_labels: MissingLabels,
}

impl SpreadDefaults {
    /// Upstream's `defaultingType: System`.
    pub fn system() -> Self {
        let constraints = [(HOSTNAME, 3), ("topology.kubernetes.io/zone", 5)].map(|(key, skew)| {
            json!({"topologyKey": key, "maxSkew": skew, "whenUnsatisfiable": "ScheduleAnyway"})
        });
        let listed = Self::list(&constraints).expect("the system's constraints are valid");
        Self { missing_labels: MissingLabels::Tolerated, ..listed }
    }

    /// Upstream's `defaultingType: List`.
    pub fn list(constraints: &[Value]) -> Result<Self, String> {
        let mut rules = Vec::new();
        for constraint in constraints {
            let rule = SpreadRule::of(constraint, &Labels::default())?;
            let selects =
                ["labelSelector", "matchLabelKeys"].iter().any(|key| constraint.get(key).is_some());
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

/// Selects the pods that share all Services and the controller with this one.
fn siblings(pod: &PodInfo, owners: &Owners) -> Option<LabelSelector> {
    let namespace = &pod.key.namespace;
    let mut selectors = Vec::new();
    for service in owners.services.list_namespace(namespace) {
        let mut wanted = map(&service.data, "selector").into_iter().flatten();
        if wanted.all(|(key, value)| pod.labels.get(key) == value.as_str()) {
            selectors.extend(LabelSelector::from_map(service.data.get("selector")));
        }
    }
    selectors.extend(pod.controller.as_deref().and_then(|owner| {
        type Parse =
            fn(Option<&Value>) -> Result<LabelSelector, objects::selector::LabelSelectorError>;
        let (cache, parse): (_, Parse) = match (&*owner.api_version, &*owner.kind) {
            ("v1", "ReplicationController") => {
                (&owners.replication_controllers, LabelSelector::from_map)
            }
            ("apps/v1", "ReplicaSet") => (&owners.replica_sets, LabelSelector::from_object),
            ("apps/v1", "StatefulSet") => (&owners.stateful_sets, LabelSelector::from_object),
            _ => return None,
        };
        parse(cache.find(namespace, &owner.name)?.data.get("selector")).ok()
    }));
    let all: Vec<_> = selectors.iter().flat_map(LabelSelector::requirements).cloned().collect();
    (!all.is_empty()).then(|| LabelSelector::new(all))
}
