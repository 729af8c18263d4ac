//! `coracle up`: a whole cluster in this process. [`life`] has the order in which its parts start and stop.

mod announce;
mod api_address;
mod cluster_dns;
mod cluster_info;
pub(crate) mod cluster_store;
mod command;
pub(crate) mod control_plane;
pub(crate) mod directory;
mod erasure;
mod hardened;
mod kubelets;
pub(crate) mod leading;
pub(crate) mod life;
pub(crate) mod listeners;
mod maintenance;
pub mod neighbours;
pub mod node_flags;
pub(crate) mod nodes;
pub(crate) mod options;
mod overlay;
mod part_ports;
mod parts;
pub(crate) mod pki;
mod published;
mod ready;
mod relocation;
pub(crate) mod role;
mod rotation;
mod run_file;
pub(crate) mod service_ranges;
mod services;
pub(crate) mod space;
pub(crate) mod tls;
pub(crate) mod workloads;

pub use self::command::run;
pub use self::options::Options;
