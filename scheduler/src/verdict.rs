//! The complete result of filtering and scoring, for people. A real cycle stops at a node's first
//! rejection and samples large clusters; this asks every plug-in about every node.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use base::order::{CollectOrdered, Order};
use serde::Serialize;

use crate::cluster::{Cluster, NodeId, PodInfo};
use crate::decide::Cycle;
use crate::framework::{Profile, Rejection};

#[derive(Debug, Default, Serialize)]
pub struct Verdict {
    pub node: String,
    /// Reasons by plug-in; empty if the pod fits.
    pub rejections: BTreeMap<&'static str, String>,
    /// Weighted scores by plug-in.
    pub scores: BTreeMap<&'static str, i64>,
    /// `None` if the node is rejected.
    pub total: Option<i64>,
}

/// Best first.
pub fn verdicts(profile: &Profile, cluster: &Cluster, pod: &PodInfo) -> Vec<Verdict> {
    let mut cycle = Cycle::new(profile, cluster, pod);
    let state = &mut cycle.state;
    let mut everywhere: BTreeMap<_, _> = profile
        .pre_enqueue
        .iter()
        .filter_map(|plugin| reason(plugin.name(), plugin.pre_enqueue(pod)))
        .collect_map();
    for plugin in &profile.pre_filter {
        everywhere.extend(reason(plugin.name(), plugin.pre_filter(state, pod, cluster).map(drop)));
    }
    let judged = cluster.nodes().iter().map(|id| {
        let (node, mut rejections) = (cluster.node(*id), everywhere.clone());
        if let Some(crowded) = cluster.nominations.crowd(node, pod) {
            rejections.extend(profile.filter.iter().filter_map(|plugin| {
                let (name, text) =
                    reason(plugin.name(), plugin.filter_changed(state, pod, cluster, &crowded))?;
                Some((name, format!("{text} (with the pods nominated for it)")))
            }));
        }
        rejections.extend(
            profile
                .filter
                .iter()
                .filter_map(|plugin| reason(plugin.name(), plugin.filter(state, pod, node))),
        );
        let total = rejections.is_empty().then_some(0);
        (*id, Verdict { node: node.name.to_string(), rejections, total, ..Verdict::default() })
    });
    let (mut fitting, rejected): (Vec<_>, Vec<_>) =
        judged.partition(|(_, verdict)| verdict.total.is_some());
    let feasible: Vec<NodeId> = fitting.iter().map(|(id, _)| *id).collect();
    if !feasible.is_empty() {
        for (plugin, weight) in cycle.scorers(&feasible) {
            let scores = cycle.scores(plugin, &feasible);
            for ((_, verdict), score) in fitting.iter_mut().zip(scores) {
                verdict.scores.insert(plugin.name(), score * weight);
                verdict.total = Some(verdict.scores.values().sum());
            }
        }
    }
    let mut all: Vec<Verdict> =
        fitting.into_iter().chain(rejected).map(|(_, verdict)| verdict).collect();
    all.order_by_key(|verdict| (Reverse(verdict.total), verdict.node.clone()));
    all
}

fn reason(plugin: &'static str, result: Result<(), Rejection>) -> Option<(&'static str, String)> {
    result.err().map(|rejection| (plugin, rejection.reasons.join(", ")))
}
