//! The description of one hollow node of a test cluster, from a request or from its Node object. Pure.

use std::net::Ipv4Addr;

use kubelet_lite::node::machine::Capacity;
use objects::fields::{items, text};
use objects::quantity::Quantity;
use run_process::control::Refusal;
use serde_json::{Value, json};
use settings::cluster::node_marks::NodeMarks;

use crate::nodes::{NewNode, NodeState};

/// The nodes' ranges lie in 10.128.0.0/10, to which nothing is routed.
const FIRST_RANGE: Ipv4Addr = Ipv4Addr::new(10, 128, 0, 0);
const RANGES: u32 = 1 << 14;
pub const RANGE_PREFIX: u8 = 24;
/// The same on every machine, and more than charts request. The pods fit into the node's range.
const CAPACITY: Capacity = Capacity {
    milli_cpu: 64_000,
    memory_bytes: 256 << 30,
    ephemeral_storage_bytes: 1 << 40,
    pods: 250,
    pids: 0,
    huge_pages: std::collections::BTreeMap::new(),
};

#[derive(Debug, PartialEq, Eq)]
pub struct HollowNode {
    pub name: String,
    /// First address of its pods' range.
    pub range: Ipv4Addr,
    pub capacity: Capacity,
}

impl HollowNode {
    /// The nodes that can be added beside the Node objects `taken`, in the order of their default names.
    pub fn free(taken: &[Value]) -> impl Iterator<Item = Self> + use<> {
        let used = |field: &str| -> std::collections::HashSet<String> {
            taken.iter().map(|node| text(node, field).to_owned()).collect()
        };
        let (used_names, used_ranges) = (used("metadata.name"), used("spec.podCIDR"));
        let names = (1_u32..).map(|number| format!("node-{number}"));
        let ranges = (0..RANGES).map(|index| FIRST_RANGE.to_bits() + (index << 8));
        let ranges = ranges.map(Ipv4Addr::from_bits);
        names
            .filter(move |name| !used_names.contains(name))
            .zip(ranges.filter(move |range| !used_ranges.contains(&cidr(*range))))
            .map(|(name, range)| Self { name, range, capacity: CAPACITY })
    }

    pub fn with_request(mut self, request: &NewNode) -> Result<Self, Refusal> {
        let refusal = |flag: &str, text: &str| {
            Refusal::bad_request(format!("{flag}: {text:?} is not a quantity such as 2 or 4Gi"))
        };
        if let Some(text) = &request.cpu {
            let read = amount(text, Quantity::milli_value);
            self.capacity.milli_cpu = read.ok_or_else(|| refusal("--cpu", text))?;
        }
        if let Some(text) = &request.memory {
            let read = amount(text, Quantity::value);
            self.capacity.memory_bytes = read.ok_or_else(|| refusal("--memory", text))?;
        }
        Ok(Self { name: request.name.clone().unwrap_or(self.name), ..self })
    }

    /// The node that has written this object. `None` for any other, such as one that a test has made up.
    pub fn of_object(node: &Value) -> Option<(Self, NodeState)> {
        if !text(node, "status.nodeInfo.containerRuntimeVersion").starts_with("hollow:") {
            return None;
        }
        let range = text(node, "spec.podCIDR").split_once('/')?.0.parse().ok()?;
        Self::with_range(node, range)
    }

    /// A node for each Node of a backup. Those whose range is smaller, or missing, get a free one.
    pub fn adopt(nodes: &[Value]) -> Vec<(Self, NodeState)> {
        let mut free = Self::free(nodes);
        let adopt = |node| {
            let own = text(node, "spec.podCIDR").split_once('/');
            let own =
                own.filter(|(_, bits)| bits.parse().is_ok_and(|bits: u8| bits <= RANGE_PREFIX));
            let own = own.and_then(|(range, _)| range.parse().ok());
            Self::with_range(node, own.or_else(|| Some(free.next()?.range))?)
        };
        nodes.iter().filter_map(adopt).collect()
    }

