//! Policies as addresses and numbers, and their verdict on a connection. No user's text goes from here to the kernel.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::Arc;

use ipnet::IpNet;
use network::Protocol;
use serde::{Deserialize, Serialize};

pub type Addresses = BTreeSet<IpAddr>;

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
pub enum Direction {
    Egress,
    Ingress,
}

/// The rules of one direction for the pods of this node.
#[derive(PartialEq, Deserialize, Serialize)]
pub struct Chain {
    pub direction: Direction,
    pub allowed: Vec<Rule>,
    pub isolated: Addresses,
    /// The ranges of this node's pods, which are closed but for the addresses in `known`.
    pub ranges: Vec<IpNet>,
    pub known: Addresses,
    /// The rules of other nodes' pods that admit this node's proxy. The rules of a former release lack this field.
    #[serde(default)]
    pub remote: Vec<Rule>,
    /// The addresses from which the proxy connects under those rules.
    #[serde(default)]
    pub proxy_sources: Vec<IpAddr>,
}

#[derive(PartialEq, Deserialize, Serialize)]
pub struct Rule {
    pub subjects: Addresses,
    pub peers: Vec<Peer>,
    pub ports: Vec<Port>,
    /// The namespace whose Ingresses and routes may bring any client. The rules of a former release lack this field.
    #[serde(default)]
    pub routes_of: Option<String>,
}

#[derive(PartialEq, Deserialize, Serialize)]
pub enum Peer {
    Any,
    Pods(Addresses),
    Block { range: IpNet, except: Vec<IpNet> },
}

#[derive(PartialEq, Deserialize, Serialize)]
pub enum Port {
    Any,
    Numbers(Protocol, RangeInclusive<u16>),
    Named(Protocol, BTreeSet<SocketAddr>),
}

pub struct Connection {
    pub client: IpAddr,
    pub server: SocketAddr,
    protocol: Protocol,
    /// The namespace that has published the server through the proxy of Ingresses and Gateways.
    publisher: Option<Arc<str>>,
}

impl Direction {
    pub const ALL: [Self; 2] = [Self::Egress, Self::Ingress];

    pub fn either<T>(self, egress: T, ingress: T) -> T {
        match self {
            Self::Egress => egress,
            Self::Ingress => ingress,
        }
    }

    pub fn name(self) -> &'static str {
        self.either("egress", "ingress")
    }
}

impl Connection {
    /// A pod without root that calls the host counts as itself, not as the node.
    pub fn new(client: SocketAddr, server: SocketAddr, protocol: Protocol) -> Self {
        Self {
            client: network::egress::origin(client, protocol),
            server,
            protocol,
            publisher: None,
        }
    }

    /// A connection that the proxy of Ingresses and Gateways makes for a client.
    pub fn through_edge(
        client: SocketAddr,
        server: SocketAddr,
        publisher: Option<&Arc<str>>,
    ) -> Self {
        Self { publisher: publisher.cloned(), ..Self::new(client, server, Protocol::Tcp) }
    }
}

impl Port {
    /// The number of elements in its set.
    pub fn addresses(&self) -> usize {
        match self {
            Self::Any | Self::Numbers(..) => 0,
            Self::Named(_, servers) => servers.len(),
        }
    }
}

impl Peer {
    /// The number of elements in its set.
    pub fn addresses(&self) -> usize {
        match self {
            Self::Any => 0,
            Self::Pods(pods) => pods.len(),
            Self::Block { except, .. } => except.len(),
        }
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        match self {
            Self::Any => true,
            Self::Pods(pods) => pods.contains(&address),
            Self::Block { range, except } => range.contains(&address) && !within(except, address),
        }
    }
}

pub fn within(ranges: &[IpNet], address: IpAddr) -> bool {
    ranges.iter().any(|range| range.contains(&address))
}

impl Chain {
    /// Knows no pod.
    pub fn closed(direction: Direction, ranges: Vec<IpNet>) -> Self {
        let (isolated, known) = (Addresses::new(), Addresses::new());
        Self {
            direction,
            allowed: vec![],
            isolated,
            ranges,
            known,
            remote: vec![],
            proxy_sources: vec![],
        }
    }

    pub fn allows(&self, connection: &Connection) -> bool {
        let Connection { client, server, .. } = *connection;
        let (subject, other) = self.direction.either((client, server.ip()), (server.ip(), client));
        if !self.isolated.contains(&subject) {
            return self.known.contains(&subject) || !within(&self.ranges, subject);
        }
        let has_peer = |rule: &Rule| {
            rule.has_publisher(connection) || rule.peers.iter().any(|peer| peer.contains(other))
        };
        let mut own = self.allowed.iter().filter(|rule| rule.subjects.contains(&subject));
        own.any(|rule| has_peer(rule) && rule.has_port(connection))
    }

    /// True if the server is on another node, and admits the proxy for this connection.
    pub fn admits_remotely(&self, connection: &Connection) -> bool {
        let server = connection.server.ip();
        let mut own = self.remote.iter().filter(|rule| rule.subjects.contains(&server));
        own.any(|rule| rule.has_publisher(connection) && rule.has_port(connection))
    }
}

impl Rule {
    fn has_publisher(&self, connection: &Connection) -> bool {
        self.routes_of.is_some() && self.routes_of.as_deref() == connection.publisher.as_deref()
    }

    fn has_port(&self, connection: &Connection) -> bool {
        let Connection { server, protocol, .. } = *connection;
        self.ports.iter().any(|port| match port {
            Port::Any => true,
            Port::Numbers(of, numbers) => *of == protocol && numbers.contains(&server.port()),
            Port::Named(of, servers) => *of == protocol && servers.contains(&server),
        })
    }
}
