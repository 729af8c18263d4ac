//! Reasons for which a round does not complete.

use std::net::SocketAddrV4;

use ipnet::Ipv4Net;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{origin}: {reason}")]
    NetConf { origin: String, reason: String },
    #[error(
        "Node {0} is missing or has no IPv4 spec.podCIDR: the controller manager has to allocate node CIDRs"
    )]
    NoRange(String),
    #[error(
        "this node's pods have {used}, but its spec.podCIDR is {assigned}: remove this host's routes that \
         overlap {assigned} and restart the node, or delete the Node so that it registers anew"
    )]
    OtherRange { used: Ipv4Net, assigned: Ipv4Net },
    #[error("no range of {0} is free: widen Network, or delete leases of hosts that are gone")]
    Exhausted(Ipv4Net),
    #[error("another host has taken {0} at the same time")]
    Raced(Ipv4Net),
    #[error("cannot relay packets at {0}: {1}; choose another Backend.Port")]
    Relay(SocketAddrV4, std::io::Error),
    #[error("--bgp-password-file: {0}")]
    Password(String),
    #[error(
        "cannot listen for BGP on port 179: {0}; stop the routing daemon of this host, or use vxlan"
    )]
    Listen(std::io::Error),
    #[error("cannot write {0}: {1}; choose another --subnet-file")]
    File(std::path::PathBuf, std::io::Error),
    #[error("cannot open the host's firewall: {0}")]
    Firewall(#[from] tokio::task::JoinError),
    #[error(transparent)]
    Kernel(#[from] network::Error),
    #[error("cannot write the Node: {}", client::readable(.0))]
    Api(#[from] Box<kube::Error>),
    #[error("etcd: {0}")]
    Store(#[from] store_contract::Error),
}
