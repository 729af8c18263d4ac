//! The composition of the parts into what the commands run.
//!
//! `up` runs a control plane with its nodes, and `kubelet` a node that joins. Below them lie `assembly`, `node` and
//! `api`, which set parts up, `built_in`, which shows them as pods, and `supervisor` and `host`.
//!
//! The modules without `cfg` also build for macOS, and must not use the others.

// The portable modules also serve the others. The default build finds the code that is really dead.
#![cfg_attr(not(feature = "node"), allow(dead_code))]

pub mod api;
pub mod assembly;
#[cfg(feature = "node")]
pub mod bootstrap_token;
#[cfg(feature = "node")]
pub mod built_in;
#[cfg(feature = "node")]
pub mod checkup;
#[cfg(feature = "node")]
pub mod clean;
pub mod control;
#[cfg(feature = "node")]
pub mod data_plane;
#[cfg(feature = "node")]
pub mod endpoint;
#[cfg(feature = "node")]
pub mod helm;
pub mod host;
#[cfg(feature = "node")]
pub mod isolated;
#[cfg(feature = "node")]
pub mod kubelet;
#[cfg(feature = "node")]
pub mod local_registry;
pub mod logging;
pub mod manifests;
#[cfg(feature = "node")]
pub mod node;
pub mod node_objects;
#[cfg(feature = "node")]
pub mod stop;
pub mod supervisor;
#[cfg(feature = "node")]
pub mod up;
