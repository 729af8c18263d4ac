//! The stored values that belong to those being validated.

use std::collections::HashMap;

use serde_json::Value;

use crate::custom_resource::schema::{ListType, Schema};

/// The value that was at the same place before. Elements of a map are found by their keys; those of
/// other lists have no identity.
#[derive(Clone, Copy)]
pub(super) struct Old<'a>(Option<&'a Value>);

impl<'a> Old<'a> {
    pub(super) fn of(value: Option<&'a Value>) -> Self {
        Self(value)
    }

    pub(super) fn is_same(self, value: &Value) -> bool {
        self.0 == Some(value)
    }

    pub(super) fn field(self, schema: &Schema, name: &str) -> Self {
        Self(self.0.filter(|_| !schema.atomic).and_then(|old| old.get(name)))
    }

    /// The old value of each of `elements`.
    pub(super) fn elements(self, schema: &Schema, elements: &[Value]) -> Vec<Self> {
        let (ListType::Map(keys), Some(Value::Array(before))) = (&schema.list, self.0) else {
            return vec![Self(None); elements.len()];
        };
        // A key with a default may be absent in what was stored before.
        let default = |key: &str| schema.items.as_ref()?.property(key)?.default.as_deref();
        let identity = |element: &Value| -> Vec<Option<String>> {
            let values = keys.iter().map(|key| element.get(&**key).or_else(|| default(key)));
            values.map(|value| value.map(Value::to_string)).collect()
        };
        let before: HashMap<_, _> = before.iter().rev().map(|old| (identity(old), old)).collect();
        elements.iter().map(|element| Self(before.get(&identity(element)).copied())).collect()
    }
}
