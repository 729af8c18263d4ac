//! The limit of this process, and the addresses that follow from it.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::OnceLock;

use ipnet::IpNet;
use tokio::net::TcpListener;

use super::guard;
use crate::egress::OwnPort;
use crate::{Error, HostPort, Names, Protocol, node_netns};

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
    /// True if the pods of other hosts may arrive on any link, and not only through our tunnels or at the node's address.
    pub has_other_ways: bool,
}

/// Limits the node to `address`. To be called before the node has a network.
pub fn limit_to(address: IpAddr, service_ranges: Vec<IpNet>) {
    LIMIT.get_or_init(|| Limit { address, service_ranges });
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

/// A host port once for each address that is to have it. No pod widens the limit by naming another `hostIP`.
pub fn host_ports(port: &HostPort) -> Vec<HostPort> {
    let Some(mut offered) = addresses() else { return vec![*port] };
    // Without root the bridge has only the ports that name it, and the others are relayed to loopback.
    let is_on_bridge = port.host_ip.is_some_and(|own| gateways().contains(&own.into()));
    if is_on_bridge || !node_netns::is_separate() {
        offered.extend(gateways());
    }
    let at = |address| HostPort { host_ip: Some(address), ..*port };
    narrowed(port.host_ip, &offered).into_iter().map(at).collect()
}

fn narrowed(host_ip: Option<Ipv4Addr>, offered: &[IpAddr]) -> Vec<Ipv4Addr> {
    let ipv4 = |address: &IpAddr| match address {
        IpAddr::V4(address) => Some(*address),
        IpAddr::V6(_) => None,
    };
    match host_ip {
        Some(own) if own.is_loopback() || offered.contains(&own.into()) => vec![own],
        Some(_) | None => offered.iter().filter_map(ipv4).collect(),
    }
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
        Some(limit) if !node_netns::is_separate() && (is_closed() || !pods.has_other_ways) => {
            guard::install(pods, limit.address, limit.service_ranges.clone())
        }
        Some(_) | None => guard::release(&pods.names),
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
        // The callers' listeners last as long as the process.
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
    fn no_pod_widens_the_addresses_of_its_node() {
        for (host_ip, limit, expected) in [
            ("", "127.0.0.1", "[127.0.0.1]"),
            ("192.0.2.1", "127.0.0.1", "[127.0.0.1]"),
            ("127.0.0.2", "127.0.0.1", "[127.0.0.2]"),
            ("", "192.0.2.1", "[192.0.2.1, 127.0.0.1]"),
            ("192.0.2.1", "192.0.2.1", "[192.0.2.1]"),
        ] {
            let offered = with_loopback(limit.parse().unwrap());
            assert_eq!(format!("{:?}", narrowed(host_ip.parse().ok(), &offered)), expected);
        }
    }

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
