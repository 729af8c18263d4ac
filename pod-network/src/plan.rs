//! The next hop for each other node.

use std::collections::BTreeMap;

use ipnet::Ipv4Net;
use network::cidr::overlaps;
use network::overlay::{NextHop, Underlay};

use crate::lease::Peer;
use crate::net_conf::{Backend, NetConf};

pub type Hops = BTreeMap<Ipv4Net, NextHop>;

/// The network as a registry has it.
pub struct View {
    pub conf: NetConf,
    pub subnet: Ipv4Net,
    /// Oldest first: of two with the same range, the older keeps it.
    pub peers: Vec<Peer>,
}

/// A node that cannot be reached is left out, and told in `problems`.
pub fn plan(view: &View, underlay: &Underlay, problems: &mut Vec<String>) -> Hops {
    let mut hops = Hops::new();
    // The bridge of a node on this host has its route already.
    let is_here = |peer: &Peer| {
        peer.lease.public_ip.is_loopback() || underlay.local.contains(&peer.lease.public_ip)
    };
    for peer in view.peers.iter().filter(|peer| !is_here(peer)) {
        match check_range(view, &hops, peer.subnet)
            .and_then(|()| hop(view.conf.backend, underlay, peer))
        {
            Ok(hop) => hops.extend(hop.map(|hop| (peer.subnet, hop))),
            Err(reason) => {
                problems.push(format!("no route to node {} ({}): {reason}", peer.name, peer.subnet))
            }
        }
    }
    hops
}

fn check_range(view: &View, hops: &Hops, subnet: Ipv4Net) -> Result<(), String> {
    const RENUMBER: &str =
        "stop the kubelet that joined later, delete its Node, and start it again";
    // The ranges of `hops` are disjoint, so only the two nearest can overlap.
    let nearest = hops.range(..subnet).next_back().into_iter().chain(hops.range(subnet..).next());
    if nearest.map(|(range, _)| range).chain([&view.subnet]).any(|range| overlaps(range, &subnet)) {
        return Err(format!("another node has that range; {RENUMBER}"));
    }
    match view.conf.network.contains(&subnet) {
        true => Ok(()),
        false => Err(format!(
            "that is outside of {}; widen Network, or let it join anew with an empty --root-dir",
            view.conf.network
        )),
    }
}

/// `None` leaves the peer to the host's router.
fn hop(
    backend: Backend,
    underlay: &Underlay,
    Peer { lease, .. }: &Peer,
) -> Result<Option<NextHop>, String> {
    if lease.backend_type != backend.name() {
        return Err(format!("it has not changed to the back end {}", backend.name()));
    }
    let host = lease.public_ip;
    let direct =
        underlay.on_link.iter().any(|range| range.contains(&host)).then_some(NextHop::Direct(host));
    Ok(match backend {
        Backend::Bgp { .. } => direct,
        Backend::HostGateway | Backend::Vxlan { direct_routing: true, .. } if direct.is_some() => {
            direct
        }
        Backend::HostGateway => return Err(format!("{host} is behind a router; use vxlan or bgp")),
        Backend::Vxlan { .. } => {
            Some(NextHop::Vxlan { host, mac: lease.vtep_mac().ok_or("it has no VtepMAC")? })
        }
        Backend::Udp { .. } => Some(NextHop::Tun(host)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lease::Lease;

    #[test]
    fn each_peer_gets_a_hop_or_a_reason() {
        let net = |text: &str| text.parse::<Ipv4Net>().expect("a range");
        let own = net("192.0.2.1/24");
        let underlay = Underlay {
            index: 2,
            address: own.addr(),
            mtu: 1500,
            on_link: vec![own],
            local: vec![own.addr()],
        };
        let (near, far) = ([192, 0, 2, 2].into(), [203, 0, 113, 2].into());
        let (vxlan, direct) = (r#""vxlan""#, r#""vxlan", "DirectRouting": true"#);
        let mac = [0x0a, 0x58, 10, 1, 2, 0];
        for (backend, host, subnet, hop, problem) in [
            (vxlan, near, "10.1.2.0/24", Some(NextHop::Vxlan { host: near, mac }), None),
            (direct, near, "10.1.2.0/24", Some(NextHop::Direct(near)), None),
            (direct, far, "10.1.2.0/24", Some(NextHop::Vxlan { host: far, mac }), None),
            (r#""udp""#, far, "10.1.2.0/24", Some(NextHop::Tun(far)), None),
            (r#""host-gw""#, far, "10.1.2.0/24", None, Some("behind a router")),
            (vxlan, own.addr(), "10.1.2.0/24", None, None),
            (vxlan, far, "10.1.0.0/24", None, Some("another node has")),
            (vxlan, far, "10.1.9.128/25", None, Some("another node has")),
            (vxlan, far, "10.1.8.0/22", None, Some("another node has")),
            (vxlan, far, "10.2.0.0/24", None, Some("outside of")),
        ] {
            let text = format!(r#"{{"Network": "10.1.0.0/16", "Backend": {{"Type": {backend}}}}}"#);
            let conf = NetConf::parse(&text).expect("valid");
            let peer = |host, subnet| Peer {
                name: "n".into(),
                subnet,
                lease: Lease::new(host, subnet, conf.backend),
            };
            let peers = vec![peer(near, net("10.1.9.0/24")), peer(host, net(subnet))];
            let mut problems = Vec::new();
            let hops =
                plan(&View { conf, subnet: net("10.1.0.0/24"), peers }, &underlay, &mut problems);
            assert_eq!(hops.get(&net(subnet)), hop.as_ref(), "{backend} {host} {subnet}");
            assert!(
                problem.map_or(problems.is_empty(), |part| problems[0].contains(part)),
                "{problems:?}"
            );
        }
    }
}
