//! The PodTopologySpread plug-in: strict constraints filter, the others score.
//!
//! As with pod affinity, pods are counted by topology domain once per pod to be scheduled. There
//! are no default constraints: upstream's (by hostname and zone, for scoring only) need the pod's
//! services and owners.

mod eligible_nodes;
mod filter;
mod score;

/// Topology spread constraints; see the module.
pub struct PodTopologySpread;
