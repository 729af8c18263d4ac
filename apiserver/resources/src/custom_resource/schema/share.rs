//! Sharing of equal subtrees while a schema is read.
//!
//! Children are shared before their parents, so two nodes are equal if their own members are and
//! their children are the same allocations.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use super::types::{Additional, Schema};

#[derive(Default)]
pub(super) struct Shared(HashMap<u64, Vec<Arc<Schema>>>);

impl Shared {
    pub(super) fn share(&mut self, schema: Schema) -> Arc<Schema> {
        let alike = self.0.entry(fingerprint(&schema)).or_default();
        if let Some(known) = alike.iter().find(|known| is_same(known, &schema)) {
            return known.clone();
        }
        let schema = Arc::new(schema);
        alike.push(schema.clone());
        schema
    }
}

fn fingerprint(schema: &Schema) -> u64 {
    let mut hasher = DefaultHasher::new();
    (schema.kind, schema.nullable, schema.preserves_unknown, &schema.list).hash(&mut hasher);
    for (name, property) in &schema.properties {
        (name, Arc::as_ptr(property)).hash(&mut hasher);
    }
    values(schema).map(Arc::as_ptr).hash(&mut hasher);
    schema.items.as_ref().map(Arc::as_ptr).hash(&mut hasher);
    hasher.finish()
}

fn values(schema: &Schema) -> Option<&Arc<Schema>> {
    match &schema.additional {
        Additional::Values(values) => Some(values),
        Additional::Undefined | Additional::Refused | Additional::Any => None,
    }
}

fn is_same(a: &Schema, b: &Schema) -> bool {
    let is_same_child = |a: Option<&Arc<Schema>>, b: Option<&Arc<Schema>>| match (a, b) {
        (Some(a), Some(b)) => Arc::ptr_eq(a, b),
        (a, b) => a.is_none() && b.is_none(),
    };
    let own = |schema: &Schema| {
        let Schema { kind, nullable, preserves_unknown, embedded, atomic, .. } = schema;
        (*kind, *nullable, *preserves_unknown, *embedded, *atomic, schema.applies_unknown)
    };
    own(a) == own(b)
        && (&a.list, &a.default, &a.limits) == (&b.list, &b.default, &b.limits)
        && a.properties.len() == b.properties.len()
        && a.properties
            .iter()
            .zip(&b.properties)
            .all(|((a_name, a), (b_name, b))| a_name == b_name && Arc::ptr_eq(a, b))
        && is_same_child(a.items.as_ref(), b.items.as_ref())
        && is_same_child(values(a), values(b))
        && std::mem::discriminant(&a.additional) == std::mem::discriminant(&b.additional)
}
