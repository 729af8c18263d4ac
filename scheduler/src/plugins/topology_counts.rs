//! Counters by topology domain: by the key of a node label, then by its value.

use std::collections::HashMap;

use client::cache::Term;

use crate::cluster::NodeInfo;

/// Counters of the domains of one key. A term is a keyed hash already, so a quick one is safe here.
pub(super) type Domains = HashMap<Term, i64, foldhash::fast::FixedState>;

/// There are few keys and up to as many values as nodes. An empty instance allocates nothing.
#[derive(Clone, Debug, Default)]
pub(super) struct TopologyCounts(Vec<(Box<str>, Domains)>);

impl TopologyCounts {
    /// Adds to the count of the node's domain. A node without the label is in none.
    pub fn add(&mut self, node: &NodeInfo, key: &str, amount: i64) {
        let Some(domain) = node.domain(key) else { return };
        let index = self.0.iter().position(|(known, _)| **known == *key).unwrap_or_else(|| {
            self.0.push((key.into(), Domains::default()));
            self.0.len() - 1
        });
        *self.0[index].1.entry(domain).or_default() += amount;
    }

    /// The count of the node's domain; 0 if it is in none.
    pub fn at(&self, node: &NodeInfo, key: &str) -> i64 {
        node.domain(key).map_or(0, |domain| self.in_domain(key, domain))
    }

    pub fn in_domain(&self, key: &str, domain: Term) -> i64 {
        let found = self.0.iter().find(|(known, _)| **known == *key);
        found.and_then(|(_, domains)| domains.get(&domain)).copied().unwrap_or(0)
    }

    /// The sum over all keys for the node's domains.
    pub fn sum_at(&self, node: &NodeInfo) -> i64 {
        self.keys().map(|key| self.at(node, key)).sum()
    }

    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(key, _)| &**key)
    }

    pub fn total(&self) -> i64 {
        self.0.iter().flat_map(|(_, domains)| domains.values()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
