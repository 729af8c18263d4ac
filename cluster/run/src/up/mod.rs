//! `coracle up`: a whole cluster in this process. [`life`] has the order in which its parts start and stop.

pub(crate) mod announce;
mod api_address;
mod backups;
mod cluster_dns;
mod cluster_info;
pub mod cluster_store;
mod command;
pub mod control_plane;
pub mod directory;
mod erasure;
mod former_nodes;
pub(crate) mod identity;
pub(crate) mod ingress_ports;
pub(crate) mod kubelets;
pub mod leading;
pub mod life;
pub mod listeners;
mod maintenance;
pub mod node_trust;
pub mod nodes;
mod overlay;
mod part_ports;
pub mod pki;
pub mod preload;
pub(crate) mod published;
pub(crate) mod ready;
mod relocation;
pub mod role;
mod rotation;
pub(crate) mod run_file;
pub mod services;
pub mod space;
pub mod tls;
pub mod volume_places;
pub mod workloads;

pub use self::command::{keeping_version, run};
