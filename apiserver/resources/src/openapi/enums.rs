//! Allowed values of built-in fields, for `kubectl explain`. Validation has its own.
//!
//! Published schemas leave them out. `enums.txt` is made of a kube-apiserver's answer:
//!
//! ```text
//! kubectl get --raw /openapi/v2 | jq -r '.definitions
//!   | path(.[].properties[]? | (., .items) | .enum | arrays) as $p | "\($p[0][7:]) \($p[2]) \(getpath($p))"'
//! ```

use serde_json::Value;

const TEXT: &str = include_str!("enums.txt");

/// Adds them to the OpenAPI schema of a definition.
pub(super) fn add_enums(definition: &str, schema: &mut Value) {
    let own = TEXT.lines().filter_map(|line| line.strip_prefix(definition)?.strip_prefix(' '));
    for (field, values) in own.filter_map(|line| line.split_once(' ')) {
        let property = &mut schema["properties"][field];
        let scalar = if property["type"] == "array" { &mut property["items"] } else { property };
        scalar["enum"] = serde_json::from_str(values).expect("a test writes every definition");
    }
}
