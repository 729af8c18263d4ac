//! The ImageLocality plug-in.

use std::collections::HashMap;
use std::sync::Arc;

use crate::cluster::{Cluster, NodeId, NodeInfo, PodInfo};
use crate::framework::{CycleState, MAX_SCORE, Plugin, PreScore, Relevance, Score};

/// Bytes that score 0, and bytes per container that score 100, as upstream.
const MIN_BYTES: f64 = 23.0 * 1024.0 * 1024.0;
const MAX_BYTES: f64 = 1000.0 * 1024.0 * 1024.0;

/// Prefers nodes that have the pod's images. An image counts by the share of nodes that have it, so
/// that its first node does not attract all pods.
pub struct ImageLocality;

/// Weighted bytes by node.
struct Present(HashMap<Arc<str>, f64>);

impl Plugin for ImageLocality {
    fn name(&self) -> &'static str {
        "ImageLocality"
    }
}

impl PreScore for ImageLocality {
    fn pre_score(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        feasible: &[NodeId],
    ) -> Relevance {
        let mut present = HashMap::new();
        for holders in pod.images.iter().filter_map(|image| cluster.images().holders(image)) {
            let share = holders.len() as f64 / cluster.nodes().len() as f64;
            for (id, bytes) in feasible.iter().filter_map(|id| holders.get_key_value(id)) {
                *present.entry(cluster.node(*id).name.clone()).or_insert(0.0) +=
                    *bytes as f64 * share;
            }
        }
        if present.is_empty() {
            return Relevance::Skip;
        }
        state.insert(Present(present));
        Relevance::Relevant
    }
}

impl Score for ImageLocality {
    fn score(&self, state: &CycleState, pod: &PodInfo, node: &NodeInfo) -> i64 {
        let Some(bytes) = state.get().and_then(|Present(present)| present.get(&node.name)) else {
            return 0;
        };
        let share = (bytes - MIN_BYTES) / (MAX_BYTES * pod.images.len() as f64 - MIN_BYTES);
        (share.clamp(0.0, 1.0) * MAX_SCORE as f64) as i64
    }
}
