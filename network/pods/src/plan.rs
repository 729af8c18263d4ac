//! The next hop for each range of the other nodes.

use std::collections::BTreeMap;
use std::net::IpAddr;

use base::order::CollectOrdered;
use ipnet::{IpNet, Ipv4Net};
use network::ipv6;
use network::overlay::{NextHop, Underlay};

use crate::lease::{Lease, Peer};
use crate::net_conf::{Backend, NetConf};

pub type Hops = BTreeMap<IpNet, NextHop>;

#[derive(Default)]
pub struct Plan {
    pub hops: Hops,
    /// True while BGP has not learned all routes.
    pub is_partial: bool,
}

/// The network as a registry has it.
pub struct View {
    pub conf: NetConf,
    pub name: String,
    pub subnet: Ipv4Net,
    pub ipv6: Option<ipv6::Ranges>,
    pub blocks: Vec<Ipv4Net>,
    /// Oldest first: of two with the same range, the older keeps it.
    pub peers: Vec<Peer>,
}

impl View {
    /// The ranges of the whole cluster.
    pub fn networks(&self) -> impl Iterator<Item = IpNet> {
        [self.conf.network.into()].into_iter().chain(self.ipv6.map(|ipv6| ipv6.cluster.into()))
    }

    /// The ranges of this node.
    pub fn ranges(&self) -> impl Iterator<Item = IpNet> {
        let ipv4 = self.blocks.iter().copied().chain([self.subnet]).map(IpNet::V4);
        ipv4.chain(self.ipv6.map(|ipv6| ipv6.node.into()))
    }

    /// The bridge of a node on this host has its route already.
    pub fn remote_peers<'a>(&'a self, underlay: &'a Underlay) -> impl Iterator<Item = &'a Peer> {
        self.peers.iter().filter(|Peer { lease, .. }| {
            !lease.public_ip.is_loopback() && !underlay.local.contains(&lease.public_ip)
        })
    }
}

pub fn overlap(a: &IpNet, b: &IpNet) -> bool {
    a.contains(b) || b.contains(a)
}

/// The hops that leases tell. A range that cannot be reached is left out, and told in `problems`.
pub fn plan(view: &View, underlay: &Underlay, problems: &mut Vec<String>) -> Hops {
    let peers = || view.remote_peers(underlay);
    let ipv4 = peers().map(|peer| (peer, IpNet::V4(peer.subnet)));
    let ipv6 = peers().filter_map(|peer| Some((peer, view.ipv6.and(peer.subnet6)?.into())));
    // Last, because nodes choose them themselves.
    let blocks =
        peers().flat_map(|peer| peer.blocks.iter().map(move |one| (peer, IpNet::V4(*one))));
    let mut hops: Hops =
        view.blocks.iter().map(|own| (IpNet::V4(*own), NextHop::Blackhole)).collect_map();
    for (peer, range) in ipv4.chain(ipv6).chain(blocks) {
        match check_range(view, &hops, range)
            .and_then(|()| hop(view.conf.backend, underlay, &peer.lease, range))
        {
            Ok(hop) => hops.extend(hop.map(|hop| (range, hop))),
            Err(reason) => {
                problems.push(format!("no route to node {} ({range}): {reason}", peer.name))
            }
        }
    }
    hops
}

fn check_range(view: &View, hops: &Hops, subnet: IpNet) -> Result<(), String> {
    const RENUMBER: &str =
        "stop the kubelet that joined later, delete its Node, and start it again";
    // The ranges of `hops` are disjoint, so only the two nearest can overlap.
    let nearest = hops.range(..subnet).next_back().into_iter().chain(hops.range(subnet..).next());
    if nearest.map(|(range, _)| *range).chain(view.ranges()).any(|range| overlap(&range, &subnet)) {
        return Err(format!("another node has that range; {RENUMBER}"));
    }
    match view.networks().any(|network| network.contains(&subnet)) {
        true => Ok(()),
        false => Err(format!(
            "that is outside of {:?}; widen Network, or let it join anew with an empty --root-dir",
            Vec::from_iter(view.networks())
        )),
    }
}

