//! Tables of the next step.

use std::sync::Arc;

use client::light::Taint;
use serde_json::{Value, json};

use super::placement::{Fit, Placement};
use super::plan::State;
use crate::fixtures::{at, node, object, on_node, versioned_pod};
use crate::objects::{Light, PodExt};

/// The Pods of nodes a, b and c are letters of [`versioned_pod`].
fn steps(limits: Value, pods: [&str; 3]) -> String {
    let set = object("agent", json!({"updateStrategy": {"rollingUpdate": limits}}));
    let nodes = ["a", "b", "c"].map(|name| Arc::new(node(name, "True")));
    let pods = nodes.iter().zip(pods).flat_map(|(node, states)| {
        states.chars().map(|state| Arc::new(on_node(versioned_pod(state), node.name())))
    });
    let plan =
        State::new(&set, "new", &Placement::of(&set, "new"), &nodes, pods.collect(), at(0)).plan();
    let deleted = plan
        .delete
        .iter()
        .chain(&plan.ended)
        .map(|pod| format!("-{}{}", pod.node().unwrap(), pod.name()));
    plan.create.iter().map(|node| format!("+{node}")).chain(deleted).collect()
}

#[test]
fn updates_with_and_without_surge() {
    for (pods, replacing, surging) in [
        (["", "NN", "f"], "+a-bN-cf", "+a-bN-cf"),
        (["O", "O", "O"], "-aO", "+a"),
        (["O", "O", "o"], "-co", "+a+c"),
        (["t", "O", "O"], "", "+b"),
        (["On", "O", "O"], "-an", ""),
        (["ON", "O", "O"], "-aN", "-aO"),
        (["N", "O", "O"], "-bO", "+b"),
    ] {
        assert_eq!(steps(json!({"maxUnavailable": 1}), pods), replacing, "{pods:?}");
        assert_eq!(steps(json!({"maxSurge": "10%"}), pods), surging, "{pods:?}");
    }
}

#[test]
fn taints_keep_out_or_evict() {
    let placement = Placement::of(&object("agent", json!({})), "new");
    for (key, effect, fit) in [
        ("node.kubernetes.io/unschedulable", "NoSchedule", Fit::Wanted),
        ("dedicated", "NoSchedule", Fit::Tolerated),
        ("dedicated", "NoExecute", Fit::Unwanted),
    ] {
        let mut node = node("a", "True");
        node.spec.taints.push(Taint { key: key.into(), effect: effect.into(), ..Taint::default() });
        assert_eq!(placement.fit(&node), fit);
    }
}
