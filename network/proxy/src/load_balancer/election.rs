//! The order in which nodes hold an address. It follows from objects that all nodes see.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use base::order::Order;
use client::light::Node;
use ipnet::IpNet;
use sha2::{Digest, Sha256};

use crate::objects::{internal_addresses, label, port_number};

/// Annotation of a node that announces addresses: its networks that have some, separated by commas.
pub const LINKS: &str = "coracle.io/load-balancer-links";
const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
/// The holder and those that watch it. Others move up once a lost node is not ready.
const MAX_CANDIDATES: usize = 3;

pub struct Candidate {
    pub name: String,
    /// Its kubelet's port, which tells whether the host and the node's process are alive.
    pub probe: SocketAddr,
    links: Vec<IpNet>,
    pub is_ready: bool,
    is_excluded: bool,
}

pub fn links_of(node: &Node) -> Option<&String> {
    node.metadata.annotations.as_ref()?.get(LINKS)
}

impl Candidate {
    pub fn of(node: &Node) -> Option<Self> {
        let links = links_of(node)?.split(',').flat_map(str::parse).collect();
        let port = port_number(node.status.daemon_endpoints.as_ref()?.kubelet_endpoint.port)?;
        Some(Self {
            name: node.metadata.name.clone()?,
            probe: SocketAddr::new(*internal_addresses(node).first()?, port),
            links,
            is_ready: node.is_ready(),
            is_excluded: label(node, EXCLUDED).is_some(),
        })
    }
}

/// The best nodes for an address. `preferred` are those with endpoints, where the traffic policy is Local.
///
/// The order among equals is by a hash of both, so addresses spread, and a new node takes only its share.
pub fn rank<'a>(
    nodes: &'a [Candidate],
    address: IpAddr,
    preferred: &BTreeSet<String>,
) -> Vec<&'a Candidate> {
    let mut ranked: Vec<_> = nodes.iter().collect();
    ranked.order_by_key(|node| {
        let is_on_link = node.links.iter().any(|link| link.contains(&address));
        let hash = Sha256::digest(format!("{address} {}", node.name));
        (!is_on_link, !node.is_ready, !preferred.contains(&node.name), node.is_excluded, hash)
    });
    ranked.truncate(MAX_CANDIDATES);
    ranked
}

/// The outcome of a connection to a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    Accepts,
    /// The host is there. Its data plane may hold addresses while the node's process restarts.
    Refuses,
    Silent,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Claim {
    Hold,
    Yield,
    /// Hold it unless some host replies at the address.
    HoldIfSilent,
}

/// The claim of a node to an address, given the replies of the nodes before it.
pub fn claim(before: &[Reply], holds_it: bool) -> Claim {
    if before.contains(&Reply::Accepts) {
        Claim::Yield
    } else if before.contains(&Reply::Refuses) && !holds_it {
        Claim::HoldIfSilent
    } else {
        Claim::Hold
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_stays_where_it_is_while_a_better_node_restarts() {
        use Reply::*;
        for (before, holds_it, expected) in [
            (&[][..], false, Claim::Hold),
            (&[Silent], false, Claim::Hold),
            (&[Silent, Refuses], false, Claim::HoldIfSilent),
            (&[Refuses], true, Claim::Hold),
            (&[Refuses, Accepts], true, Claim::Yield),
        ] {
            assert_eq!(claim(before, holds_it), expected, "{before:?} {holds_it}");
        }
    }

    #[test]
    fn the_link_counts_first_then_readiness_then_endpoints() {
        let nodes = ["far", "lost", "a", "b"].map(|name| Candidate {
            name: name.into(),
            probe: ([0, 0, 0, 0], 1).into(),
            links: "192.0.2.0/24".parse().into_iter().filter(|_| name != "far").collect(),
            is_ready: name != "lost",
            is_excluded: false,
        });
        for (preferred, orders) in
            [("", &["a b lost", "b a lost"][..]), ("b far lost", &["b a lost"])]
        {
            let preferred = preferred.split(' ').map(str::to_owned).collect();
            let order = |host: u8| {
                let ranked = rank(&nodes, [192, 0, 2, host].into(), &preferred);
                Vec::from_iter(ranked.iter().map(|node| &*node.name)).join(" ")
            };
            assert_eq!(Vec::from_iter(BTreeSet::from_iter((1..30).map(order))), orders);
        }
    }
}
