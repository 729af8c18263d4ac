//! The `hollow` runtime: simulated pods of a few hundred bytes each, without process, file or
//! interface.
//!
//! For clusters of thousands of pods on one machine, for machines that cannot run containers, and for
//! tests. Addresses are taken from the node's pod range and are unique, though no process answers there.
//!
//! A container starts at once and runs until it is stopped, and an init container ends at once, unless a
//! [`PodRule`] or an annotation says otherwise. The pod's worker works out each container's [`Behaviour`]
//! and hands it to the runtime, which plays it. The runtime has no timer for an exit: a record is brought up
//! to date when it is read, and the worker knows when to look.
//!
//! State is in memory only. A kubelet that starts rebuilds it from the statuses of its pods.

mod addresses;
pub(crate) mod annotations;
mod behaviour;
mod record;
mod rule;
mod run;
mod runtime;
#[cfg(test)]
mod tests;

pub use annotations::{EXIT_CODE, RUN_SECONDS};
pub use behaviour::{Behaviour, Exit, Readiness};
pub use rule::{PodRule, RuleError, Rules};
pub use runtime::Hollow;
