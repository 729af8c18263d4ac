//! A node with the pods placed on it and their total requests.

use std::sync::Arc;

use base::spare::Spare;
use client::cache::Term;
use client::light::Node;
use client::placement::label;
use objects::quantity::Quantity;

use super::pod::PodInfo;
use super::ports::HostPort;
use super::resources::Resources;

/// The label whose value is different on every node.
pub const HOSTNAME: &str = "kubernetes.io/hostname";
pub const ZONE: &str = "topology.kubernetes.io/zone";

/// The default spreading reads these of hundreds of nodes for each pod.
const TOPOLOGY_KEYS: [&str; 2] = [HOSTNAME, ZONE];

/// Index into the cluster's list of nodes. Reused for another node once its node is deleted and no
/// pod is placed there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeId(pub u32);

impl NodeId {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

#[derive(Clone, Debug, Default)]
pub struct NodeInfo {
    pub name: Arc<str>,
    /// `None` while pods are assigned to a node that does not exist yet or any more; no new pods
    /// are placed on it.
    pub node: Option<Arc<Node>>,
    pub allocatable: Resources,
    pub allowed_pods: i64,
    pub requested: Resources,
    pub scoring_requested: Resources,
    /// The domains for [`TOPOLOGY_KEYS`], since a search in the node's labels misses the processor's cache.
    domains: [Option<Term>; 2],
    /// True with taints or a cordon. It spares most nodes such a miss too.
    is_restricted: bool,
    ports: Vec<HostPort>,
    pods: Vec<Arc<PodInfo>>,
    /// The pods among `pods` with affinity or anti-affinity terms.
    with_affinity: Vec<Arc<PodInfo>>,
}

impl NodeInfo {
    pub fn new(name: &str) -> Self {
        Self { name: name.into(), ..Self::default() }
    }

    pub fn set_node(&mut self, node: Arc<Node>) {
        let allocatable = &node.status.allocatable;
        self.allocatable = Resources::of(allocatable);
        let pods = allocatable.get("pods").and_then(|text| Quantity::parse(text).ok());
        self.allowed_pods = pods.map_or(0, |quantity| quantity.value());
        self.domains = TOPOLOGY_KEYS.map(|key| label(&node, key).map(Term::of));
        self.is_restricted = node.spec.unschedulable || !node.spec.taints.is_empty();
        self.node = Some(node);
    }

    /// The node, if it has taints or is cordoned.
    pub fn restricted(&self) -> Option<&Node> {
        self.node.as_deref().filter(|_| self.is_restricted)
    }

    pub fn pods(&self) -> &[Arc<PodInfo>] {
        &self.pods
    }

    /// The pods with affinity or anti-affinity terms.
    pub fn with_affinity(&self) -> &[Arc<PodInfo>] {
        &self.with_affinity
    }

    /// A label of the node.
    pub fn label(&self, key: &str) -> Option<&str> {
        label(self.node.as_ref()?, key)
    }

    /// The node's topology domain, which is the value of its label `key`.
    pub fn domain(&self, key: &str) -> Option<Term> {
        let node = self.node.as_ref()?;
        match TOPOLOGY_KEYS.iter().position(|known| *known == key) {
            Some(at) => self.domains[at],
            None => label(node, key).map(Term::of),
        }
    }

    pub fn add_pod(&mut self, pod: Arc<PodInfo>) {
        self.requested.add(&pod.requests);
        self.scoring_requested.add(&pod.scoring_requests);
        self.ports.extend(pod.ports.iter().cloned());
        if pod.has_terms() {
            self.with_affinity.push(pod.clone());
        }
        self.pods.push(pod);
    }

    /// Removes the pod and subtracts exactly what was added for it. It is known by its address, so that
    /// the other pods are not read.
    ///
    /// # Panics
    /// If it is not one of [`pods`](Self::pods).
    pub fn remove_pod(&mut self, pod: &Arc<PodInfo>) {
        let position = |pods: &[Arc<PodInfo>]| pods.iter().position(|one| Arc::ptr_eq(one, pod));
        self.pods.swap_remove(position(&self.pods).expect("a pod of this node"));
        self.pods.release_spare();
        self.requested.subtract(&pod.requests);
        self.scoring_requested.subtract(&pod.scoring_requests);
        for port in &pod.ports {
            if let Some(index) = self.ports.iter().position(|used| used == port) {
                self.ports.swap_remove(index);
            }
        }
        if let Some(index) = position(&self.with_affinity) {
            self.with_affinity.swap_remove(index);
        }
    }

    pub fn has_port_conflict(&self, wanted: &[HostPort]) -> bool {
        wanted.iter().any(|port| self.ports.iter().any(|used| used.conflicts(port)))
    }
}
