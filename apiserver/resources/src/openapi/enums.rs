//! Allowed values of built-in fields, for `kubectl explain`. Validation has its own.

use kubernetes::ENUMS;
use serde_json::Value;

/// Adds them to the OpenAPI schema of a definition.
pub(super) fn add_enums(definition: &str, schema: &mut Value) {
    let own = ENUMS.lines().filter_map(|line| line.strip_prefix(definition)?.strip_prefix(' '));
    for (field, values) in own.filter_map(|line| line.split_once(' ')) {
        let property = &mut schema["properties"][field];
        let scalar = if property["type"] == "array" { &mut property["items"] } else { property };
        scalar["enum"] = serde_json::from_str(values).expect("a test writes every definition");
    }
}
