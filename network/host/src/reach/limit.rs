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
#[derive(Clone)]
pub struct Pods {
    pub names: Names,
    /// The ranges of the whole cluster.
    pub ranges: Vec<IpNet>,
    /// The addresses of the node's bridge.
    pub gateways: Vec<IpAddr>,
    /// True if CNI plug-ins attach the pods, to interfaces with names of their own.
    pub uses_cni: bool,
    /// The name or an address of the interface for the pod network between hosts, if one is chosen.
    pub underlay: Option<String>,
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

/// A host port once for each IPv4 address that is to have it. No pod widens the limit by naming another `hostIP`.
pub fn host_ports(port: &HostPort) -> Vec<HostPort> {
    let Some(offered) = offered_for(port) else { return vec![*port] };
    let at = |address| HostPort { host_ip: Some(address), ..*port };
    narrowed(port.host_ip, &offered).into_iter().map(at).collect()
}

/// The values of `hostIP` with which a CNI plug-in or a CRI runtime is to open a port, in both families. The empty one
/// stands for all addresses.
pub fn host_ips(port: &HostPort) -> Vec<String> {
    match offered_for(port) {
        Some(offered) => named_for_plugins(port.host_ip, &offered),
        None => vec![port.host_ip.map(|own| own.to_string()).unwrap_or_default()],
    }
}

fn named_for_plugins(host_ip: Option<Ipv4Addr>, offered: &[IpAddr]) -> Vec<String> {
    let ipv4 = narrowed(host_ip, offered).into_iter().map(IpAddr::V4);
    // IPv6 routes nothing from loopback, so a client of `localhost` would wait instead of trying 127.0.0.1.
    let is_routed_ipv6 = |address: &IpAddr| address.is_ipv6() && !address.is_loopback();
    let ipv6 =
        offered.iter().copied().filter(|address| host_ip.is_none() && is_routed_ipv6(address));
    ipv4.chain(ipv6).map(|address| address.to_string()).collect()
}

fn offered_for(port: &HostPort) -> Option<Vec<IpAddr>> {
    let mut offered = addresses()?;
    // Without root the bridge has only the ports that name it, and the others are relayed to loopback.
    let is_on_bridge = port.host_ip.is_some_and(|own| gateways().contains(&own.into()));
    if is_on_bridge || !node_netns::is_separate() {
        offered.extend(gateways());
    }
    Some(offered)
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
        Some(limit) if !node_netns::is_separate() => {
            guard::install(pods, limit.address, limit.service_ranges.clone())
        }
        Some(_) | None => guard::release(&pods.names),
    }
}

/// The way by which pods reach a listener of loopback. It ends with its parts.
#[derive(Default)]
pub struct PodAccess {
    /// With root, the sockets at the bridge's addresses, which the caller has to serve too.
    pub listeners: Vec<TcpListener>,
    /// Without root, the pods' connections are relayed to the listener itself.
    pub relayed: Option<OwnPort>,
}

/// Lets the pods reach a listener of loopback at their node's address.
pub fn open_to_pods(listener: SocketAddr) -> io::Result<PodAccess> {
    if !listener.ip().is_loopback() || node_netns::is_separate() {
        let relayed = OwnPort::open(Protocol::Tcp, listener);
        return Ok(PodAccess { listeners: Vec::new(), relayed });
    }
    let listen = |gateway: &IpAddr| node_netns::listen(SocketAddr::new(*gateway, listener.port()));
    let listeners = gateways().iter().map(listen).collect::<io::Result<_>>()?;
    Ok(PodAccess { listeners, relayed: None })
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
    fn plugins_get_the_addresses_of_both_families() {
        let offered = with_loopback("2001:db8::1".parse().unwrap());
        assert_eq!(named_for_plugins(None, &offered), ["127.0.0.1", "2001:db8::1"]);
        assert_eq!(named_for_plugins(Some(Ipv4Addr::LOCALHOST), &offered), ["127.0.0.1"]);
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
