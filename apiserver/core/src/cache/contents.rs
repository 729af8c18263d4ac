//! The objects of one resource, by key and by node.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use imbl::OrdMap;
use resources::resource::Resource;

use super::{Entry, Interest};

/// Objects by their key after the prefix. A persistent map: a clone is a snapshot and costs one
/// reference.
pub type Objects = OrdMap<Bytes, Arc<Entry>>;

/// Position of `spec.nodeName` among the row's selectable fields.
pub(super) fn node_field(row: &Resource) -> Option<usize> {
    row.selectable_fields.iter().position(|field| field == "spec.nodeName")
}

pub(super) struct Contents {
    pub all: Objects,
    /// Those of them that are lost, and so may be on any node.
    pub lost: Objects,
    node_field: Option<usize>,
    /// Every kubelet lists its pods, so without this their lists cost nodes times pods.
    by_node: HashMap<Box<str>, Objects>,
}

impl Contents {
    pub fn new(row: &Resource) -> Self {
        Self {
            all: Objects::new(),
            lost: Objects::new(),
            node_field: node_field(row),
            by_node: HashMap::new(),
        }
    }

    fn node_of<'e>(&self, entry: Option<&'e Arc<Entry>>) -> Option<&'e str> {
        entry?.field_at(self.node_field?)
    }

    /// Sets or removes an object, and returns the one that was there.
    pub fn set(&mut self, key: &Bytes, entry: Option<&Arc<Entry>>) -> Option<Arc<Entry>> {
        let previous = match entry {
            Some(entry) => self.all.insert(key.clone(), entry.clone()),
            None => self.all.remove(key),
        };
        if let Some(lost) = entry.filter(|entry| entry.is_lost()) {
            self.lost.insert(key.clone(), lost.clone());
        } else if !self.lost.is_empty() {
            self.lost.remove(key);
        }
        let node = self.node_of(entry);
        if let Some(former) = self.node_of(previous.as_ref()).filter(|former| node != Some(*former))
            && let Some(objects) = self.by_node.get_mut(former)
        {
            objects.remove(key);
            if objects.is_empty() {
                self.by_node.remove(former);
            }
        }
        if let Some((node, entry)) = node.zip(entry) {
            self.by_node.entry(node.into()).or_default().insert(key.clone(), entry.clone());
        }
        previous
    }

    pub fn on_node(&self, node: &str) -> Objects {
        self.by_node.get(node).cloned().unwrap_or_default()
    }

    /// At least the objects that can concern `interest`.
    pub fn of_interest(&self, interest: &Interest) -> Objects {
        match interest.node(self.node_field) {
            Some(node) => self.on_node(node).union(self.lost.clone()),
            None => self.all.clone(),
        }
    }
}
