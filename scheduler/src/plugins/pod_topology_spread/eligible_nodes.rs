//! Selection of the nodes that topology spread constraints count.

use crate::cluster::{NodeInfo, PodInfo, SpreadRule};
use crate::plugins::taint_toleration::untolerated;

/// True if the node has the label of each constraint; others are not counted for any.
pub(super) fn has_topology_keys<'a>(
    node: &NodeInfo,
    mut rules: impl Iterator<Item = &'a SpreadRule>,
) -> bool {
    rules.all(|rule| node.domain(&rule.topology_key).is_some())
}

/// True if the constraint's inclusion policies (`nodeAffinityPolicy`, `nodeTaintsPolicy`) count the
/// node.
pub(super) fn is_included(rule: &SpreadRule, pod: &PodInfo, info: &NodeInfo) -> bool {
    let allowed = || info.node.as_ref().is_some_and(|node| pod.affinity.allows(node));
    (!rule.honors_affinity || allowed()) && (!rule.honors_taints || !untolerated(info, pod))
}
