//! The one address at which a cluster of `up` is offered beyond its own pods.
//!
//! Without a limit, a node opens its ports at all addresses of the host. With one, sockets and translations use
//! [`addresses`]. A limit on loopback *closes* the cluster, which takes two more things: pods need another way to the
//! node's sockets ([`open_to_pods`]), and with root a `guard` drops what other machines route to pods and cluster IPs.
//!
//! The limit holds for the whole process, like the namespace of [`crate::node_netns`].

mod guard;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::OnceLock;

use ipnet::IpNet;
use tokio::net::TcpListener;

pub use self::guard::is_guarded;
pub(crate) use self::guard::release;
use crate::egress::OwnPort;
use crate::{Error, Names, Protocol, node_netns};

static LIMIT: OnceLock<Limit> = OnceLock::new();
static GATEWAYS: OnceLock<Vec<IpAddr>> = OnceLock::new();

struct Limit {
    address: IpAddr,
    service_ranges: Vec<IpNet>,
}

/// The pod network of this process's node.
pub struct Pods {
    pub names: Names,
    /// The ranges of the whole cluster.
    pub ranges: Vec<IpNet>,
    /// The addresses of the node's bridge.
    pub gateways: Vec<IpAddr>,
    /// True if CNI plug-ins attach the pods, to interfaces with names of their own.
    pub uses_cni: bool,
}

/// Limits the node to `address`, unless that is unspecified. To be called before the node has a network.
pub fn limit(address: IpAddr, service_ranges: Vec<IpNet>) {
    if !address.is_unspecified() {
        LIMIT.get_or_init(|| Limit { address, service_ranges });
    }
}

/// The address of the limit.
pub fn address() -> Option<IpAddr> {
    LIMIT.get().map(|limit| limit.address)
}

/// True if the node is offered to this machine alone.
pub fn is_closed() -> bool {
    address().is_some_and(|address| address.is_loopback())
}

/// The addresses of the host that have node ports and host ports. `None` for all.
pub fn addresses() -> Option<Vec<IpAddr>> {
    address().map(with_loopback)
}

/// Another address of loopback gets no company, because it may serve to keep clusters apart.
fn with_loopback(address: IpAddr) -> Vec<IpAddr> {
    let localhost = vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    if localhost.contains(&address) {
        localhost
    } else if address.is_loopback() {
        vec![address]
    } else {
        [vec![address], localhost].concat()
    }
}

/// The addresses of the node's bridge, IPv4 first. Empty before [`attach`].
pub fn gateways() -> &'static [IpAddr] {
    GATEWAYS.get().map_or(&[], Vec::as_slice)
}

/// Applies the limit to the node's network, or removes the guard of an earlier start. The guard is repaired until
/// [`crate::cleanup`], and outlives the process as the pods do.
pub fn attach(pods: Pods) -> Result<(), Error> {
    GATEWAYS.get_or_init(|| pods.gateways.clone());
    match LIMIT.get() {
        Some(limit) if is_closed() && !node_netns::is_separate() => {
            guard::install(pods, limit.service_ranges.clone())
        }
        Some(_) | None => release(&pods.names),
    }
}

/// Lets the pods reach a listener of loopback at their node's address, from now on.
///
/// With root that is the bridge's address, and the caller has to serve the returned listeners too. Without root, the
/// pods' connections are relayed to the listener itself.
pub fn open_to_pods(listener: SocketAddr) -> io::Result<Vec<TcpListener>> {
    if !listener.ip().is_loopback() {
        return Ok(Vec::new());
    }
    if node_netns::is_separate() {
        std::mem::forget(OwnPort::open(Protocol::Tcp, listener));
        return Ok(Vec::new());
    }
    let listen = |gateway: &IpAddr| node_netns::listen(SocketAddr::new(*gateway, listener.port()));
    gateways().iter().map(listen).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn localhost_has_the_ports_too_unless_another_loopback_address_is_named() {
        for (address, expected) in [
            ("127.0.0.1", "[127.0.0.1, ::1]"),
            ("::1", "[127.0.0.1, ::1]"),
            ("127.0.0.2", "[127.0.0.2]"),
            ("192.0.2.1", "[192.0.2.1, 127.0.0.1, ::1]"),
        ] {
            assert_eq!(format!("{:?}", with_loopback(address.parse().unwrap())), expected);
        }
    }
}
