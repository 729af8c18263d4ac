//! The set elements that stand for a route, in the kernel's encoding: each field padded to four bytes.

use std::net::SocketAddr;

use base::order::Order;
use network::nftables::{self, Field, SetKind, Side, Value};

use crate::model::{Frontend, Policy, Route, octets};

/// Endpoints of one port that get traffic. Endpoint `i` of `n` has the slot `n * MAX_ENDPOINTS + i`, so
/// that the rule that draws among `n` misses all frontends with another number.
pub const MAX_ENDPOINTS: u32 = 10_000;

/// Node ports have sets and chains of their own, whose keys lack the address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    Address,
    NodePort,
}

/// The clients of a choice of endpoints: all, or those from outside under `externalTrafficPolicy: Local`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Clients {
    Any,
    Outside,
}

/// A map of endpoints with the chains that draw from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Pool(pub Scope, pub Clients);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Set {
    Frontends(Scope),
    /// External frontends with the policy Cluster.
    Masqueraded(Scope),
    /// External frontends with the policy Local.
    Local(Scope),
    Dropped(Scope),
    Endpoints(Pool),
    /// Frontends with source ranges.
    Restricted,
    SourceRanges,
    Hairpins,
}

pub type Element = (Set, nftables::Element);

impl Scope {
    pub const ALL: [Self; 2] = [Self::Address, Self::NodePort];

    pub fn of(frontend: &Frontend) -> Self {
        if frontend.is_node_port() { Self::NodePort } else { Self::Address }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Address => "service",
            Self::NodePort => "nodeport",
        }
    }

    pub fn key(self) -> Vec<Field> {
        match self {
            Self::Address => vec![Field::Address(Side::To), Field::Protocol, Field::Port],
            Self::NodePort => vec![Field::Protocol, Field::Port],
        }
    }
}

impl Pool {
    pub fn all() -> impl Iterator<Item = Self> {
        let of = |scope| [Self(scope, Clients::Any), Self(scope, Clients::Outside)];
        Scope::ALL.into_iter().flat_map(of)
    }

    pub fn name(self, part: &str) -> String {
        match self.1 {
            Clients::Any => format!("{}-{part}", self.0.name()),
            Clients::Outside => format!("{}-local-{part}", self.0.name()),
        }
    }
}

impl Set {
    fn of_frontends(scope: Scope) -> [Self; 4] {
        [Self::Frontends(scope), Self::Masqueraded(scope), Self::Local(scope), Self::Dropped(scope)]
    }

    pub fn all() -> impl Iterator<Item = Self> {
        (Scope::ALL.into_iter().flat_map(Self::of_frontends))
            .chain(Pool::all().map(Self::Endpoints))
            .chain([Self::Restricted, Self::SourceRanges, Self::Hairpins])
    }

    pub fn name(self) -> String {
        match self {
            Self::Frontends(scope) => format!("{}s", scope.name()),
            Self::Masqueraded(scope) => format!("masqueraded-{}s", scope.name()),
            Self::Local(scope) => format!("local-{}s", scope.name()),
            Self::Dropped(scope) => format!("dropped-{}s", scope.name()),
            Self::Endpoints(pool) => pool.name("endpoints"),
            Self::Restricted => "restricted-services".to_owned(),
            Self::SourceRanges => "source-ranges".to_owned(),
            Self::Hairpins => "hairpins".to_owned(),
        }
    }

    pub fn key(self) -> Vec<Field> {
        let [client, server] = [Side::From, Side::To].map(Field::Address);
        match self {
            Self::Frontends(scope)
            | Self::Masqueraded(scope)
            | Self::Local(scope)
            | Self::Dropped(scope) => scope.key(),
            Self::Endpoints(pool) => {
                [pool.0.key(), vec![Field::Random { modulus: 1, offset: 0 }]].concat()
            }
            Self::Restricted => Scope::Address.key(),
            // With `meta l4proto` in the key of a range, nft 1.0 could not load a saved ruleset again.
            Self::SourceRanges => vec![server, Field::HeaderProtocol, Field::Port, client],
            Self::Hairpins => vec![client, server],
        }
    }