/// `None` leaves the range to BGP or to the host's router.
fn hop(
    backend: Backend,
    underlay: &Underlay,
    lease: &Lease,
    range: IpNet,
) -> Result<Option<NextHop>, String> {
    if lease.backend_type != backend.name() {
        return Err(format!("it has not changed to the backend {}", backend.name()));
    }
    let host = lease.public_ip;
    let is_on_link = underlay.on_link.iter().any(|link| link.contains(&IpAddr::V4(host)));
    let gateway =
        if range.addr().is_ipv4() { Some(host.into()) } else { lease.public_ipv6.map(IpAddr::V6) };
    let direct = gateway.filter(|_| is_on_link).map(NextHop::Direct);
    Ok(match backend {
        Backend::Calico { .. } => None,
        Backend::Bgp { .. } => direct,
        Backend::HostGateway | Backend::Vxlan { direct_routing: true, .. } if direct.is_some() => {
            direct
        }
        Backend::HostGateway if is_on_link => return Err(format!("{host} has no IPv6; use vxlan")),
        Backend::HostGateway => return Err(format!("{host} is behind a router; use vxlan or bgp")),
        Backend::Vxlan { .. } => {
            Some(NextHop::Vxlan { host, mac: lease.vtep_mac().ok_or("it has no VtepMAC")? })
        }
        Backend::Udp { .. } => Some(NextHop::Tun(host)),
        Backend::Wireguard(_) => Some(NextHop::Wireguard {
            host,
            key: lease.public_key().ok_or("it has no PublicKey yet")?,
        }),
    })
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::lease::Host;

    pub fn underlay() -> Underlay {
        let (address, on_link) = ([192, 0, 2, 1].into(), vec!["192.0.2.1/24".parse().unwrap()]);
        Underlay { index: 2, address, ipv6: None, mtu: 1500, on_link, local: vec![address] }
    }

    /// That of the node n1, with peers from n2 on by their addresses and ranges.
    pub fn view(backend: &str, peers: &[(&str, &str)]) -> View {
        let text = format!(r#"{{"Network": "10.1.0.0/16", "Backend": {{"Type": {backend}}}}}"#);
        let conf = NetConf::parse(&text).expect("valid");
        let peers = peers.iter().zip(2..).map(|((host, subnet), number)| {
            let (host, subnet) =
                (Host { ipv4: host.parse().unwrap(), ipv6: None }, subnet.parse().unwrap());
            let lease = Lease::new(host, subnet, &conf, || Some([7; 32]));
            Peer { name: format!("n{number}"), subnet, subnet6: None, blocks: vec![], lease }
        });
        let (peers, subnet) = (peers.collect(), "10.1.0.0/24".parse().unwrap());
        View { conf, name: "n1".into(), subnet, ipv6: None, blocks: vec![], peers }
    }

    #[test]
    fn each_peer_gets_a_hop_or_a_reason() {
        let (near, far, free) = ("192.0.2.2", "203.0.113.2", "10.1.2.0/24");
        let (vxlan, direct) = (r#""vxlan""#, r#""vxlan", "DirectRouting": true"#);
        for (backend, host, subnet, hop, problem) in [
            (vxlan, near, free, "Vxlan { host: 192.0.2.2, mac: [10, 88, 10, 1, 2, 0]", "[]"),
            (direct, near, free, "Direct(192.0.2.2)", "[]"),
            (direct, far, free, "Vxlan { host: 203.0.113.2", "[]"),
            (r#""udp""#, far, free, "Tun(203.0.113.2)", "[]"),
            (r#""wireguard""#, far, free, "Wireguard { host: 203.0.113.2, key: [7, 7", "[]"),
            (r#""calico""#, near, free, "None", "[]"),
            (r#""host-gw""#, far, free, "None", "behind a router"),
            (vxlan, "192.0.2.1", free, "None", "[]"),
            (vxlan, far, "10.1.0.0/24", "None", "another node has"),
            (vxlan, far, "10.1.9.128/25", "None", "another node has"),
            (vxlan, far, "10.1.8.0/22", "None", "another node has"),
            (vxlan, far, "10.2.0.0/24", "None", "outside of"),
        ] {
            let (view, mut problems) =
                (view(backend, &[(near, "10.1.9.0/24"), (host, subnet)]), vec![]);
            let hops = plan(&view, &underlay(), &mut problems);
            let found = format!("{:?} {problems:?}", hops.get(&subnet.parse().unwrap()));
            assert!(found.contains(hop) && found.contains(problem), "{backend} {host}: {found}");
        }
    }
}
