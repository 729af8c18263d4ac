//! Nulls and defaults.

use serde_json::Value;

use super::types::Schema;

impl Schema {
    /// Removes nulls of fields that cannot be null, unless a default replaces them.
    pub fn drop_nulls(&self, value: &mut Value) {
        match value {
            Value::Object(members) => members.retain(|name, member| {
                let Some(field) = self.field(name) else { return true };
                field.drop_nulls(member);
                !member.is_null() || field.nullable || field.default.is_some()
            }),
            Value::Array(elements) => {
                if let Some(items) = &self.items {
                    elements.iter_mut().for_each(|element| items.drop_nulls(element));
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    /// Sets defaults of absent fields, and of nulls where null is not allowed. Parents are not
    /// created: a default within an absent object does not apply.
    pub fn set_defaults(&self, value: &mut Value) {
        match value {
            Value::Object(members) => {
                for (name, property) in &self.properties {
                    let Some(default) = &property.default else { continue };
                    let present = members.get(&**name);
                    if present.is_none_or(|value| value.is_null() && !property.nullable) {
                        members.insert(name.to_string(), Value::clone(default));
                    }
                }
                for (name, member) in members {
                    if let Some(field) = self.field(name) {
                        field.replace_null(member);
                        field.set_defaults(member);
                    }
                }
            }
            Value::Array(elements) => {
                let Some(items) = &self.items else { return };
                for element in elements {
                    items.replace_null(element);
                    items.set_defaults(element);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    fn replace_null(&self, value: &mut Value) {
        if let (Value::Null, false, Some(default)) = (&*value, self.nullable, &self.default) {
            *value = Value::clone(default);
        }
    }
}
