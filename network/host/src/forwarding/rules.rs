//! The rules of one family's table.
//!
//! A packet has to pass the table of every cluster on the host. So each table closes its own cluster, and
//! passes the traffic of all others by the names of their interfaces.

use std::net::{IpAddr, Ipv6Addr};

use ipnet::IpNet;

use crate::Names;
use crate::link::LOOPBACK;
use crate::nftables::ChainType::Filter;
use crate::nftables::Op::Is;
use crate::nftables::Side::{self, From, To};
use crate::nftables::Verdict::{Accept, Drop};
use crate::nftables::{Family, Flow, Hook, Rule, Table, Term, Verdict};

/// After connection tracking, and before Services are translated.
const BEFORE_DNAT: i32 = -150;
/// The interfaces of the pods of all clusters.
pub const PODS: [&str; 2] = ["cora-*", "cv*"];
pub const TUNNELS: &str = "flannel*";
const LIBVIRT: &str = "virbr*";
/// The bridges of programs that route for containers and virtual machines of their own.
pub const GUESTS: [&str; 8] =
    ["docker*", LIBVIRT, "podman*", "cni*", "lxcbr*", "lxdbr*", "incusbr*", "mpqemubr*"];
/// Docker's further networks. Other bridges have such names too, so these are no sign of a guest.
const DOCKER_NETWORKS: &str = "br-*";
/// Link-local and multicast addresses, which have a route to every link.
const ON_LINK: IpNet = IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(0xfe00, 0, 0, 0, 0, 0, 0, 0)), 7);

/// Replaces the table's content. `closed` has the ranges of the node's pods, and is `None` if neighbours
/// have to reach them.
pub fn stage(table: &mut Table, family: Family, names: &Names, closed: Option<&[IpNet]>) {
    table.reset();
    let inside = PODS.into_iter().chain([TUNNELS, DOCKER_NETWORKS, LOOPBACK]).chain(GUESTS);
    let mut forward = vec![rule(Term::Flow(Flow::Known), Accept)];
    forward.extend(inside.map(|name| on(From, name, Accept)));
    let mut arriving = forward.clone();
    forward.push(rule(Term::Flow(Flow::Translated), Accept));
    if let Some(ranges) = closed {
        // Before translation, the bridge's own address and the cluster IPs that are routed to it still show.
        let own = ranges.iter().filter(|range| Family::of(range.addr()) == family);
        arriving.extend(own.map(|range| rule(Term::Address(To, Is, *range), Drop)));
        arriving
            .extend((family == Family::Ip6).then(|| rule(Term::Address(To, Is, ON_LINK), Accept)));
        arriving.push(rule(Term::Route(Is, names.bridge()), Drop));
        table.add_base_chain("prerouting", (Filter, Hook::Prerouting, BEFORE_DNAT), &arriving);
        forward.extend(names.pod_interfaces().map(|name| on(To, &name, Drop)));
    }
    // libvirt guards its networks itself, and some of them are routed.
    forward.extend(PODS.into_iter().chain([LIBVIRT]).map(|name| on(To, name, Accept)));
    // With br_netfilter, frames that only cross a bridge of the host come by here too.
    forward.push(rule(Term::BetweenBridges, Accept));
    forward.push(vec![Term::Then(Drop)]);
    table.add_base_chain("forward", (Filter, Hook::Forward, 0), &forward);
}

fn on(side: Side, interface: &str, verdict: Verdict) -> Rule {
    rule(Term::Interface(side, Is, interface.to_owned()), verdict)
}

fn rule(condition: Term, verdict: Verdict) -> Rule {
    vec![condition, Term::Then(verdict)]
}
