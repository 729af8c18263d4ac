//! The room that preemptors have made for themselves. Victims leave one by one, and without this their
//! replacements would take each gap before the preemptor fits.

use std::collections::HashMap;
use std::sync::Arc;

use super::{NodeInfo, PodInfo};

#[derive(Default)]
pub struct Nominations {
    by_node: HashMap<Arc<str>, Vec<Arc<PodInfo>>>,
    node_by_uid: HashMap<Arc<str>, Arc<str>>,
}

impl Nominations {
    pub fn node_of(&self, uid: &str) -> Option<&Arc<str>> {
        self.node_by_uid.get(uid)
    }

    pub fn on(&self, node: &str) -> &[Arc<PodInfo>] {
        self.by_node.get(node).map_or(&[], Vec::as_slice)
    }

    pub fn insert(&mut self, pod: Arc<PodInfo>, node: Arc<str>) {
        self.remove(&pod.uid);
        self.node_by_uid.insert(pod.uid.clone(), node.clone());
        self.by_node.entry(node).or_default().push(pod);
    }

    pub fn remove(&mut self, uid: &str) -> Option<(Arc<PodInfo>, Arc<str>)> {
        let node = self.node_by_uid.remove(uid)?;
        let pods = self.by_node.get_mut(&node)?;
        let pod = pods.swap_remove(pods.iter().position(|pod| *pod.uid == *uid)?);
        if pods.is_empty() {
            self.by_node.remove(&node);
        }
        Some((pod, node))
    }

    /// The node with the nominated pods to which `pod` has to yield; `None` if there are none. They
    /// may never arrive, so `pod` has to fit both with and without them.
    pub fn crowd(&self, node: &NodeInfo, pod: &PodInfo) -> Option<NodeInfo> {
        let mut crowded = None;
        for other in self.on(&node.name) {
            if other.priority >= pod.priority && other.uid != pod.uid {
                crowded.get_or_insert_with(|| node.clone()).add_pod(other.clone());
            }
        }
        crowded
    }
}
