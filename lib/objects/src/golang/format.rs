//! Go's default format of values (`%v`).

use std::collections::BTreeMap;

use base::order::CollectOrdered;
use serde_json::Value;

/// A value as Go prints its maps and slices (`map[spec:map[replicas:3]]`), keys in order.
pub fn format(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Array(items) => {
            let items: Vec<_> = items.iter().map(format).collect();
            format!("[{}]", items.join(" "))
        }
        Value::Object(fields) => {
            let sorted: BTreeMap<_, _> = fields.iter().collect_map();
            let fields: Vec<_> =
                sorted.into_iter().map(|(key, value)| format!("{key}:{}", format(value))).collect();
            format!("map[{}]", fields.join(" "))
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn maps_and_slices() {
        let rows = [
            (
                json!({"spec": {"replicas": "x", "paused": true}}),
                "map[spec:map[paused:true replicas:x]]",
            ),
            (json!({"a": [1, null, "b"], "c": {}}), "map[a:[1 <nil> b] c:map[]]"),
        ];
        for (value, expected) in rows {
            assert_eq!(format(&value), expected);
        }
    }
}
