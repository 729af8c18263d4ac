//! Choice of the endpoints that get new connections.

use std::net::SocketAddr;

use network::Protocol;

use super::{Policy, protocol};
use crate::objects::port_number;
use crate::views::{self, EndpointSlice, Hint, Port};

/// Pairs of a port and an endpoint that are read for one Service. A single slice can have 20 million. Further ones get
/// no traffic, and the Service gets the event `TooLarge`.
pub const MAX_PAIRS: usize = 1 << 18;

/// This node's place in the topology.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Locality {
    pub node: String,
    pub zone: String,
    /// Nodes behind this one. Their endpoints count as local, so that the machine's node ports reach all pods.
    pub further_nodes: Vec<String>,
}

impl Locality {
    fn has(&self, node: &str) -> bool {
        self.node == node || self.further_nodes.iter().any(|further| further == node)
    }
}

/// One port of one endpoint of a slice.
#[derive(Debug)]
pub struct Endpoint {
    pub address: SocketAddr,
    pub port_name: String,
    pub protocol: Protocol,
    pub ready: bool,
    pub local: bool,
    /// Terminating, but still serving.
    draining: bool,
    /// For nodes, then for zones: `None` without such hints, else true if they name ours.
    hints: [Option<bool>; 2],
}

impl Endpoint {
    /// A ready TCP endpoint on this node.
    pub fn on_node(port_name: &str, address: SocketAddr) -> Self {
        let (port_name, protocol, hints) = (port_name.to_owned(), Protocol::Tcp, [None; 2]);
        Self { address, port_name, protocol, ready: true, local: true, draining: false, hints }
    }

    /// Reads [`MAX_PAIRS`] at most.
    pub fn of_slices<'a>(
        slices: impl Iterator<Item = &'a EndpointSlice>,
        here: &Locality,
    ) -> Vec<Self> {
        let pairs = slices.filter(|slice| has_addresses(slice)).flat_map(|slice| {
            slice.ports.iter().flat_map(|port| slice.endpoints.iter().map(move |one| (one, port)))
        });
        pairs.take(MAX_PAIRS).filter_map(|(one, port)| Self::read(one, port, here)).collect()
    }

    /// True if [`Self::of_slices`] leaves some out.
    pub fn are_too_many<'a>(slices: impl Iterator<Item = &'a EndpointSlice>) -> bool {
        let pairs = slices
            .filter(|slice| has_addresses(slice))
            .map(|slice| slice.ports.len() * slice.endpoints.len());
        pairs.sum::<usize>() > MAX_PAIRS
    }

    fn read(endpoint: &views::Endpoint, port: &Port, here: &Locality) -> Option<Self> {
        let views::Endpoint { addresses, conditions, node_name, hints } = endpoint;
        let hint = |hints: &[Hint], ours: &str| {
            (!hints.is_empty()).then(|| hints.iter().any(|hint| *hint.name == *ours))
        };
        Some(Self {
            address: SocketAddr::new(addresses.first()?.parse().ok()?, port_number(port.port)?),
            port_name: port.name.to_string(),
            protocol: protocol(&port.protocol),
            ready: conditions.ready != Some(false),
            local: node_name.as_deref().is_some_and(|node| here.has(node)),
            draining: conditions.serving != Some(false) && conditions.terminating == Some(true),
            hints: [hint(&hints.for_nodes, &here.node), hint(&hints.for_zones, &here.zone)],
        })
    }

    /// The ready ones, narrowed by hints; failing those, the ones that drain. Sorted.
    pub fn choose(all: &[&Self], policy: Policy) -> Vec<SocketAddr> {
        let allowed = || all.iter().filter(|one| policy == Policy::Cluster || one.local);
        let mut chosen: Vec<_> = allowed().filter(|one| one.ready).collect();
        let is_usable = |kind: &usize| {
            chosen.iter().all(|one| one.hints[*kind].is_some())
                && chosen.iter().any(|one| one.hints[*kind] == Some(true))
        };
        if let (Policy::Cluster, Some(kind)) = (policy, (0..2).find(is_usable)) {
            chosen.retain(|one| one.hints[kind] == Some(true));
        }
        if chosen.is_empty() {
            chosen.extend(allowed().filter(|one| one.draining));
        }
        let mut addresses: Vec<_> = chosen.iter().map(|one| one.address).collect();
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    }
}

/// A slice of names has none. The API does not judge a name that looks like an address.
fn has_addresses(slice: &EndpointSlice) -> bool {
    &*slice.address_type != "FQDN"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::objects::of;

    fn read(slice: &EndpointSlice, here: &Locality) -> Vec<Endpoint> {
        Endpoint::of_slices([slice].into_iter(), here)
    }

    #[test]
    fn names_are_no_addresses() {
        for (kind, count) in [("IPv4", 1), ("FQDN", 0)] {
            let slice = of(json!({
                "metadata": {},
                "addressType": kind,
                "endpoints": [{"addresses": ["10.0.0.1"]}],
                "ports": [{"port": 80}],
            }));
            assert_eq!(read(&slice, &Locality::default()).len(), count, "{kind}");
        }
    }

    #[test]
    fn pairs_of_ports_and_endpoints_past_the_limit_are_not_read() {
        let endpoints = vec![json!({"addresses": ["10.0.0.1"]}); 1000];
        let slice = of(
            json!({"metadata": {}, "endpoints": endpoints, "ports": vec![json!({"port": 80}); 300]}),
        );
        assert_eq!(read(&slice, &Locality::default()).len(), MAX_PAIRS);
        assert!(Endpoint::are_too_many([&slice].into_iter()));
    }

    #[test]
    fn readiness_hints_and_policy_choose() {
        let here = Locality { node: "n".into(), zone: "z".into(), further_nodes: vec![] };
        let zone = |name| json!({"hints": {"forZones": [{"name": name}]}});
        let both = |n, z| json!({"hints": {"forNodes": [{"name": n}], "forZones": [{"name": z}]}});
        let unready = json!({"conditions": {"ready": false}});
        let draining = json!({"conditions": {"ready": false, "terminating": true}});
        let ended = json!({"conditions": {"ready": false, "serving": false, "terminating": true}});
        // Endpoint 1 is on this node, endpoint 2 is not.
        for (mut first, mut second, cluster, local) in [
            (json!({}), json!({}), &[1, 2][..], &[1][..]),
            (unready.clone(), json!({}), &[2], &[]),
            (draining.clone(), json!({}), &[2], &[1]),
            (draining, unready.clone(), &[1], &[1]),
            (ended, unready, &[], &[]),
            (zone("y"), zone("z"), &[2], &[1]),
            (zone("y"), zone("y"), &[1, 2], &[1]),
            (zone("z"), json!({}), &[1, 2], &[1]),
            (both("n", "y"), both("m", "z"), &[1], &[1]),
            (both("m", "y"), both("m", "z"), &[2], &[1]),
        ] {
            first["nodeName"] = json!("n");
            first["addresses"] = json!(["10.0.0.1"]);
            second["addresses"] = json!(["10.0.0.2"]);
            let read =
                |one, port| Endpoint::read(&of(one), &of(json!({"port": port})), &here).unwrap();
            let all = [&read(first.clone(), 1), &read(second.clone(), 2)];
            for (policy, expected) in [(Policy::Cluster, cluster), (Policy::Local, local)] {
                let chosen = Endpoint::choose(&all, policy);
                let chosen: Vec<u16> = chosen.iter().map(SocketAddr::port).collect();
                assert_eq!(chosen, expected, "{policy:?} {first} {second}");
            }
        }
    }
}
