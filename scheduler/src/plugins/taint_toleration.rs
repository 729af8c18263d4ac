//! The TaintToleration plug-in.

use client::light::{Taint, Toleration};
use client::placement::tolerated;

use crate::cluster::{Cluster, NodeId, NodeInfo, PodInfo};
use crate::framework::{
    CycleState, Events, Filter, Plugin, PreScore, Rejection, Relevance, Score, normalize,
};

/// Applies taints that the pod does not tolerate: `NoSchedule` and `NoExecute` reject the node,
/// `PreferNoSchedule` lowers its score.
pub struct TaintToleration;

/// The pod's tolerations that apply to `PreferNoSchedule`.
struct Preferred(Vec<Toleration>);

impl Plugin for TaintToleration {
    fn name(&self) -> &'static str {
        "TaintToleration"
    }

    fn events(&self) -> Events {
        Events::NODE_ADDED | Events::NODE_TAINTS
    }
}

impl Filter for TaintToleration {
    fn filter(&self, _: &CycleState, pod: &PodInfo, node: &NodeInfo) -> Result<(), Rejection> {
        if !untolerated(node, pod) {
            return Ok(());
        }
        // Since 1.35 upstream no longer shows the taints of nodes to the owner of a pod.
        Err(Rejection::final_("node(s) had untolerated taint(s)"))
    }
}

impl PreScore for TaintToleration {
    fn pre_score(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        _: &Cluster,
        _: &[NodeId],
    ) -> Relevance {
        let preferred = pod.tolerations.iter().filter(|toleration| {
            matches!(toleration.effect.as_deref(), None | Some("" | "PreferNoSchedule"))
        });
        state.insert(Preferred(preferred.cloned().collect()));
        Relevance::Relevant
    }
}

impl Score for TaintToleration {
    /// Number of `PreferNoSchedule` taints that the pod does not tolerate.
    fn score(&self, state: &CycleState, _: &PodInfo, node: &NodeInfo) -> i64 {
        let tolerations = state.get().map_or(&[][..], |Preferred(tolerations)| tolerations);
        let unwelcome = taints(node)
            .iter()
            .filter(|taint| taint.effect == "PreferNoSchedule" && !tolerated(taint, tolerations));
        i64::try_from(unwelcome.count()).unwrap_or(i64::MAX)
    }

    fn normalize(&self, scores: &mut [i64]) {
        normalize(scores, true);
    }
}

fn taints(info: &NodeInfo) -> &[Taint] {
    info.restricted().map_or(&[], |node| &node.spec.taints)
}

/// True if the node has a strict taint that the pod does not tolerate.
pub(super) fn untolerated(node: &NodeInfo, pod: &PodInfo) -> bool {
    taints(node).iter().any(|taint| {
        matches!(taint.effect.as_str(), "NoSchedule" | "NoExecute")
            && !tolerated(taint, &pod.tolerations)
    })
}
