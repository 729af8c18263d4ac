//! The PodTopologySpread plug-in: strict constraints filter, the others score.
//!
//! As with pod affinity, pods are counted by topology domain once per workload.

mod defaults;
mod eligible_nodes;
mod filter;
mod score;

pub use defaults::SpreadDefaults;

/// Topology spread constraints; see the module.
pub struct PodTopologySpread;
