//! The `hollow` runtime: simulated pods of a few hundred bytes each, without process, file or
//! interface.
//!
//! For clusters of thousands of pods on one machine, for machines that cannot run containers, and for
//! tests. Addresses are taken from the node's pod range and are unique, though no process answers there.
//!
//! A container starts at once and runs until it is stopped, and an init container ends at once, unless a
//! [`PodRule`] or an annotation says otherwise.

mod behaviour;
mod rule;
mod runtime;

pub use behaviour::{Behaviour, Exit, Readiness};
pub use rule::{PodRule, RuleError, Rules};
pub use runtime::{EXIT_CODE, Hollow, RUN_SECONDS};
