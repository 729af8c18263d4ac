//! The InterPodAffinity plug-in: required and preferred pod affinity and anti-affinity.
//!
//! The relevant placed pods are counted by topology domain once per workload; checking a
//! node then only looks up the counts of its domains. If neither the pod nor any placed pod has
//! terms, this costs nothing.

mod filter;
mod score;

/// Required and preferred pod affinity and anti-affinity; see the module.
pub struct InterPodAffinity;
