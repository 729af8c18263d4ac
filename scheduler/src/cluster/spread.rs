//! One topology spread constraint.

use client::cache::Term;
use client::light::TopologySpreadConstraint;
use objects::selector::{LabelSelector, Operator};

use super::labels::Labels;
use super::node::NodeInfo;
use super::peer_term::selector;
use super::pod::PodInfo;

/// A topology spread constraint. Fields that are not set have upstream's defaults.
#[derive(Clone, Debug, PartialEq)]
pub struct SpreadRule {
    pub topology_key: Box<str>,
    pub max_skew: i64,
    /// With fewer topology domains than this, the global minimum is taken to be 0.
    pub min_domains: i64,
    /// True for `DoNotSchedule`; `ScheduleAnyway` only affects the score.
    pub strict: bool,
    /// True if nodes that the pod's node affinity excludes are not counted.
    pub honors_affinity: bool,
    /// True if nodes with taints that the pod does not tolerate are not counted.
    pub honors_taints: bool,
    selector: LabelSelector,
}

impl SpreadRule {
    /// An error tells the user which part of the constraint is invalid.
    pub(crate) fn of(
        constraint: &TopologySpreadConstraint,
        labels: &Labels,
    ) -> Result<Self, String> {
        let keys = (constraint.match_label_keys.as_deref().unwrap_or_default(), Operator::In);
        let selector = selector(constraint.label_selector.as_ref(), labels, &[keys]);
        Ok(Self {
            max_skew: constraint.max_skew.into(),
            min_domains: constraint.min_domains.unwrap_or(1).into(),
            strict: match &*constraint.when_unsatisfiable {
                "DoNotSchedule" => true,
                "ScheduleAnyway" => false,
                other => return Err(format!("whenUnsatisfiable: unknown value {other:?}")),
            },
            honors_affinity: honors(constraint.node_affinity_policy.as_deref(), true)?,
            honors_taints: honors(constraint.node_taints_policy.as_deref(), false)?,
            selector: selector.map_err(|error| error.to_string())?,
            topology_key: constraint.topology_key.as_str().into(),
        })
    }

    /// The same constraint over other pods.
    pub fn selecting(&self, selector: LabelSelector) -> Self {
        Self { selector, ..self.clone() }
    }

    /// True if the constraint of `pod` counts `other`.
    pub fn counts(&self, pod: &PodInfo, other: &PodInfo) -> bool {
        pod.key.namespace == other.key.namespace
            && self.selector.matches(|key| other.labels.get(key))
    }

    /// Labels that all pods have which the constraint of `pod` counts.
    pub fn required_labels(&self, pod: &PodInfo) -> Vec<Term> {
        Term::required(&pod.key.namespace, &self.selector)
    }

    /// Number of pods on the node that the constraint of `pod` counts. As upstream, pods that are
    /// being deleted do not count: their replacements should not be sent elsewhere because of them.
    pub fn count_on(&self, pod: &PodInfo, node: &NodeInfo) -> i64 {
        let counted = node.pods().iter().filter(|other| !other.deleting && self.counts(pod, other));
        i64::try_from(counted.count()).unwrap_or(i64::MAX)
    }
}

fn honors(policy: Option<&str>, default: bool) -> Result<bool, String> {
    match policy {
        None => Ok(default),
        Some("Honor") => Ok(true),
        Some("Ignore") => Ok(false),
        Some(other) => Err(format!("node inclusion policy: unknown value {other:?}")),
    }
}
