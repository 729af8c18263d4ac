//! Nodes that are down, under pressure, or wrong about the time.

use std::time::Duration;

use local::quote;
use serde_json::Value;

use super::findings::{Findings, node, span};
use crate::fields::{condition, elements, name, since, text};
use crate::{Kind, Problem, Rank, roughly};

/// Time that a new node, or one of a restarted cluster, has to become ready.
const JOIN_GRACE: Duration = Duration::from_secs(20);
/// More than a slow request can account for.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(60);

pub fn is_simulated(node: &Value) -> bool {
    text(node, "/status/nodeInfo/containerRuntimeVersion").starts_with("hollow:")
}

/// Empty if the node has none.
pub fn internal_address(node: &Value) -> &str {
    let mut addresses = elements(&node["status"]["addresses"]).iter();
    addresses.find(|one| one["type"] == "InternalIP").map_or("", |one| text(one, "/address"))
}

pub(super) fn is_ready(node: &Value) -> bool {
    condition(node, "Ready")["status"] == "True"
}

pub(super) fn readiness(findings: &mut Findings) {
    let state = findings.state;
    let has_just_started =
        findings.facts.answered().any(|it| span(it.started, it.time) < JOIN_GRACE);
    for object in state.all(Kind::Node).filter(|object| !is_ready(object)) {
        let ready = condition(object, "Ready");
        let age = since(object, "/metadata/creationTimestamp", findings.now);
        let advice = if ready["status"] == "Unknown" {
            " Its host or its kubelet is down, or does not reach the API."
        } else if has_just_started || age.is_some_and(|age| age < JOIN_GRACE) {
            continue;
        } else {
            ""
        };
        let cause = ready["message"].as_str().unwrap_or("it has no status");
        let command = findings.commands.on("describe", &node(name(object)));
        findings.explain(
            name(object),
            "NotReady",
            &format!("it is not ready: {cause}{advice}"),
            &command,
        );
    }
}

pub(super) fn pressure_and_clocks(findings: &mut Findings) {
    let state = findings.state;
    for object in state.all(Kind::Node).filter(|object| is_ready(object)) {
        pressure(findings, object);
    }
    clocks(findings);
}

fn pressure(findings: &mut Findings, object: &Value) {
    let subject = node(name(object));
    for kind in ["MemoryPressure", "DiskPressure", "PIDPressure", "NetworkUnavailable"] {
        let found = condition(object, kind);
        if found["status"] != "True" {
            continue;
        }
        let command = match kind {
            "MemoryPressure" => {
                format!("{} top pods -A --sort-by memory", findings.commands.kubectl)
            }
            "DiskPressure" => format!("coracle image prune  # on {}", quote(name(object))),
            _ => findings.commands.on("describe", &subject),
        };
        let message = format!("it takes no new pods: {}", text(found, "/message"));
        findings.problems.push(Problem::about(subject.clone(), kind, &message, &command));
    }
}

fn clocks(findings: &mut Findings) {
    let facts = findings.facts;
    let Some(asked) = facts.servers.first() else { return };
    let servers =
        facts.answered().map(|server| (&server.name, server.time.saturating_sub(asked.time)));
    let nodes = facts
        .probes
        .nodes
        .iter()
        .filter_map(|probe| Some((&probe.name, probe.clock_ahead_seconds?)));
    for (name, ahead) in servers.chain(nodes) {
        let skew = span(0, ahead.saturating_abs());
        if skew > MAX_CLOCK_SKEW {
            let side = if ahead > 0 { "ahead of" } else { "behind" };
            let message = format!(
                "its clock is {} {side} that of {}, so new certificates and tokens may be refused",
                roughly(skew),
                asked.name
            );
            let command = "sudo timedatectl set-ntp true  # on both hosts";
            findings.add_once(
                Problem::about(node(name), "ClockSkew", &message, command).ranked(Rank::Warning),
            );
        }
    }
}
