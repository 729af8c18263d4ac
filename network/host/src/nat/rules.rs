//! The rules of one family's table.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use ipnet::IpNet;

use crate::nftables::ChainType::{Filter, Nat};
use crate::nftables::Op::{Is, IsNot};
use crate::nftables::Side::{From, To};
use crate::nftables::{Flow, Hook, Rule, Table, Term, Verdict};
use crate::{HostPort, Names, Protocol};

pub const DNS_PORT: u16 = 53;
/// The port of a node's DNS server, which leaves [`DNS_PORT`] to the host's programs.
pub const MOVED_DNS_PORT: u16 = 10053;

const RAW: i32 = -300;
const MANGLE: i32 = -150;
/// After the Services of all modes, of which iptables is the last: a host port must not take their traffic.
const DNAT: i32 = -90;
const SNAT: i32 = 100;
const LOOPBACK: IpNet = IpNet::new_assert(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 0)), 8);
const MULTICAST: IpNet = IpNet::new_assert(IpAddr::V4(Ipv4Addr::new(224, 0, 0, 0)), 4);
const MULTICAST6: IpNet =
    IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(0xff00, 0, 0, 0, 0, 0, 0, 0)), 8);

/// A host port with the address of its pod.
pub type Forward = (IpAddr, HostPort);

/// Replaces the table's content.
pub fn stage(table: &mut Table, names: &Names, cluster: IpNet, forwards: &[Forward]) {
    table.reset();
    let is_ipv4 = cluster.addr().is_ipv4();
    if is_ipv4 {
        table.add_base_chain("martians", (Filter, Hook::Prerouting, RAW), &martians(names));
    }
    // The kernel's fib module is needed by host ports alone.
    if !forwards.is_empty() {
        table.add_chain("host_ports", &Vec::from_iter(forwards.iter().map(translation)));
        // Ports of the cluster's own addresses come before the same ports that another cluster has at all addresses.
        let is_own = |address: Ipv4Addr| cluster.contains(&IpAddr::V4(address));
        let are_all_own = forwards.iter().all(|(_, port)| port.host_ip.is_some_and(is_own));
        let priority = DNAT - i32::from(are_all_own);
        // IPv6 routes nothing from loopback. A refusal sends clients of localhost on to 127.0.0.1.
        let localhost = Term::Address(To, IsNot, IpAddr::from(Ipv6Addr::LOCALHOST).into());
        let mut rule = Vec::from_iter((!is_ipv4).then_some(localhost));
        rule.extend([Term::Local(To), Term::Then(Verdict::Jump("host_ports".to_owned()))]);
        table.add_base_chain("output", (Nat, Hook::Output, priority), std::slice::from_ref(&rule));
        // Translation comes before the kernel's own check, and would open a port of 127.0.0.1 to neighbours.
        if is_ipv4 {
            rule.insert(0, Term::Address(To, IsNot, LOOPBACK));
        }
        let arriving = admitted(rule, cluster, crate::reach::address());
        table.add_base_chain("prerouting", (Nat, Hook::Prerouting, priority), &arriving);
    }
    let leaving = [Term::Address(From, Is, cluster), Term::Address(To, IsNot, cluster)];
    // A pod has the MTU that the host had at its start. A VPN may have come since, or serve some routes only.
    let clamp = [&leaving[..], &[Term::ClampSegments]].concat();
    table.add_base_chain("segments", (Filter, Hook::Forward, MANGLE), &[clamp]);
    let unicast = Term::Address(To, IsNot, if is_ipv4 { MULTICAST } else { MULTICAST6 });
    let mut rules = Vec::from_iter(forwards.iter().flat_map(|one| hairpins(one, cluster)));
    rules.push([&leaving[..], &[unicast, Term::Masquerade]].concat());
    table.add_base_chain("postrouting", (Nat, Hook::Postrouting, SNAT), &rules);
}

/// Narrows a rule for host ports to the pods, and to the clients of the node's `only` address.
fn admitted(rule: Rule, cluster: IpNet, only: Option<IpAddr>) -> Vec<Rule> {
    let Some(only) = only else { return vec![rule] };
    let mut conditions = vec![Term::Address(From, Is, cluster), Term::Address(To, Is, cluster)];
    if !only.is_loopback() && only.is_ipv4() == cluster.addr().is_ipv4() {
        conditions.push(Term::Address(To, Is, only.into()));
    }
    conditions.into_iter().map(|condition| [vec![condition], rule.clone()].concat()).collect()
}

