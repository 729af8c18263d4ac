//! The composition of the parts into what the commands run.
//!
//! From the top: `kubeadm` translates to `server`, which is `up` with peers; `alone` runs one part in the place of its
//! upstream program. Below them lie `node` and `api`, which set parts up, `built_in`, which shows them as pods, and
//! `supervisor`, `data_dir` and `host`.
//!
//! The modules without `cfg` also build for macOS, and must not use the others.

// The portable modules also serve the others. The default build finds the code that is really dead.
#![cfg_attr(not(feature = "node"), allow(dead_code))]

pub mod alone;
mod api;
#[cfg(feature = "node")]
mod built_in;
#[cfg(feature = "node")]
pub mod clean;
#[cfg(feature = "node")]
pub mod cluster_file;
pub mod data_dir;
#[cfg(feature = "node")]
pub mod doctor;
mod documents;
pub mod envtest;
pub mod exit;
pub mod explain;
mod flags;
pub mod host;
#[cfg(feature = "node")]
pub mod image;
#[cfg(feature = "node")]
pub mod inspect;
#[cfg(feature = "node")]
pub mod kind;
#[cfg(feature = "node")]
pub mod kubeadm;
#[cfg(feature = "node")]
pub mod local_registry;
pub mod logging;
mod manifests;
#[cfg(feature = "node")]
mod node;
pub mod node_name;
mod node_objects;
mod reserve;
#[cfg(feature = "node")]
pub mod server;
mod supervisor;
pub mod test_cluster;
mod tls;
#[cfg(feature = "node")]
pub mod token;
#[cfg(feature = "node")]
pub mod up;
