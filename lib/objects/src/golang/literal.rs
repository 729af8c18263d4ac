//! Go's syntax and names for values that were read from JSON (`%#v`, `%T`).

use std::collections::BTreeMap;

use base::order::CollectOrdered;
use serde_json::Value;

use crate::validation::quote;

/// As `%#v`: `map[string]interface {}{"replicas":3}`, keys in order.
pub fn literal(value: &Value) -> String {
    match value {
        Value::Null => "interface {}(nil)".to_owned(),
        Value::String(text) => quote(text),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Array(items) => {
            let items: Vec<_> = items.iter().map(literal).collect();
            format!("{}{{{}}}", type_name(value), items.join(", "))
        }
        Value::Object(fields) => {
            let sorted: BTreeMap<_, _> = fields.iter().collect_map();
            let fields: Vec<_> = sorted
                .into_iter()
                .map(|(key, value)| format!("{}:{}", quote(key), literal(value)))
                .collect();
            format!("{}{{{}}}", type_name(value), fields.join(", "))
        }
    }
}

/// As `%T`.
pub fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_f64() => "float64",
        Value::Number(_) => "int64",
        Value::String(_) => "string",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
    }
}

/// As errors of Go's JSON decoder name what they found: `cannot unmarshal array into …`.
pub fn json_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_in_gos_syntax() {
        let rows = [
            (
                json!({"spec": {"replicas": "x", "paused": true}}),
                r#"map[string]interface {}{"spec":map[string]interface {}{"paused":true, "replicas":"x"}}"#,
            ),
            (
                json!({"a": [1, null, "b"], "c": {}}),
                r#"map[string]interface {}{"a":[]interface {}{1, interface {}(nil), "b"}, "c":map[string]interface {}{}}"#,
            ),
        ];
        for (value, expected) in rows {
            assert_eq!(literal(&value), expected);
        }
    }
}