    pub fn kind(self) -> SetKind {
        match self {
            Self::Endpoints(_) => SetKind::Servers,
            Self::SourceRanges => SetKind::Ranges,
            Self::Frontends(_)
            | Self::Masqueraded(_)
            | Self::Local(_)
            | Self::Dropped(_)
            | Self::Restricted
            | Self::Hairpins => SetKind::Plain,
        }
    }
}

/// The pools in which a route has endpoints.
pub fn pools<'a>(frontend: &Frontend, route: &'a Route) -> Vec<(Pool, &'a [SocketAddr])> {
    let inside = route.inside_policy();
    let outside = (route.policy != inside).then_some((Clients::Outside, route.policy));
    let pool = |(clients, policy)| {
        let endpoints = route.port.endpoints(policy);
        let endpoints = &endpoints[..endpoints.len().min(MAX_ENDPOINTS as usize)];
        (!endpoints.is_empty()).then_some((Pool(Scope::of(frontend), clients), endpoints))
    };
    [(Clients::Any, inside)].into_iter().chain(outside).filter_map(pool).collect()
}

pub fn key(frontend: &Frontend) -> Vec<u8> {
    let address = if frontend.is_node_port() { vec![] } else { octets(frontend.address.ip()) };
    [&address[..], &[frontend.protocol as u8, 0, 0, 0], &port(frontend.address)].concat()
}

/// Sorted.
pub fn of(frontend: &Frontend, route: &Route) -> Vec<Element> {
    let (scope, key) = (Scope::of(frontend), key(frontend));
    let with = |field: &[u8]| [&key[..], field].concat();
    let memberships = [
        (Set::Frontends(scope), true),
        (Set::Masqueraded(scope), route.is_external() && route.policy == Policy::Cluster),
        (Set::Local(scope), route.is_external() && route.policy == Policy::Local),
        (Set::Dropped(scope), route.drops()),
        (Set::Restricted, route.source_ranges().is_some()),
    ];
    let sets = memberships.into_iter().filter(|(_, is_member)| *is_member);
    let mut all: Vec<_> = sets.map(|(set, _)| (set, nftables::Element::of(key.clone()))).collect();
    for range in route.source_ranges().unwrap_or_default() {
        let [key, last] = [range.network(), range.broadcast()].map(|end| with(&octets(end)));
        all.push((Set::SourceRanges, nftables::Element { key, value: Value::Last(last) }));
    }
    for (pool, endpoints) in pools(frontend, route) {
        for (slot, endpoint) in (endpoints.len() as u32 * MAX_ENDPOINTS..).zip(endpoints) {
            let value = Value::Data([&octets(endpoint.ip())[..], &port(*endpoint)].concat());
            all.push((
                Set::Endpoints(pool),
                nftables::Element { key: with(&slot.to_ne_bytes()), value },
            ));
        }
    }
    all.order();
    all
}

fn port(address: SocketAddr) -> [u8; 4] {
    let [high, low] = address.port().to_be_bytes();
    [high, low, 0, 0]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Exposure, ServicePort};

    #[test]
    fn endpoints_past_the_limit_get_no_slot() {
        let cluster = (1..=10_001).map(|port| SocketAddr::from(([10, 0, 0, 1], port))).collect();
        let port = ServicePort { cluster, ..Default::default() }.into();
        let route = Route { exposure: Exposure::ClusterIp, policy: Policy::Cluster, port };
        let frontend =
            Frontend { address: ([10, 96, 0, 1], 80).into(), protocol: network::Protocol::Tcp };
        let elements = of(&frontend, &route);
        assert_eq!(
            elements.iter().filter(|(set, _)| matches!(set, Set::Endpoints(_))).count(),
            10_000
        );
    }
}
