//! The network between nodes: their addresses, their pod ranges, and whether packets pass.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use local::health::{NodeProbe, Server};
use local::quote;
use serde_json::Value;

use super::findings::{Findings, listed, node, span};
use super::nodes::{internal_address, is_ready, is_simulated};
use crate::fields::{condition, name, since, text};
use crate::{Kind, Problem};

/// The built-in network between hosts writes this condition on each of its nodes.
const ROUTES: &str = "PodNetworkProblem";
const PUBLIC_IP: &str = "flannel.alpha.coreos.com/public-ip";
const BACKEND: &str = "flannel.alpha.coreos.com/backend-type";
/// Time in which routes, tunnels and the kubelet's certificate follow a change.
const GRACE: Duration = Duration::from_secs(15);

pub(super) fn check(findings: &mut Findings) {
    let state = findings.state;
    let nodes: Vec<&Value> =
        state.all(Kind::Node).filter(|node| is_ready(node) && !is_simulated(node)).collect();
    let before = findings.problems.len();
    shared_addresses(findings, &nodes);
    overlapping_ranges(findings, &nodes);
    // Each fault shows again in the checks below it, and on other nodes than the one that has it.
    if findings.problems.len() == before {
        missing_routes(findings, &nodes);
    }
    if findings.problems.len() == before {
        probes(findings);
    }
}

/// Nodes of one host share its address by right, and differ in their kubelets' ports.
fn shared_addresses(findings: &mut Findings, nodes: &[&Value]) {
    let mut by_socket: BTreeMap<(IpAddr, u64), Vec<&str>> = BTreeMap::new();
    for object in nodes {
        let public = object["metadata"]["annotations"][PUBLIC_IP].as_str().unwrap_or_default();
        let address = public.parse::<IpAddr>().or_else(|_| internal_address(object).parse());
        let port = object["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"].as_u64();
        let has_runtime = text(object, "/status/nodeInfo/containerRuntimeVersion").contains("://");
        if let (Ok(address), Some(port @ 1..), true) = (address, port, has_runtime) {
            by_socket.entry((address, port)).or_default().push(name(object));
        }
    }
    for ((address, _), names) in by_socket {
        let Some((first, others @ [_, ..])) = names.split_first() else { continue };
        let message = format!(
            "it shares the address {address} with {}, so their pods do not reach each other; restart each of them with \
             --node-ip and its own address on the network that connects them",
            listed(others)
        );
        let command = "ip -brief address  # on each of these hosts, to choose its --node-ip";
        findings.explain(first, "DuplicateAddress", &message, command);
    }
}

fn overlapping_ranges(findings: &mut Findings, nodes: &[&Value]) {
    let routed = nodes.iter().filter(|object| !condition(object, ROUTES).is_null());
    let mut ranges: Vec<(IpNet, &Value)> = routed
        .filter_map(|object| Some((text(object, "/spec/podCIDR").parse().ok()?, *object)))
        .collect();
    ranges.sort_unstable_by_key(|(range, object)| (*range, name(object)));
    for ((wide, one), (narrow, other)) in ranges.iter().zip(ranges.iter().skip(1)) {
        if !wide.contains(narrow) {
            continue;
        }
        let joined = "/metadata/creationTimestamp";
        let (older, newer) =
            if text(one, joined) <= text(other, joined) { (one, other) } else { (other, one) };
        let message = format!(
            "its pods and those of {} both have the range {narrow}; stop it, delete its Node, and start it again",
            name(older)
        );
        let command = findings.commands.on("delete", &node(name(newer))) + "  # once it is stopped";
        findings.explain(name(newer), "OverlappingRanges", &message, &command);
    }
}

