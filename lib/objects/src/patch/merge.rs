//! JSON merge patch (RFC 7386).

use serde_json::{Map, Value};

/// Merges `patch` into a copy of `target`: objects merge, null deletes, anything else replaces.
pub fn merge(target: &Value, patch: &Value) -> Value {
    let mut result = target.clone();
    merge_into(&mut result, patch);
    result
}

/// The same in place.
pub fn merge_into(target: &mut Value, patch: &Value) {
    let Value::Object(patch) = patch else {
        *target = patch.clone();
        return;
    };
    if !target.is_object() {
        *target = Map::new().into();
    }
    let Value::Object(members) = target else { return };
    for (name, value) in patch {
        if value.is_null() {
            members.remove(name);
        } else {
            merge_into(members.entry(name).or_insert(Value::Null), value);
        }
    }
}
