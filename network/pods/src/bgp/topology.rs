//! The neighbours of a node: all other nodes, or the route reflectors among them, and routers.

use std::net::Ipv4Addr;
use std::num::NonZeroU32;

use ipnet::{IpNet, Ipv4Net};
use network::overlay::Underlay;
use serde::Deserialize;

use crate::net_conf::Backend;
use crate::plan::View;

/// An item of `Backend.Peers`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct Router {
    pub address: Ipv4Addr,
    #[serde(rename = "ASN")]
    asn: NonZeroU32,
    /// Addresses of the nodes that talk to it, such as those of its rack. `None` for all.
    nodes: Option<Ipv4Net>,
    /// Ranges beyond the pod network within which its routes are taken.
    #[serde(default)]
    pub import: Vec<IpNet>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peering {
    pub is_mesh: bool,
    /// Names of nodes.
    pub reflectors: Vec<String>,
    pub routers: Vec<Router>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Neighbour {
    pub address: Ipv4Addr,
    pub asn: u32,
    pub relation: Relation,
    pub has_ipv6: bool,
    /// Ranges within which its routes are taken.
    pub import: Vec<IpNet>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relation {
    /// A node whose reflector this node is.
    Client,
    Node,
    /// A router of the same AS.
    Internal,
    External,
}

impl Relation {
    pub fn is_node(self) -> bool {
        matches!(self, Self::Client | Self::Node)
    }
}

pub fn neighbours(
    view: &View,
    underlay: &Underlay,
    asn: u32,
    problems: &mut Vec<String>,
) -> Vec<Neighbour> {
    let (Peering { is_mesh, reflectors, routers }, own) = (&view.conf.peering, underlay.address);
    let learns = matches!(view.conf.backend, Backend::Calico { .. });
    let mut all = Vec::<Neighbour>::new();
    let mut add = |address, asn, relation, import: &[IpNet]| {
        let import = view.networks().filter(|_| learns).chain(import.iter().copied()).collect();
        if address != own && all.iter().all(|known| known.address != address) {
            all.push(Neighbour { address, asn, relation, has_ipv6: view.ipv6.is_some(), import });
        }
    };
    // Reflectors pass on what they have from routers.
    let reflected: Vec<IpNet> = routers.iter().flat_map(|one| one.import.iter().copied()).collect();
    for peer in view.remote_peers(underlay) {
        match (reflectors.contains(&view.name), *is_mesh || reflectors.contains(&peer.name)) {
            (_, true) => add(peer.lease.public_ip, asn, Relation::Node, &reflected),
            (true, false) => add(peer.lease.public_ip, asn, Relation::Client, &[]),
            (false, false) => {}
        }
    }
    for router in routers.iter().filter(|one| one.nodes.is_none_or(|nodes| nodes.contains(&own))) {
        let relation =
            if router.asn.get() == asn { Relation::Internal } else { Relation::External };
        add(router.address, router.asn.get(), relation, &router.import);
    }
    for name in reflectors.iter().filter(|name| **name != view.name) {
        if view.peers.iter().all(|peer| peer.name != *name) {
            problems.push(format!("Backend.RouteReflectors: no node is named {name:?}"));
        }
    }
    if all.is_empty() && !is_mesh && reflectors.is_empty() {
        problems.push(format!("no item of Backend.Peers has {own} among its Nodes"));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::{underlay, view};

    #[test]
    fn a_node_peers_with_all_with_reflectors_or_with_routers() {
        let routers = r#", "NodeToNodeMesh": false, "Peers": [{"Address": "192.0.2.8", "ASN": 1},
            {"Address": "192.0.2.9", "ASN": 2}, {"Address": "192.0.2.7", "ASN": 2, "Nodes": "10.0.0.0/8"}]"#;
        for (options, expected, faults) in [
            ("", "[(2, Node), (3, Node)]", 0),
            (r#", "RouteReflectors": ["n3", "typo"]"#, "[(3, Node)]", 1),
            (r#", "RouteReflectors": ["n1", "n3"]"#, "[(2, Client), (3, Node)]", 0),
            (routers, "[(8, Internal), (9, External)]", 0),
        ] {
            let peers = [("192.0.2.2", "10.1.2.0/24"), ("192.0.2.3", "10.1.3.0/24")];
            let (view, mut problems) = (view(&format!(r#""calico"{options}"#), &peers), vec![]);
            let all = neighbours(&view, &underlay(), 1, &mut problems);
            let all: Vec<_> =
                all.iter().map(|one| (one.address.octets()[3], one.relation)).collect();
            assert_eq!((&*format!("{all:?}"), problems.len()), (expected, faults));
        }
    }
}