/// Nodes with the same complaint share a line.
fn missing_routes(findings: &mut Findings, nodes: &[&Value]) {
    let mut by_message: BTreeMap<&str, Problem> = BTreeMap::new();
    for object in nodes {
        let routes = condition(object, ROUTES);
        if routes["status"] != "True" || !has_settled(findings, routes) {
            continue;
        }
        let message = text(routes, "/message");
        let command = findings.commands.on("describe", &node(name(object)));
        let problem = Problem::about(node(name(object)), ROUTES, message, &command);
        by_message.entry(message).and_modify(|first| first.similar += 1).or_insert(problem);
    }
    findings.problems.extend(by_message.into_values());
}

fn has_settled(findings: &Findings, condition: &Value) -> bool {
    since(condition, "/lastTransitionTime", findings.now).is_none_or(|time| time > GRACE)
}

fn probes(findings: &mut Findings) {
    let state = findings.state;
    let facts = findings.facts;
    let from = &facts.probes.from;
    let is_fresh = |server: &Server| span(server.started, server.time) <= GRACE;
    if facts.answered().any(is_fresh) {
        return;
    }
    let mut cut_off = Vec::new();
    let mut reached = Vec::new();
    for probe in &facts.probes.nodes {
        let Some(object) = state.get(Kind::Node, "", &probe.name) else { continue };
        let is_settled =
            ["Ready", ROUTES].iter().all(|kind| has_settled(findings, condition(object, kind)));
        if !is_settled || findings.explained.contains(&probe.name) {
            continue;
        }
        if let Some(fault) = &probe.kubelet_fault {
            let message = format!(
                "{from} does not reach its kubelet, so logs and exec fail: it has just gone down, a firewall blocks \
                 its port, or {} is the wrong address and it needs --node-ip ({fault})",
                internal_address(object)
            );
            let command = format!("coracle doctor  # on {}", quote(&probe.name));
            findings.explain(&probe.name, "KubeletUnreachable", &message, &command);
        } else if probe.reaches_pods == Some(false) {
            cut_off.push(name(object));
        } else {
            reached.push(probe);
        }
    }
    if let Some(&first) = cut_off.first() {
        // If all of several nodes are cut off, the fault is most likely at the server's end.
        let is_own_end = cut_off.len() > 1 && cut_off.len() == facts.probes.nodes.len();
        no_packets(findings, if is_own_end { from.as_str() } else { first }, from, &cut_off);
    }
    broken_pairs(findings, &reached);
}

/// Judges the ways between the nodes that the server reaches. The node with the most broken ones stands for all.
fn broken_pairs(findings: &mut Findings, reached: &[&NodeProbe]) {
    let mut broken: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for probe in reached {
        for other in reached.iter().filter(|other| probe.unreached.contains(&other.name)) {
            broken.entry(&probe.name).or_default().insert(&other.name);
            broken.entry(&other.name).or_default().insert(&probe.name);
        }
    }
    let Some((worst, others)) = broken.iter().rev().max_by_key(|(_, others)| others.len()) else {
        return;
    };
    no_packets(findings, worst, worst, &Vec::from_iter(others.iter().copied()));
    if let Some(problem) = findings.problems.last_mut() {
        problem.similar = broken.len().saturating_sub(others.len() + 1);
    }
}

fn no_packets(findings: &mut Findings, subject: &str, from: &str, names: &[&str]) {
    let object = findings.state.get(Kind::Node, "", subject);
    let traffic = match object.and_then(|it| it["metadata"]["annotations"][BACKEND].as_str()) {
        Some("vxlan") => "VXLAN (UDP 8472 by default)",
        Some("wireguard") => "WireGuard (UDP 51820 by default)",
        Some("udp") => "the tunnel (UDP 8285 by default)",
        Some("bgp" | "calico") => "BGP (TCP 179) and the pods' addresses",
        _ => "the pods' addresses",
    };
    let message = format!(
        "no packets pass between the pods of {from} and those of {}; allow {traffic} in the firewalls between these \
         hosts, or set --node-ip if they do not reach each other at their nodes' addresses",
        listed(names)
    );
    let command = format!("{} get nodes -o wide", findings.commands.kubectl);
    findings.explain(subject, "PodsUnreachable", &message, &command);
}
