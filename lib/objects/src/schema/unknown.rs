//! Detection and removal of unknown fields.

use base::order::Order;
use serde_json::Value;

use super::types::{Schema, Type};
use super::values::json_schema;
use crate::bounds::Paths;

impl Schema {
    /// Paths of the fields that this kind does not have, those of the metadata first and the others
    /// sorted, as upstream's strict decoder names them (`spec.template.spec.containers[0].foo`). The caller adds the rest
    /// of the message: `unknown field "spec.foo"`.
    ///
    /// Names are case-sensitive. Values of the wrong JSON type are skipped; `check_types` reports
    /// them.
    pub fn unknown_fields(&self, object: &Value) -> Vec<String> {
        let mut unknown = Paths::default();
        find_in_object(self, object, &mut String::new(), &mut unknown);
        let mut unknown = unknown.into_vec();
        // Upstream has the order of the body, which begins with the metadata.
        unknown.order_by_key(|path| !path.starts_with("metadata."));
        unknown
    }

    /// Removes the fields that `unknown_fields` returns.
    pub fn prune(&self, object: &mut Value) {
        let Value::Object(members) = object else { return };
        members.retain(|name, value| match self.field(name) {
            Some(field) => {
                prune_value(&field.kind, value);
                true
            }
            None => false,
        });
    }
}

fn find_in_object(schema: &Schema, object: &Value, path: &mut String, unknown: &mut Paths) {
    let Value::Object(members) = object else { return };
    for (name, value) in members {
        let length = path.len();
        if length > 0 {
            path.push('.');
        }
        path.push_str(name);
        match schema.field(name) {
            Some(field) => find_in_value(&field.kind, value, path, unknown),
            None => unknown.push(path),
        }
        path.truncate(length);
    }
}

fn find_in_value(kind: &Type, value: &Value, path: &mut String, unknown: &mut Paths) {
    match (kind, value) {
        (Type::Object(entry), value) => find_in_object(entry.schema(), value, path, unknown),
        (Type::List(element), Value::Array(items)) if holds_objects(element) => {
            find_in_items(element, items, path, unknown);
        }
        (Type::Map(kind), Value::Object(members)) if holds_objects(kind) => {
            for (key, value) in members {
                let length = path.len();
                path.push('.');
                path.push_str(key);
                find_in_value(kind, value, path, unknown);
                path.truncate(length);
            }
        }
        (kind, Value::Object(_)) if may_be_json_schema(kind) => {
            find_in_object(json_schema(), value, path, unknown);
        }
        (Type::SchemaOrArray, Value::Array(items)) => {
            find_in_items(&Type::SchemaOrBool, items, path, unknown);
        }
        _ => {}
    }
}

fn find_in_items(kind: &Type, items: &[Value], path: &mut String, unknown: &mut Paths) {
    for (index, item) in items.iter().enumerate() {
        let length = path.len();
        path.push_str(&format!("[{index}]"));
        find_in_value(kind, item, path, unknown);
        path.truncate(length);
    }
}

fn prune_value(kind: &Type, value: &mut Value) {
    match (kind, value) {
        (Type::Object(entry), value) => entry.schema().prune(value),
        (Type::List(element), Value::Array(items)) if holds_objects(element) => {
            items.iter_mut().for_each(|item| prune_value(element, item));
        }
        (Type::Map(kind), Value::Object(members)) if holds_objects(kind) => {
            members.values_mut().for_each(|value| prune_value(kind, value));
        }
        (kind, value @ Value::Object(_)) if may_be_json_schema(kind) => json_schema().prune(value),
        (Type::SchemaOrArray, Value::Array(items)) => {
            items.iter_mut().for_each(|item| json_schema().prune(item));
        }
        _ => {}
    }
}

fn may_be_json_schema(kind: &Type) -> bool {
    matches!(kind, Type::SchemaOrArray | Type::SchemaOrBool | Type::SchemaOrStrings)
}

/// False lets the walk skip values without objects, such as a thousand labels.
fn holds_objects(kind: &Type) -> bool {
    kind.schema().is_some() || may_be_json_schema(kind)
}
