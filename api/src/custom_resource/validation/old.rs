//! The stored values that belong to those being validated.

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

    pub(super) fn element(self, schema: &Schema, element: &Value) -> Self {
        let ListType::Map(keys) = &schema.list else { return Self(None) };
        let key = |element: &Value, key: &str| match element.get(key) {
            Some(value) => Some(value.clone()),
            // A key with a default may be absent in what was stored before.
            None => schema.items.as_ref()?.property(key)?.default.as_deref().cloned(),
        };
        let is_same = |old: &&Value| keys.iter().all(|name| key(old, name) == key(element, name));
        Self(self.0.and_then(Value::as_array).and_then(|elements| elements.iter().find(is_same)))
    }
}
