//! The Pod of a DaemonSet, and the nodes that it belongs on.

use client::light::{Node, Pod, PodSpec};
use client::placement::{NodeAffinity, tolerated};
use serde_json::{Value, json};

use super::object::{DaemonSet, GENERATION_LABEL};
use crate::kit::from_template;
use crate::kit::json::list;
use crate::objects::{Light, PodExt};
use crate::revision::REVISION_LABEL;

/// Taints under `node.kubernetes.io/` that every daemon tolerates.
const TOLERATED: [(&str, &str); 6] = [
    ("not-ready", "NoExecute"),
    ("unreachable", "NoExecute"),
    ("disk-pressure", "NoSchedule"),
    ("memory-pressure", "NoSchedule"),
    ("pid-pressure", "NoSchedule"),
    ("unschedulable", "NoSchedule"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fit {
    Wanted,
    /// A Pod may stay, but none is created.
    Tolerated,
    Unwanted,
}

pub struct Placement {
    pod: Value,
    spec: PodSpec,
    affinity: NodeAffinity,
}

impl Placement {
    pub fn of(set: &DaemonSet, hash: &str) -> Self {
        let mut pod = from_template(set, set.spec.template.value());
        pod["metadata"]["labels"][REVISION_LABEL] = hash.into();
        if let Some(generation) = set.template_generation() {
            pod["metadata"]["labels"][GENERATION_LABEL] = generation.into();
        }
        let network =
            (pod["spec"]["hostNetwork"] == true).then_some(("network-unavailable", "NoSchedule"));
        let tolerations = list(&mut pod["spec"]["tolerations"]);
        for (name, effect) in TOLERATED.into_iter().chain(network) {
            let key = format!("node.kubernetes.io/{name}");
            tolerations.retain(|own| own["key"] != key || own["effect"] != effect);
            tolerations.push(json!({"key": key, "operator": "Exists", "effect": effect}));
        }
        // Through text, for which the caches have a deserializer already.
        let spec: PodSpec = serde_json::from_str(&pod["spec"].to_string()).unwrap_or_default();
        Self { pod, affinity: NodeAffinity::of(&spec), spec }
    }

    pub fn fit(&self, node: &Node) -> Fit {
        let repels = |effect: &str| {
            node.spec
                .taints
                .iter()
                .any(|taint| taint.effect == effect && !tolerated(taint, &self.spec.tolerations))
        };
        let names_another = self
            .spec
            .node_name
            .as_deref()
            .is_some_and(|name| !name.is_empty() && name != node.name());
        if names_another || !self.affinity.allows(node) || repels("NoExecute") {
            Fit::Unwanted
        } else if repels("NoSchedule") {
            Fit::Tolerated
        } else {
            Fit::Wanted
        }
    }

    pub fn pod_for(&self, node: &str) -> Value {
        let mut pod = self.pod.clone();
        let field = json!({"key": "metadata.name", "operator": "In", "values": [node]});
        pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
            json!({"nodeSelectorTerms": [{"matchFields": [field]}]});
        pod
    }
}

/// The node that a Pod is on or meant for.
pub fn target(pod: &Pod) -> Option<String> {
    if let Some(node) = pod.node() {
        return Some(node.to_owned());
    }
    NodeAffinity::of(&pod.spec).named_nodes()?.pop_first().map(str::to_owned)
}
