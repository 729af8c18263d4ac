//! The settings of a cluster, and the dialects in which users write them. No part runs here.
//!
//! ```text
//! flags ─► Given ─┐                      ┌─► Settings, with a struct for each part ─► the assembly
//! --kube-*-arg ───┼─► resolve ─► Record ─┤
//! files ──────────┘                      └─► settings.json ─► start, backup, restore, upgrade, ls, bundle
//! ```
//!
//! A setting is one field of a part's struct. Its flag, help, scope and schema follow from that [`declaration`], and
//! its type (see [`kinds`]) tells whether a path is anchored, a file backed up or a secret withheld. Code that has a
//! [`Record`] and no struct names a setting with [`key!`], which the compiler checks. `docs/design/settings.md`
//! has the reasons.

// The portable modules also serve the others. The default build finds the code that is really dead.
#![cfg_attr(not(feature = "node"), allow(dead_code))]

pub mod addresses;
#[cfg(feature = "node")]
pub mod agent;
pub mod api;
pub mod cluster;
pub mod cluster_file;
pub mod controllers;
pub mod declaration;
pub mod documents;
#[cfg(feature = "node")]
mod dropped;
mod encryption;
pub mod flags;
pub mod host_words;
#[cfg(feature = "node")]
pub mod k3s_host;
mod k3s_kubeconfig;
pub mod kinds;
pub mod kubelet;
pub mod kubernetes_version;
pub mod logging;
pub mod manifests;
pub mod moved;
mod names;
#[cfg(feature = "node")]
pub mod node;
#[cfg(feature = "node")]
pub mod of_server;
pub mod paths;
mod protections;
mod record;
mod recorded;
mod role;
pub mod scheduler;
#[cfg(feature = "node")]
pub mod server;
mod simulation;
pub mod switches;
pub mod test_cluster;
pub mod tls;
pub mod token;
pub mod upstream;
mod values;

pub use self::names::Key;
pub use self::record::Record;
pub use self::recorded::Recorded;
pub use self::role::{Given, OfRole, Role};
pub use self::values::Values;
