//! The VolumeZone plug-in, for volumes that tell their zone by labels instead of node affinity.

use super::Storage;
use crate::cluster::{Cluster, NodeInfo, PodInfo, ZONE};
use crate::framework::{
    CycleState, Events, Filter, Nodes, Plugin, PreFilter, Rejection, Relevance,
};

const REGION: &str = "topology.kubernetes.io/region";

/// Labels with their present names.
const LABELS: [(&str, &str); 4] = [
    (ZONE, ZONE),
    (REGION, REGION),
    ("failure-domain.beta.kubernetes.io/zone", ZONE),
    ("failure-domain.beta.kubernetes.io/region", REGION),
];

pub struct VolumeZone(pub Storage);

/// Rows of `LABELS` with a volume's value: names joined by `__`.
struct Zones(Vec<((&'static str, &'static str), String)>);

impl Plugin for VolumeZone {
    fn name(&self) -> &'static str {
        "VolumeZone"
    }

    fn events(&self) -> Events {
        Events::STORAGE | Events::NODE_ADDED | Events::NODE_LABELS
    }
}

impl PreFilter for VolumeZone {
    fn pre_filter(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        _: &Cluster,
    ) -> Result<(Relevance, Nodes), Rejection> {
        let mut zones = Vec::new();
        for claim in self.0.claims_of(pod) {
            let Some(volume) = self.0.volumes.find("", &claim.spec.volume_name) else { continue };
            let labels = volume.metadata.labels.as_ref();
            zones.extend(
                LABELS.into_iter().filter_map(|row| Some((row, labels?.get(row.0)?.clone()))),
            );
        }
        if zones.is_empty() {
            return Ok((Relevance::Skip, Nodes::All));
        }
        state.insert(Zones(zones));
        Ok((Relevance::Relevant, Nodes::All))
    }
}

impl Filter for VolumeZone {
    fn filter(&self, state: &CycleState, _: &PodInfo, node: &NodeInfo) -> Result<(), Rejection> {
        let Some(Zones(zones)) = state.get() else { return Ok(()) };
        let is_inside = zones.iter().all(|((key, present), names)| {
            let value = node.label(key).or_else(|| node.label(present));
            names.split("__").any(|name| Some(name) == value)
        });
        // A node without any such label is taken to be in a cluster of one zone.
        if is_inside || LABELS.iter().all(|(key, _)| node.label(key).is_none()) {
            return Ok(());
        }
        Err(Rejection::final_("node(s) had no available volume zone"))
    }
}
