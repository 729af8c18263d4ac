//! The kernel's part of the network between hosts: tunnel interfaces, routes and neighbours.
//!
//! Each function compares what is wanted with what the kernel has, so a restart needs no record. All of
//! it goes with a cluster's bridge: a tunnel has the bridge's name as its alias, which [`crate::cleanup`]
//! looks for, an IPv4 route has the bridge's address as its source, with which the kernel removes it, and
//! an IPv6 route has a metric that is derived from the bridge's name.

mod changes;
mod entries;
mod routes;
mod subnet_env;
mod tunnel;
mod underlay;
pub mod wireguard;

pub use changes::RouteChanges;
pub(crate) use entries::Neighbour;
pub use routes::{NextHop, Routes, remove_routes};
pub use subnet_env::SubnetEnv;
pub use tunnel::{Tun, Tunnel, Vxlan, remove_tunnels, vtep_mac};
pub use underlay::Underlay;
