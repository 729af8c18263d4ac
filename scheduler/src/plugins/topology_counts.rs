//! Counters by topology domain: by the key of a node label, then by its value.

use std::collections::HashMap;

use crate::cluster::NodeInfo;

type Values = HashMap<Box<str>, i64>;

/// There are few keys and up to as many values as nodes. An empty instance allocates nothing.
#[derive(Clone, Debug, Default)]
pub(super) struct TopologyCounts(Vec<(Box<str>, Values)>);

impl TopologyCounts {
    /// Adds to the count of the node's domain. A node without the label is in none.
    pub fn add(&mut self, node: &NodeInfo, key: &str, amount: i64) {
        let Some(value) = node.label(key) else { return };
        let index = self.0.iter().position(|(known, _)| **known == *key).unwrap_or_else(|| {
            self.0.push((key.into(), HashMap::new()));
            self.0.len() - 1
        });
        let values = &mut self.0[index].1;
        match values.get_mut(value) {
            Some(count) => *count += amount,
            None => drop(values.insert(value.into(), amount)),
        }
    }

    /// The count of the node's domain; 0 if it is in none.
    pub fn at(&self, node: &NodeInfo, key: &str) -> i64 {
        node.label(key).map_or(0, |value| self.in_domain(key, value))
    }

    pub fn in_domain(&self, key: &str, value: &str) -> i64 {
        let found = self.0.iter().find(|(known, _)| **known == *key);
        found.and_then(|(_, values)| values.get(value)).copied().unwrap_or(0)
    }

    /// The sum over all keys for the node's domains.
    pub fn sum_at(&self, node: &NodeInfo) -> i64 {
        self.keys().map(|key| self.at(node, key)).sum()
    }

    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(key, _)| &**key)
    }

    pub fn total(&self) -> i64 {
        self.0.iter().flat_map(|(_, values)| values.values()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
