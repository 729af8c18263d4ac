//! Errors of network operations.

use std::net::Ipv4Addr;

/// A failed network operation and the object that it was for.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{operation} {subject}: {source}")]
    Io { operation: &'static str, subject: String, source: std::io::Error },
    #[error("no interface is named {name}")]
    NoSuchLink { name: String },
    #[error("no interface with an IPv4 address is {wanted}")]
    NoUnderlay { wanted: String },
    #[error(
        "interface {name} belongs to {owner}: use vxlan with another Backend.VNI, or delete it if nothing uses it"
    )]
    ForeignTunnel { name: String, owner: String },
    #[error("no free address is left in {cidr}")]
    PoolExhausted { cidr: ipnet::Ipv4Net },
    #[error("address {address} belongs to {holder}")]
    AddressTaken { address: Ipv4Addr, holder: String },
    #[error(
        "every private /16 overlaps a route of this machine: name a free range with --cluster-cidr"
    )]
    NoFreeCidr,
    #[error("{cidr} is too small for a node: it needs a /29 or larger")]
    CidrTooSmall { cidr: ipnet::Ipv4Net },
    #[error("cannot write the nftables table {table}: {reason}")]
    Nft { table: String, reason: String },
    #[error("{field} {value:?} cannot be served: a port is 1 to 65535, an address is IPv4")]
    InvalidHostPort { field: &'static str, value: String },
    #[error("hostPort {port} is taken by another pod of this node")]
    HostPortTaken { port: crate::HostPort },
    #[error("hostPort needs a kernel with nf_tables (try `modprobe nf_tables`)")]
    HostPortNeedsNftables,
    #[error("the thread that works in namespace {name} ended early")]
    WorkerLost { name: String },
}

impl Error {
    pub(crate) fn io(
        operation: &'static str,
        subject: impl Into<String>,
    ) -> impl FnOnce(std::io::Error) -> Self {
        let subject = subject.into();
        move |source| Self::Io { operation, subject, source }
    }
}
