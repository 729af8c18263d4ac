//! The cluster's state: all nodes and all placed pods.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use base::spare::Spare;
use client::Cache;
use client::cache::{Postings, Term};
use client::light::Node;

use super::budget::Budget;
use super::images::Images;
use super::labels::Labels;
use super::node::{NodeId, NodeInfo};
use super::nominations::Nominations;
use super::on_demand::{OnDemand, Owners};
use super::pod::PodInfo;
use super::tally::{Tallies, Tally};

/// A pod and the node on which it is placed.
#[derive(Clone, Debug)]
pub struct Placed {
    pub pod: Arc<PodInfo>,
    pub node: NodeId,
    /// True if decided here and not yet observed as bound.
    pub assumed: bool,
}

/// A pod that was removed from the state.
#[derive(Clone, Debug)]
pub struct Removed {
    pub pod: Arc<PodInfo>,
    /// The node it was on, if that node exists.
    pub node: Option<NodeId>,
}

#[derive(Default)]
pub struct Cluster {
    nodes: Vec<Option<NodeInfo>>,
    free: Vec<NodeId>,
    by_name: HashMap<Arc<str>, NodeId>,
    /// Existing nodes, in the order in which they are evaluated.
    schedulable: Vec<NodeId>,
    placed: HashMap<Arc<str>, Placed>,
    by_label: Postings<PodInfo>,
    /// Nodes with pods that have affinity or anti-affinity terms. Often empty, which saves the
    /// search.
    with_affinity: BTreeSet<NodeId>,
    namespaces: HashMap<Box<str>, Labels>,
    images: Images,
    tallies: Tallies,
    pub nominations: Nominations,
    pub budgets: Cache<Budget>,
    pub owners: Arc<OnDemand<Owners>>,
}

impl Cluster {
    /// Nodes on which pods may be placed.
    pub fn nodes(&self) -> &[NodeId] {
        &self.schedulable
    }

    /// # Panics
    /// If there is no such node: ids are valid only until the state changes.
    pub fn node(&self, id: NodeId) -> &NodeInfo {
        self.nodes[id.index()].as_ref().expect("an id of a node that is there")
    }

