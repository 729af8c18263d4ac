//! Rules of placement on which the scheduler and the controllers must agree: pods on nodes, claims
//! on volumes.

mod affinity;
mod selector;
mod taints;
mod volumes;

pub use affinity::{NodeAffinity, Term, label};
pub use selector::label_selector;
pub use taints::tolerated;
pub use volumes::{best_volume, mismatch};
