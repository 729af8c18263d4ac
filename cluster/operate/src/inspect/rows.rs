//! The lists and counts of a report.

use std::collections::{HashMap, HashSet};
use std::path::Path;

use ::objects::bin_list::{self, Rest};
use diagnosis::fields::{condition, elements, full_name, is_internal, name, namespace, text, uid};
use diagnosis::{Commands, Health, Kind, Reference, State, StoreSummary, excerpt};
use jiff::Timestamp;
use local::data_dir;
use run::up::copy_ports::{NODE_PORT_ADDRESS, PUBLISHED_ONLY};
use run_process::endpoint::Address;
use serde_json::Value;

use super::report::{NodeRow, PodCounts, Report, WorkloadRow};

/// With the fields for the ready and the wanted pods.
const WORKLOADS: [(Kind, &str, &str); 3] = [
    (Kind::Deployment, "/status/readyReplicas", "/spec/replicas"),
    (Kind::StatefulSet, "/status/readyReplicas", "/spec/replicas"),
    (Kind::DaemonSet, "/status/numberReady", "/status/desiredNumberScheduled"),
];

pub fn fill(report: &mut Report, state: &State, commands: &Commands) {
    let found = diagnosis::diagnose(state, commands, Timestamp::now());
    let mut counted = HashSet::new();
    report.nodes = state.all(Kind::Node).map(|object| node(object, &mut counted)).collect();
    if state.is_read(Kind::Pod) {
        count_pods(report, state, &found.pods);
    }
    for (kind, ready, wanted) in WORKLOADS {
        for object in state.all(kind).filter(|object| !is_internal(namespace(object))) {
            let count = |field| object.pointer(field).and_then(Value::as_u64).unwrap_or_default();
            report.workloads.push(WorkloadRow {
                object: Reference::to(kind, object),
                ready: count(ready),
                wanted: count(wanted),
            });
        }
    }
    report.further_gateway_classes = diagnosis::further_gateway_classes(state);
    report.store = StoreSummary::from_servers(&state.infrastructure.servers);
    report.problems = found.problems;
    report.unchecked = found.unchecked;
}

/// `counted` are the released volumes of earlier rows. The nodes of one machine share a bin.
fn node(node: &Value, counted: &mut HashSet<String>) -> NodeRow {
    let mut bin = bin_list::part(node);
    // Whoever lists one of these volumes too has the same older ones.
    let is_shared = bin.keys().any(|volume| counted.contains(volume));
    let rest = if is_shared { Rest::default() } else { bin_list::rest(&bin) };
    bin.retain(|volume, _| counted.insert(volume.clone()));
    NodeRow {
        name: excerpt(name(node)),
        ready: condition(node, "Ready")["status"] == "True",
        schedulable: node["spec"]["unschedulable"] != true,
        simulated: diagnosis::is_simulated(node),
        address: excerpt(diagnosis::internal_address(node)),
        pods: 0,
        user_pods: 0,
        released_volumes: bin.len().saturating_add(rest.volumes),
        released_bytes: bin.values().map(|kept| kept.bytes).fold(rest.bytes, u64::saturating_add),
    }
}

fn count_pods(report: &mut Report, state: &State, healths: &HashMap<String, Health>) {
    let all = report.pods.insert(PodCounts::default());
    let of_user = report.user_pods.insert(PodCounts::default());
    let mut nodes: HashMap<String, &mut NodeRow> =
        report.nodes.iter_mut().map(|row| (row.name.clone(), row)).collect();
    for pod in state.all(Kind::Pod) {
        let health = healths.get(uid(pod)).copied().unwrap_or(Health::Starting);
        let user_pods = usize::from(!is_internal(namespace(pod)));
        *counter(all, health) += 1;
        *counter(of_user, health) += user_pods;
        if let Some(row) =
            nodes.get_mut(text(pod, "/spec/nodeName")).filter(|_| health != Health::Finished)
        {
            row.pods += 1;
            row.user_pods += user_pods;
        }
    }
}

fn counter(counts: &mut PodCounts, health: Health) -> &mut usize {
    match health {
        Health::Ready => &mut counts.ready,
        Health::Starting => &mut counts.starting,
        Health::Finished => &mut counts.finished,
        Health::Broken => &mut counts.broken,
    }
}

/// Completes the addresses that this machine reaches.
pub fn add_addresses(report: &mut Report, state: &State, path: &Path) {
    let owner = diagnosis::owner_of_ports(state);
    if owner.is_traefik() {
        report.addresses.retain(|address| address.name != "Ingress");
    }
    if owner != http_ports::Owner::BuiltIn {
        report.addresses.push(Address::new("HTTP ports", excerpt(&owner.to_string())));
    }
    let Some(host) = node_port_host(report, path) else { return };
    for service in state.all(Kind::Service) {
        for port in elements(&service["spec"]["ports"]) {
            let Some(number) = port["nodePort"].as_u64() else { continue };
            let protocol = text(port, "/protocol");
            let place = if host == PUBLISHED_ONLY {
                format!("{number}, {host}")
            } else {
                format!("{host}:{number}")
            };
            let address = format!("{place} ({protocol}, Service {})", full_name(service));
            report.addresses.push(Address::new("node port", excerpt(&address)));
        }
    }
}

fn node_port_host(report: &Report, path: &Path) -> Option<String> {
    let named = |name: &str| report.addresses.iter().find(|one| one.name == name);
    // Without a route, the machine does not reach the node ports of isolated nodes.
    if data_dir::is_isolated(path) && named(Address::NODE_NETWORK).is_none() {
        return None;
    }
    // Without root, the host does not reach the addresses of its further nodes.
    let own = data_dir::node_name(path);
    let real = report.nodes.iter().filter(|node| node.ready && !node.simulated);
    let node = real.min_by_key(|node| Some(&node.name) != own.as_ref())?;
    // At the address of a copy's node, its original answers.
    if let Some(bridge) = named(NODE_PORT_ADDRESS) {
        return Some(bridge.address.clone());
    }
    let record = settings::Record::last_written(path).filter(|_| !data_dir::is_isolated(path));
    let only = record.and_then(|record| record.only_address()).filter(std::net::IpAddr::is_ipv4);
    Some(only.map_or_else(|| node.address.clone(), |address| address.to_string()))
}
