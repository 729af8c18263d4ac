//! The choice of the address on the host to which a flow leads.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::sync::{Mutex, PoisonError};

use base::resolv_conf::{self, ResolvConf};
use ipnet::Ipv4Net;

use super::link::RANGE;
use super::origin::local_end;
use super::own_port::OwnPort;
use super::packet::Kind;
use crate::isolation::{MACHINE, RESOLVERS, nodes};
use crate::{Protocol, interfaces, mtu, name_servers};

const DNS_PORT: u16 = 53;

static LOOPBACK_PORTS: Mutex<Vec<u16>> = Mutex::new(Vec::new());

/// Leads this TCP port of [`MACHINE`] to the host's loopback, for the rest of the process.
pub fn lead_to_loopback(port: u16) {
    LOOPBACK_PORTS.lock().unwrap_or_else(PoisonError::into_inner).push(port);
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Address(SocketAddrV4),
    /// A port at the host's present address.
    Machine(u16),
    /// The host's name server with this index.
    Resolver(usize),
}

impl Target {
    /// `None` for a destination that is out of reach. `inner` is the network behind the link.
    pub fn of(kind: Kind, destination: SocketAddrV4, inner: Ipv4Net) -> Option<Self> {
        let loopback_ports = LOOPBACK_PORTS.lock().unwrap_or_else(PoisonError::into_inner);
        Self::choose(kind, destination, inner, &loopback_ports)
    }

    fn choose(
        kind: Kind,
        destination: SocketAddrV4,
        inner: Ipv4Net,
        loopback_ports: &[u16],
    ) -> Option<Self> {
        let (address, port) = (*destination.ip(), destination.port());
        let resolver = RESOLVERS.iter().position(|one| *one == address && inner == nodes());
        if !is_outside(address, inner) {
            None
        } else if address == MACHINE && kind == Kind::Tcp && loopback_ports.contains(&port) {
            Some(Self::Address(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)))
        } else if address == MACHINE {
            Some(Self::Machine(port))
        } else if let Some(index) = resolver {
            (port == DNS_PORT).then_some(Self::Resolver(index))
        } else {
            Some(Self::Address(destination))
        }
    }

    /// Looks at the host anew for each flow, since a laptop changes its network.
    pub fn locate(self, protocol: Protocol) -> std::io::Result<Path> {
        let found = match self {
            Self::Address(address) => Some(address.into()),
            Self::Machine(port) => machine_address().map(|address| (address, port).into()),
            Self::Resolver(index) => {
                name_server(&ResolvConf::read(resolv_conf::PATH.as_ref())?, index)
            }
        };
        let named = found.ok_or(std::io::ErrorKind::HostUnreachable)?;
        let source = local_end(named.ip());
        // The source stays the address that the pod has named, or the pod would have the rights of `localhost`.
        let is_of_host = source.is_some() && named.is_ipv4() && !named.ip().is_loopback();
        let own = is_of_host.then(|| OwnPort::find(protocol, named.port())).flatten();
        Ok(Path { source, destination: own.unwrap_or(named) })
    }
}

/// The two ends of a flow's socket on the host.
pub(super) struct Path {
    /// The address to bind it to, if the destination is the host's own.
    pub source: Option<SocketAddr>,
    pub destination: SocketAddr,
}

/// True for a destination that a socket on the host may be opened to. The first two would lead to its loopback.
fn is_outside(destination: Ipv4Addr, inner: Ipv4Net) -> bool {
    !(destination.is_loopback()
        || destination.octets()[0] == 0
        || destination.is_multicast()
        || destination.is_broadcast()
        || RANGE.contains(&destination)
        || inner.contains(&destination))
}

/// The source of the default route, or else any address but loopback. Connecting only looks up the route.
fn machine_address() -> Option<IpAddr> {
    let is_usable = |own: &IpAddr| own.is_ipv4() && !own.is_loopback() && !own.is_unspecified();
    let probe = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    let routed = probe.connect((mtu::FAR_AWAY[0], 9)).and_then(|()| probe.local_addr());
    routed.ok().map(|local| local.ip()).filter(is_usable).or_else(|| {
        // Single addresses come last: they may be those of another cluster's Services.
        let all = interfaces::addresses().ok()?.into_iter().map(|own| own.range);
        let usable = all.filter(|range| is_usable(&range.addr()));
        usable.min_by_key(|range| range.prefix_len() == 32).map(|range| range.addr())
    })
}

/// Fewer servers take turns, so that each of the nodes' resolvers answers.
fn name_server(conf: &ResolvConf, index: usize) -> Option<SocketAddr> {
    name_servers::of_host(conf).into_iter().cycle().nth(index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::isolation::NODES;

    #[test]
    fn of_the_hosts_loopback_only_the_named_ports_and_the_name_servers_are_in_reach() {
        let pods = "10.244.0.0/16".parse().unwrap();
        let at = |address: &str| Some(Target::Address(address.parse().unwrap()));
        for (kind, destination, inner, expected) in [
            (Kind::Tcp, "192.0.2.1:80", pods, at("192.0.2.1:80")),
            (Kind::Tcp, "10.245.0.1:80", pods, at("10.245.0.1:80")),
            (Kind::Tcp, "10.244.3.1:80", pods, None),
            (Kind::Tcp, "172.30.255.9:80", NODES, None),
            (Kind::Tcp, "127.0.0.1:5001", pods, None),
            (Kind::Tcp, "127.9.9.9:80", pods, None),
            (Kind::Tcp, "0.0.0.0:80", pods, None),
            (Kind::Udp, "224.0.0.1:80", pods, None),
            (Kind::Udp, "255.255.255.255:80", pods, None),
            (Kind::Tcp, "169.254.254.9:80", pods, None),
            (Kind::Tcp, "172.30.254.1:80", NODES, Some(Target::Machine(80))),
            (Kind::Tcp, "172.30.254.1:5001", NODES, at("127.0.0.1:5001")),
            (Kind::Tcp, "172.30.254.1:5001", pods, at("127.0.0.1:5001")),
            (Kind::Udp, "172.30.254.1:5001", NODES, Some(Target::Machine(5001))),
            (Kind::Udp, "172.30.254.54:53", NODES, Some(Target::Resolver(1))),
            (Kind::Tcp, "172.30.254.53:53", NODES, Some(Target::Resolver(0))),
            (Kind::Tcp, "172.30.254.53:80", NODES, None),
            (Kind::Udp, "172.30.254.53:53", pods, at("172.30.254.53:53")),
        ] {
            let chosen = Target::choose(kind, destination.parse().unwrap(), inner, &[5001]);
            assert_eq!(chosen, expected, "{destination} from {inner}");
        }
    }

    #[test]
    fn each_resolver_stands_for_a_name_server() {
        let two = "# nameserver 192.0.2.9\nnameserver 127.0.0.53\nnameserver x\nnameserver ::1 # b";
        for (text, index, expected) in [
            (two, 0, Some("127.0.0.53:53")),
            (two, 1, Some("[::1]:53")),
            (two, 2, Some("127.0.0.53:53")),
            ("nameserver fe80::1%unplugged", 2, None),
        ] {
            let found =
                name_server(&ResolvConf::parse(text), index).map(|server| server.to_string());
            assert_eq!(found.as_deref(), expected, "{text} {index}");
        }
    }
}