    /// Like `node`, for an id that may be stale; `None` also for a node that no longer exists.
    pub fn find_existing(&self, id: NodeId) -> Option<&NodeInfo> {
        self.nodes.get(id.index())?.as_ref().filter(|info| info.node.is_some())
    }

    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.by_name.get(name).copied()
    }

    pub fn placed(&self, uid: &str) -> Option<&Placed> {
        self.placed.get(uid)
    }

    /// Nodes, existing or not, with a pod that has affinity or anti-affinity terms.
    pub fn with_affinity(&self) -> impl Iterator<Item = &NodeInfo> {
        self.with_affinity.iter().map(|id| self.node(*id))
    }

    /// Visits each placed pod once that has all labels of one of these sets. An empty set stands for
    /// all pods, and only it costs a scan.
    pub fn for_each_labelled(
        &self,
        sets: &[Vec<Term>],
        mut visit: impl FnMut(&PodInfo, &NodeInfo),
    ) {
        if sets.iter().any(Vec::is_empty) {
            for node in self.nodes.iter().flatten() {
                node.pods().iter().for_each(|pod| visit(pod, node));
            }
            return;
        }
        let mut seen = HashSet::new();
        for pod in sets.iter().flat_map(|labels| self.by_label.with_all(labels)) {
            if seen.insert(Arc::as_ptr(pod)) {
                visit(pod, self.node(self.placed[&pod.uid].node));
            }
        }
    }

    /// A sum over the placed pods, which is cheap if a pod like this one has asked lately.
    pub fn tally<T: Tally>(&self, pod: &PodInfo) -> Arc<T> {
        self.tallies.get(pod, self)
    }

    pub fn images(&self) -> &Images {
        &self.images
    }

    pub fn namespace_label(&self, namespace: &str, key: &str) -> Option<&str> {
        self.namespaces.get(namespace)?.get(key)
    }

    /// Returns true if that changed anything.
    pub fn set_namespace(&mut self, name: &str, labels: Labels) -> bool {
        self.tallies = Tallies::default();
        let old = self.namespaces.insert(name.into(), labels);
        old.as_ref() != self.namespaces.get(name)
    }

    pub fn remove_namespace(&mut self, name: &str) {
        self.tallies = Tallies::default();
        self.namespaces.remove(name);
        self.namespaces.release_spare();
    }

    /// Stores the node's current state; returns its id.
    pub fn set_node(&mut self, node: Arc<Node>) -> NodeId {
        let id = self.find_or_create(node.metadata.name.as_deref().unwrap_or_default());
        let old = self.node(id).node.clone();
        self.images.update(
            id,
            old.as_ref().map_or(&[], |old| &old.status.images),
            &node.status.images,
        );
        if old.is_none() {
            self.schedulable.push(id);
        }
        if old.is_none_or(|old| {
            old.metadata.labels != node.metadata.labels || old.spec.taints != node.spec.taints
        }) {
            self.tallies = Tallies::default();
        }
        self.node_mut(id).set_node(node);
        id
    }

    pub fn remove_node(&mut self, name: &str) {
        let Some(id) = self.find(name) else { return };
        self.tallies = Tallies::default();
        self.schedulable.retain(|known| *known != id);
        if let Some(old) = self.node_mut(id).node.take() {
            self.images.update(id, &old.status.images, &[]);
        }
        self.release_if_empty(id);
    }

    /// Places a pod on the node that was chosen for it, before it is bound.
    pub fn assume(&mut self, pod: Arc<PodInfo>, node: NodeId) {
        debug_assert!(!self.placed.contains_key(&pod.uid), "{} placed twice", pod.key);
        self.place(pod, node, true);
    }

    /// Reverts an assumed placement. A pod that was observed as bound meanwhile stays.
    pub fn forget(&mut self, uid: &str) -> Option<Removed> {
        self.placed.get(uid).filter(|placed| placed.assumed)?;
        self.remove_pod(uid)
    }

    /// Records that a pod was observed as bound to `node_name`. Confirms an assumed placement,
    /// corrects a wrong one, and places pods that others bound.
    pub fn set_pod(&mut self, pod: Arc<PodInfo>, node_name: &str) -> NodeId {
        self.remove_pod(&pod.uid);
        let node = self.find_or_create(node_name);
        self.place(pod, node, false);
        node
    }

    pub fn remove_pod(&mut self, uid: &str) -> Option<Removed> {
        let Placed { pod, node, .. } = self.placed.remove(uid)?;
        let info = self.node_mut(node);
        info.remove_pod(&pod);
        let (exists, with_affinity) = (info.node.is_some(), !info.with_affinity().is_empty());
        self.placed.release_spare();
        self.by_label.remove(&pod.labels.terms(&pod.key.namespace), &pod);
        if !with_affinity {
            self.with_affinity.remove(&node);
        }
        if exists {
            self.tallies.record(&pod, node, -1);
        }
        self.release_if_empty(node);
        Some(Removed { pod, node: exists.then_some(node) })
    }

    fn place(&mut self, pod: Arc<PodInfo>, node: NodeId, assumed: bool) {
        if pod.has_terms() {
            self.with_affinity.insert(node);
        }
        if self.node(node).node.is_some() {
            self.tallies.record(&pod, node, 1);
        }
        self.placed.insert(pod.uid.clone(), Placed { pod: pod.clone(), node, assumed });
        self.by_label.insert(&pod.labels.terms(&pod.key.namespace), &pod);
        self.node_mut(node).add_pod(pod);
    }

    fn find_or_create(&mut self, name: &str) -> NodeId {
        if let Some(id) = self.find(name) {
            return id;
        }
        let info = NodeInfo::new(name);
        let id = self.free.pop().unwrap_or_else(|| {
            self.nodes.push(None);
            NodeId(u32::try_from(self.nodes.len() - 1).expect("fewer than 2^32 nodes"))
        });
        self.by_name.insert(info.name.clone(), id);
        self.nodes[id.index()] = Some(info);
        id
    }

    fn release_if_empty(&mut self, id: NodeId) {
        let info = self.node(id);
        if info.node.is_none() && info.pods().is_empty() {
            let name = info.name.clone();
            self.by_name.remove(&name);
            self.nodes[id.index()] = None;
            self.free.push(id);
        }
    }

    fn node_mut(&mut self, id: NodeId) -> &mut NodeInfo {
        self.nodes[id.index()].as_mut().expect("an id of a node that is there")
    }
}
