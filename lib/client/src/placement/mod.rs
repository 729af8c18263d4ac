//! Rules of placement on which the scheduler and the controllers must agree: pods on nodes, claims
//! on volumes.

mod affinity;
pub mod devices;
mod taints;
mod volumes;

pub use affinity::{NodeAffinity, Term, label};
pub use taints::tolerated;
pub use volumes::{best_volume, mismatch};
