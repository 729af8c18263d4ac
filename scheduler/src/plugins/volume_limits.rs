//! The NodeVolumeLimits plug-in: a CSI driver attaches only as many volumes as its CSINode says.

use std::collections::{BTreeSet, HashMap};

use base::order::CollectOrdered;
use client::ObjectKey;

use super::Storage;
use crate::cluster::{Cluster, NodeInfo, PodInfo};
use crate::framework::{
    CycleState, Events, Filter, Nodes, Plugin, PreFilter, Rejection, Relevance,
};

pub struct NodeVolumeLimits(pub Storage);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct VolumeId {
    driver: String,
    /// The claim stands in for a volume that is yet to be provisioned.
    handle: String,
}

struct Attaching {
    wanted: BTreeSet<VolumeId>,
    /// Names of attached volumes by node: they count until they are detached, even without a pod.
    attached: HashMap<String, Vec<String>>,
}

impl NodeVolumeLimits {
    fn volume(&self, name: &str) -> Option<VolumeId> {
        let volume = self.0.volumes.find("", name)?;
        let source = volume.spec.csi.as_ref()?;
        Some(VolumeId { driver: source.driver.clone(), handle: source.volume_handle.clone() })
    }

    fn volumes_of(&self, pod: &PodInfo) -> impl Iterator<Item = VolumeId> {
        self.0.claims_of(pod).filter_map(|claim| {
            if self.0.volumes.find("", &claim.spec.volume_name).is_some() {
                return self.volume(&claim.spec.volume_name);
            }
            let driver = self.0.classes.find("", claim.class())?.provisioner.clone();
            Some(VolumeId { driver, handle: format!("claim {}", ObjectKey::of(&*claim)) })
        })
    }

    fn exceeds(&self, attaching: &Attaching, node: &NodeInfo, driver: &str, limit: u64) -> bool {
        let attached = attaching.attached.get(&*node.name).into_iter().flatten();
        let used = node.pods().iter().flat_map(|pod| self.volumes_of(pod));
        let present = used.chain(attached.filter_map(|name| self.volume(name)));
        let present: BTreeSet<_> = present.filter(|id| id.driver == driver).collect_set();
        let new = attaching.wanted.difference(&present).filter(|id| id.driver == driver).count();
        new > 0 && (present.len() + new) as u64 > limit
    }
}

impl Plugin for NodeVolumeLimits {
    fn name(&self) -> &'static str {
        "NodeVolumeLimits"
    }

    fn events(&self) -> Events {
        Events::STORAGE | Events::NODE_ADDED
    }
}

impl PreFilter for NodeVolumeLimits {
    fn pre_filter(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        _: &Cluster,
    ) -> Result<(Relevance, Nodes), Rejection> {
        let wanted: BTreeSet<_> = self.volumes_of(pod).collect_set();
        let Some(csi) = self.0.csi.get().filter(|_| !wanted.is_empty()) else {
            return Ok((Relevance::Skip, Nodes::All));
        };
        let mut attached = HashMap::<_, Vec<_>>::new();
        for attachment in csi.attachments.list() {
            let volumes = attached.entry(attachment.node().to_owned()).or_default();
            volumes.push(attachment.volume().to_owned());
        }
        state.insert(Attaching { wanted, attached });
        Ok((Relevance::Relevant, Nodes::All))
    }
}

impl Filter for NodeVolumeLimits {
    fn filter(&self, state: &CycleState, _: &PodInfo, node: &NodeInfo) -> Result<(), Rejection> {
        let Some((attaching, csi)) = state.get::<Attaching>().zip(self.0.csi.get()) else {
            return Ok(());
        };
        let csi_node = csi.nodes.find("", &node.name);
        let installed = csi_node.as_ref().map_or(&[][..], |node| &node.spec.drivers);
        for driver in attaching.wanted.iter().map(|id| &*id.driver).collect_set() {
            if let Some(entry) = installed.iter().find(|entry| entry.name == driver) {
                let limit = entry.allocatable.count.and_then(|count| count.try_into().ok());
                if limit.is_some_and(|limit| self.exceeds(attaching, node, driver, limit)) {
                    return Err(Rejection::resolvable("node(s) exceed max volume count"));
                }
            } else if let Some(object) = csi.drivers.find("", driver)
                && object.spec.prevent_pod_scheduling_if_missing
            {
                return Err(Rejection::final_(format!(
                    "{driver} CSI driver is not installed on the node"
                )));
            }
        }
        Ok(())
    }
}