/// Leads port 53 of the bridge to the node's DNS server. Further nodes have that address in their `resolv.conf`,
/// which cannot name a port.
pub fn stage_dns(table: &mut Table, bridge: Ipv4Addr) {
    let rules = [Protocol::Udp, Protocol::Tcp].map(|protocol| {
        let port = HostPort {
            protocol,
            host_ip: Some(bridge),
            host_port: DNS_PORT,
            container_port: MOVED_DNS_PORT,
        };
        translation(&(bridge.into(), port))
    });
    // After host ports, which a pod may have at this address.
    table.add_base_chain("dns_output", (Nat, Hook::Output, DNAT + 1), &rules);
    table.add_base_chain("dns_prerouting", (Nat, Hook::Prerouting, DNAT + 1), &rules);
}

/// Does what the kernel does by itself until `route_localnet` is set: without these rules, pods could reach
/// services that listen on the node's 127.0.0.1 only.
fn martians(names: &Names) -> Vec<Rule> {
    let drops = names.pod_interfaces().map(|link| {
        [From, To].map(|side| {
            let link = Term::Interface(From, Is, link.clone());
            vec![link, Term::Address(side, Is, LOOPBACK), Term::Then(Verdict::Drop)]
        })
    });
    drops.concat()
}

/// Sends packets for the node's port to the pod.
fn translation((pod, port): &Forward) -> Rule {
    let address = port.host_ip.map(|own| Term::Address(To, Is, IpAddr::V4(own).into()));
    let terms = [
        Term::Protocol(port.protocol),
        Term::Ports(port.host_port..=port.host_port),
        Term::Dnat(SocketAddr::new(*pod, port.container_port)),
    ];
    address.into_iter().chain(terms).collect()
}

/// Makes the pod answer by way of the node, where the connection came from the node's loopback or from a
/// pod beside it: only the node can put its own address back.
fn hairpins((pod, port): &Forward, cluster: IpNet) -> impl Iterator<Item = Rule> {
    pod.is_ipv4().then_some(LOOPBACK).into_iter().chain([cluster]).map(|clients| {
        vec![
            Term::Address(From, Is, clients),
            Term::Address(To, Is, (*pod).into()),
            Term::Protocol(port.protocol),
            Term::Ports(port.container_port..=port.container_port),
            Term::Flow(Flow::Translated),
            Term::OriginalPort(port.host_port),
            Term::Masquerade,
        ]
    })
}

#[cfg(test)]
mod tests {
    use nix::sched::CloneFlags;

    use super::*;
    use crate::nftables::Family;

    fn listed(cluster: &str, forwards: &[Forward]) -> String {
        ::tests::unshare(CloneFlags::CLONE_NEWNET);
        ::tests::require_tool("nft");
        let cluster: IpNet = cluster.parse().unwrap();
        let mut table = Table::open(Family::of(cluster.addr()), "test").unwrap();
        stage(&mut table, &Names::of("abcd"), cluster, forwards);
        table.commit().unwrap();
        crate::program::run("nft", &["list", "ruleset"]).unwrap()
    }

    #[test]
    #[ignore = "needs root"]
    fn rules_name_the_pods_and_spare_the_cluster() {
        let rules = listed("fd00::/56", &[]);
        for action in
            ["ip6 daddr != ff00::/8 masquerade", "tcp flags syn tcp option maxseg size set rt mtu"]
        {
            let rule = format!("\tip6 saddr fd00::/56 ip6 daddr != fd00::/56 {action}\n");
            assert!(rules.contains(&rule), "{rules}");
        }
        assert!(!rules.contains("fib") && !rules.contains("dnat"));
    }

    #[test]
    #[ignore = "needs root"]
    fn host_ports_are_forwarded_for_others_and_for_the_node_itself() {
        let ports = [("", "TCP"), ("192.0.2.1", "SCTP")].map(|(ip, protocol)| {
            ([10, 244, 0, 5].into(), HostPort::parse(ip, 8080, 80, protocol).unwrap())
        });
        let rules = listed("10.244.0.0/16", &ports);
        for (text, count) in [
            ("\ttcp dport 8080 dnat to 10.244.0.5:80\n", 1),
            ("\tip daddr 192.0.2.1 sctp dport 8080 dnat to 10.244.0.5:80\n", 1),
            ("\tfib daddr type local jump host_ports\n", 1),
            ("\tip daddr != 127.0.0.0/8 fib daddr type local jump host_ports\n", 1),
            ("\tiifname \"cora-abcd\" ip daddr 127.0.0.0/8 drop\n", 1),
            ("\tiifname \"cvabcd-*\" ip saddr 127.0.0.0/8 drop\n", 1),
            (
                " ip daddr 10.244.0.5 tcp dport 80 ct status dnat ct original proto-dst 8080 masquerade\n",
                2,
            ),
        ] {
            assert_eq!(rules.matches(text).count(), count, "{text:?} in {rules}");
        }
    }
}
