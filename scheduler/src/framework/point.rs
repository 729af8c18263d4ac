//! Traits of the extension points.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::BoxFuture;

use super::event::Events;
use super::rejection::Rejection;
use super::state::CycleState;
use crate::cluster::{Cluster, NodeId, NodeInfo, PodInfo};
use crate::diagnosis::Diagnosis;

pub trait Plugin: Send + Sync {
    /// Upstream's name of the plug-in.
    fn name(&self) -> &'static str;

    /// Events that may make a pod schedulable that this plug-in rejected. After an event of a node
    /// the pod is retried only if it fits that node now; after `PODS` only if the changed pod
    /// affects it. `ALL` is for plug-ins that decide by other criteria, and retries the pod after
    /// every event.
    fn events(&self) -> Events {
        Events::ALL
    }
}

/// Orders the queue.
pub trait QueueSort: Plugin {
    /// The pod with the smallest rank comes first; among equal ranks the one that has waited
    /// longest.
    fn rank(&self, pod: &PodInfo) -> i64;
}

/// Keeps a pod out of the queue until it changes.
pub trait PreEnqueue: Plugin {
    fn pre_enqueue(&self, pod: &PodInfo) -> Result<(), Rejection>;
}

/// Tells if a plug-in takes part in the rest of this pod's filtering (or scoring).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relevance {
    Relevant,
    /// The plug-in would accept every node, so it is not called.
    Skip,
}

/// Nodes to evaluate.
#[derive(Clone, Debug, PartialEq)]
pub enum Nodes {
    All,
    Named(BTreeSet<String>),
}

/// Runs once per pod, before any node is evaluated.
pub trait PreFilter: Plugin {
    /// An error rejects the pod on all nodes.
    fn pre_filter(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
    ) -> Result<(Relevance, Nodes), Rejection>;
}

/// Decides if one node can take the pod. Must depend only on that node and on what the plug-in's
/// PreFilter left in the state, and must not write. With nothing in the state it accepts the node.
pub trait Filter: Plugin {
    fn filter(&self, state: &CycleState, pod: &PodInfo, node: &NodeInfo) -> Result<(), Rejection>;

    /// Like `filter`, for a node as it would be with other pods on it: `changed` replaces the
    /// cluster's node of that name. A plug-in whose PreFilter counted pods has to account for the
    /// difference.
    fn filter_changed(
        &self,
        state: &CycleState,
        pod: &PodInfo,
        _cluster: &Cluster,
        changed: &NodeInfo,
    ) -> Result<(), Rejection> {
        self.filter(state, pod, changed)
    }
}

/// The outcome of PostFilter for a pod that fits on no node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PostFilterResult {
    /// Text for the user, shown after the counted reasons.
    pub message: String,
    /// Pods to evict (by uid), after which the pod fits on this node.
    pub preempt: Option<(NodeId, Vec<std::sync::Arc<str>>)>,
    /// The node on which the pod will fit once pods that are terminating are gone.
    pub awaits: Option<NodeId>,
}

/// Runs when no node passed the filters. The first plug-in that finds pods to evict ends the round.
pub trait PostFilter: Plugin {
    fn post_filter(
        &self,
        state: &CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        diagnosis: &Diagnosis,
        fits: &dyn Fn(&NodeInfo) -> Result<(), Rejection>,
    ) -> PostFilterResult;
}

/// Runs once per pod, before the feasible nodes are scored.
pub trait PreScore: Plugin {
    fn pre_score(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
        feasible: &[NodeId],
    ) -> Relevance;
}

/// Scores one node.
pub trait Score: Plugin {
    /// A score in 0..=100, or any number if `normalize` brings it into that range.
    fn score(&self, state: &CycleState, pod: &PodInfo, node: &NodeInfo) -> i64;

    /// Brings the scores of all nodes into 0..=100.
    fn normalize(&self, _scores: &mut [i64]) {}
}

/// Tracks resources that a plug-in reserves for the pod.
pub trait Reserve: Plugin {
    fn reserve(&self, pod: &PodInfo, node: &NodeInfo) -> Result<(), Rejection>;

    /// Reverts `reserve`. Must be idempotent: it is also called when `reserve` was not, or failed.
    fn unreserve(&self, pod: &PodInfo, node_name: &str);
}

#[derive(Clone, Debug, PartialEq)]
pub enum Permission {
    Granted,
    Denied(Rejection),
    /// Holds the pod before binding until it is allowed, at most for this time.
    Wait(Duration),
}

/// Allows, denies or delays the binding of a pod.
pub trait Permit: Plugin {
    fn permit(&self, pod: &PodInfo, node: &NodeInfo) -> Permission;
}

#[derive(Debug, thiserror::Error)]
pub enum BindError {
    #[error("binding rejected: {}", client::readable(.0))]
    Api(#[from] kube::Error),
    #[error("{plugin} denied the pod: {reason}")]
    Denied { plugin: &'static str, reason: String },
    #[error("extender {url} failed: {reason}")]
    Extender { url: String, reason: String },
    #[error("no plugin bound the pod")]
    Unhandled,
    #[error("the scheduler {0}")]
    Panic(#[from] base::task::Panic),
}

/// Prepares the node for the pod.
pub trait PreBind: Plugin {
    fn pre_bind<'a>(
        &'a self,
        pod: &'a PodInfo,
        node: &'a str,
    ) -> BoxFuture<'a, Result<(), BindError>>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    Bound,
    /// The plug-in does not handle this pod: the next one is called.
    Skipped,
}

/// Binds the pod to its node.
pub trait Bind: Plugin {
    fn bind<'a>(
        &'a self,
        pod: &'a PodInfo,
        node: &'a str,
    ) -> BoxFuture<'a, Result<Bound, BindError>>;
}

/// Runs after a pod is bound.
pub trait PostBind: Plugin {
    fn post_bind(&self, pod: &PodInfo, node: &str);
}
