//! The labels and taints of nodes.
//!
//! A value may end in `@NODE`, the node's number: 1 is the first, which has the control plane, and `--nodes` the last.

use std::collections::BTreeMap;

use base::order::CollectOrdered;
use local::exit::Usage;
use local::nodes::label;
use serde_json::{Value, json};

use crate::declaration::Declared;

#[derive(Clone, Debug, Declared)]
#[setting(scope = Machine, topic = Nodes)]
pub struct NodeMarks {
    /// Label for all nodes, or for the one with the number NODE, counted from 1; may be repeated
    #[arg(long, value_name = "KEY=VALUE[@NODE]", value_parser = node_label)]
    #[arg(visible_alias = "node-labels", value_delimiter = ',')]
    #[setting(common(Server), no_export_flag)]
    pub node_label: Vec<NodeLabel>,
    /// Taint with which all nodes register, or the one with the number NODE; may be repeated
    #[arg(long, value_name = "KEY=VALUE:EFFECT[@NODE]", value_parser = node_taint)]
    #[arg(visible_alias = "node-taints", alias = "register-with-taints", value_delimiter = ',')]
    #[setting(common(Server), no_export_flag)]
    pub node_taint: Vec<(Value, Option<u32>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeLabel {
    pub key: String,
    pub value: String,
    /// `None` for all nodes.
    pub node: Option<u32>,
}

impl NodeMarks {
    pub fn check(&self, nodes: u32) -> Result<(), Usage> {
        check_numbers("--node-label", self.node_label.iter().filter_map(|one| one.node), nodes)?;
        check_numbers("--node-taint", self.node_taint.iter().filter_map(|one| one.1), nodes)
    }

    /// The taints of the node with this number.
    pub fn taints(&self, number: u32) -> Vec<Value> {
        let own = self.node_taint.iter().filter(|(_, node)| node.is_none_or(|node| node == number));
        own.map(|(taint, _)| taint.clone()).collect()
    }

    /// The labels of the node with this number. The later of two flags wins.
    pub fn labels(&self, number: u32) -> BTreeMap<String, String> {
        let own = self.node_label.iter().filter(|one| one.node.is_none_or(|node| node == number));
        own.map(|label| (label.key.clone(), label.value.clone())).collect_map()
    }
}

/// Refuses a node beyond `--nodes`.
pub(super) fn check_numbers(
    flag: &str,
    named: impl Iterator<Item = u32>,
    nodes: u32,
) -> Result<(), Usage> {
    match named.max().filter(|node| *node > nodes) {
        Some(node) => Err(Usage(format!("{flag} names node {node}: that needs --nodes {node}"))),
        None => Ok(()),
    }
}

/// Splits `@NODE` off. A path may have an `@` of its own.
pub(super) fn at_node(text: &str) -> Result<(&str, Option<u32>), String> {
    match text.rsplit_once('@').filter(|(_, node)| !node.contains(['/', ':'])) {
        None => Ok((text, None)),
        Some((rest, node)) => match node.parse::<u32>() {
            Ok(number @ 1..) => Ok((rest, Some(number))),
            _ => Err(format!("@{node}: the number of a node is expected, 1 for the first")),
        },
    }
}

/// Parser of `--node-label`, for clap.
pub fn node_label(text: &str) -> Result<NodeLabel, String> {
    let (text, node) = at_node(text)?;
    label(text).map(|(key, value)| NodeLabel { key, value, node })
}

fn node_taint(text: &str) -> Result<(Value, Option<u32>), String> {
    let (text, node) = at_node(text)?;
    Ok((taint(text)?, node))
}

pub fn taint(text: &str) -> Result<Value, String> {
    const EFFECTS: [&str; 3] = ["NoSchedule", "PreferNoSchedule", "NoExecute"];
    let expected =
        || format!("a taint such as key=value:NoSchedule is expected, with one of {EFFECTS:?}");
    let (key, effect) = text.rsplit_once(':').ok_or_else(expected)?;
    let (key, value) = key.split_once('=').unwrap_or((key, ""));
    if key.is_empty() || !EFFECTS.contains(&effect) {
        return Err(expected());
    }
    Ok(json!({"key": key, "value": value, "effect": effect}))
}
