//! The composition of the parts into what the commands run.
//!
//! `up` runs a control plane with its nodes, and `kubelet` a node that joins. Below them lie `assembly`, `node` and
//! `api`, which set parts up. Isolated nodes, HelmCharts and the data plane are crates that do not know each other, and
//! [`run_process`] has the supervisor under which all of them run.
//!
//! The modules without `cfg` also build for macOS, and must not use the others.

// The portable modules also serve the others. The default build finds the code that is really dead.
#![cfg_attr(not(feature = "node"), allow(dead_code))]

pub mod api;
pub mod assembly;
#[cfg(feature = "node")]
pub mod checkup;
#[cfg(feature = "node")]
pub mod clean;
#[cfg(feature = "node")]
pub mod kubelet;
#[cfg(feature = "node")]
pub mod local_registry;
#[cfg(feature = "node")]
pub mod node;
#[cfg(feature = "node")]
pub mod traces;
#[cfg(feature = "node")]
pub mod up;
