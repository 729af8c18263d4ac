//! The service proxy, in kube-proxy's place, and the other ways to pods that a node guards or opens.
//!
//! ```text
//! Services,        model                      dataplane ─► nftables | iptables | ipvs, conntrack
//! EndpointSlices ─► frontend → route ─► run ─► userspace ─► sockets that relay
//!                                             health ───► health check node ports, metrics
//! ```
//!
//! A frontend is an address, protocol and port that clients connect to; its route has the endpoints. Only
//! changed frontends travel to the right, so a change costs the same beside any number of Services.

pub mod config;
mod dataplane;
pub mod edge;
mod error;
mod foreign_bridges;
mod gateway;
mod health;
pub mod https;
mod ingress;
mod iptables;
mod ipvs;
pub mod load_balancer;
mod local_dns;
pub mod model;
mod netlink;
mod nftables;
mod notices;
mod objects;
mod other_nodes;
pub mod policy;
pub mod ports;
mod program;
mod reminders;
mod run;
mod settings;
mod sources;
mod spared;
mod traces;
#[cfg(test)]
mod traffic_test;
mod turns;
pub mod unserved;
mod userspace;
mod views;

pub use dataplane::Dataplane;
pub use error::Error;
pub use health::Pages;
pub use ingress::classes::Successor;
pub use local_dns::LocalDns;
pub use notices::Notices;
pub use run::{Options, USER, run, run_with_pages};
pub use settings::{Embedding, Settings};
pub use traces::{remove_all, remove_leftovers};
pub use userspace::{OpenPort, Published};
