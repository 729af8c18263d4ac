//! A node's pod network: namespaces, links, addresses, NAT and address management.
//!
//! Nothing here knows the API: a function does one thing to the kernel (or to one file) and returns,
//! and the kubelet's runtime decides when. Only [`NatTable`], [`firewall::Admission`], [`forwarding`] and
//! [`reach`] go on by themselves, to put back rules that other programs remove.
//!
//! Everything that is created carries a name derived from the cluster ([`Names`]), so that
//! [`cleanup`] can remove all of one cluster's traces without a record of what was made, and two
//! clusters on one machine never touch each other's.
//!
//! Links are made through netlink alone. The alternative, running `ip` and CNI plug-ins, costs a
//! process per step: 17–36 ms per pod against 3–4 ms.

pub mod cidr;
mod cleanup;
pub mod cni;
pub mod conntrack;
pub mod egress;
mod error;
pub mod firewall;
pub mod floating;
pub mod forwarding;
pub mod further_node;
pub mod handover;
mod host_port;
pub mod interfaces;
pub mod ipam;
pub mod ipv6;
pub mod isolation;
mod keeper;
pub mod link;
pub mod loopback;
pub mod mtu;
pub mod name_servers;
mod names;
pub mod nat;
pub mod needed;
pub mod netlink;
pub mod netns;
pub mod nftables;
pub mod node_netns;
pub mod overlay;
mod pod;
mod pod_settings;
pub mod policy_routing;
mod program;
pub mod reach;
pub mod route;
pub mod shortcut;
mod sources;
pub mod switch;
pub mod transparent;
pub mod uplink;

pub use cidr::{choose_cluster_cidr, free_node_cidr, host_routes};
pub use cleanup::{Leftovers, cleanup, clusters, delete_link, leftovers};
pub use error::Error;
pub use host_port::{HostPort, PodPorts, Protocol};
pub use ipam::Ipam;
pub use link::ensure_bridge;
pub use names::Names;
pub use nat::NatTable;
pub use pod::{LinkOptions, PodLink, attach_pod, detach_pod};
pub use pod_settings::PodSettings;
pub use sources::{check_chained_sources, check_sources};
