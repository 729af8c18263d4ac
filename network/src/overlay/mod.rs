//! The kernel's part of the network between hosts: tunnel interfaces, routes and neighbours.
//!
//! Each function compares what is wanted with what the kernel has, so a restart needs no record. All of
//! it goes with a cluster's bridge: a tunnel has the bridge's name as its alias, which [`crate::cleanup`]
//! looks for, and a route has the bridge's address as its source, with which the kernel removes it.

mod routes;
mod subnet_env;
mod tunnel;
mod underlay;

pub use routes::{NextHop, RouteChanges, Routes};
pub use subnet_env::SubnetEnv;
pub use tunnel::{Tun, Tunnel, Vxlan, remove_tunnels, vtep_mac};
pub use underlay::Underlay;