    /// `None` for a Node without a capacity, which no kubelet has written.
    fn with_range(node: &Value, range: Ipv4Addr) -> Option<(Self, NodeState)> {
        let capacity = Capacity {
            milli_cpu: amount(text(node, "status.capacity.cpu"), Quantity::milli_value)?,
            memory_bytes: amount(text(node, "status.capacity.memory"), Quantity::value)?,
            pods: amount(text(node, "status.capacity.pods"), Quantity::value)
                .and_then(|pods| pods.try_into().ok())
                .unwrap_or(CAPACITY.pods),
            ..CAPACITY
        };
        let is_unreachable = items(node, "status.conditions")
            .iter()
            .any(|one| text(one, "type") == "Ready" && text(one, "status") == "Unknown");
        let state = if is_unreachable { NodeState::Stopped } else { NodeState::Running };
        Some((Self { name: text(node, "metadata.name").to_owned(), range, capacity }, state))
    }

    /// Its Node with the labels and taints of the settings, in which `@2` is `node-2`. The taints of `saved` stay.
    pub fn object(&self, marks: &NodeMarks, saved: Option<&Value>) -> Value {
        let number = self.name.strip_prefix("node-").and_then(|it| it.parse().ok()).unwrap_or(0);
        let new = marks.taints(number);
        let mut taints = saved.map(|node| items(node, "spec.taints").to_vec()).unwrap_or_default();
        taints.retain(|old| {
            new.iter().all(|new| new["key"] != old["key"] || new["effect"] != old["effect"])
        });
        taints.extend(new);
        json!({
            "apiVersion": "v1", "kind": "Node",
            "metadata": {"name": self.name, "labels": marks.labels(number)},
            "spec": {"podCIDR": self.pod_cidr(), "taints": taints},
        })
    }

    pub fn pod_cidr(&self) -> String {
        cidr(self.range)
    }
}

fn cidr(range: Ipv4Addr) -> String {
    format!("{range}/{RANGE_PREFIX}")
}

fn amount(text: &str, unit: fn(&Quantity) -> i64) -> Option<u64> {
    u64::try_from(unit(&Quantity::parse(text).ok()?)).ok()
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_new_node_takes_the_first_free_name_and_range() {
        let taken = [json!({"metadata": {"name": "node-2"}, "spec": {"podCIDR": "10.128.0.0/24"}})];
        let free = HollowNode::free(&taken).map(|node| format!("{} {}", node.name, node.range));
        assert_eq!(Vec::from_iter(free.take(2)), ["node-1 10.128.1.0", "node-3 10.128.2.0"]);
    }

    #[test]
    fn real_nodes_are_adopted_with_any_range() {
        let status = json!({"capacity": {"cpu": "2", "memory": "1Gi"}});
        let nodes = ["10.244.3.0/24", "10.244.4.64/26", "fd00::/64", ""]
            .map(|range| json!({"spec": {"podCIDR": range}, "status": status}));
        let ranges = HollowNode::adopt(&nodes).into_iter().map(|(node, _)| node.range.to_string());
        assert_eq!(
            Vec::from_iter(ranges),
            ["10.244.3.0", "10.128.0.0", "10.128.1.0", "10.128.2.0"]
        );
    }

    #[test]
    fn an_object_tells_capacity_and_state_if_its_node_is_hollow() {
        let mut object = json!({
            "metadata": {"name": "small"},
            "spec": {"podCIDR": "10.128.0.0/24"},
            "status": {
                "capacity": {"cpu": "500m", "memory": "1024Ki"},
                "conditions": [{"type": "Ready", "status": "Unknown"}],
            },
        });
        assert_eq!(HollowNode::of_object(&object), None);
        object["status"]["nodeInfo"] = json!({"containerRuntimeVersion": "hollow://1"});
        let request = json!({"name": "small", "cpu": "0.5", "memory": "1Mi"});
        let request: NewNode = serde_json::from_value(request).unwrap();
        let node = HollowNode::free(&[]).next().unwrap().with_request(&request).unwrap();
        assert_eq!(HollowNode::of_object(&object), Some((node, NodeState::Stopped)));
    }
}
