//! Comparison of Pod templates.
//!
//! The ReplicaSet of a template is found by comparison, never by the hash in its name: hashes differ
//! between releases.

use serde_json::Value;

pub use crate::hash::of_template as hash;

pub const HASH_LABEL: &str = "pod-template-hash";

/// Maps for which empty and absent mean the same. For others they differ: `emptyDir: {}` is a
/// volume, `labelSelector: {}` selects everything.
const PLAIN_MAPS: [&str; 8] = [
    "annotations",
    "labels",
    "limits",
    "matchLabels",
    "metadata",
    "nodeSelector",
    "overhead",
    "requests",
];

/// True if two templates produce the same Pods, apart from the hash label.
pub fn same(one: &Value, other: &Value) -> bool {
    canonical(one) == canonical(other)
}

/// The template without irrelevant differences: nulls, empty lists, empty plain maps, the hash
/// label.
fn canonical(template: &Value) -> Value {
    let mut template = template.clone();
    if let Some(Value::Object(labels)) = template.pointer_mut("/metadata/labels") {
        labels.remove(HASH_LABEL);
    }
    pruned(&template)
}

fn pruned(value: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, field)| (name.clone(), pruned(field)));
            Value::Object(fields.filter(|(name, field)| !is_unset(name, field)).collect())
        }
        Value::Array(items) => Value::Array(items.iter().map(pruned).collect()),
        plain => plain.clone(),
    }
}

fn is_unset(name: &str, value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty() && PLAIN_MAPS.contains(&name),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn unset_and_default_fields_compare_equal() {
        let base =
            json!({"metadata": {"labels": {"a": "b"}}, "spec": {"volumes": [{"emptyDir": {}}]}});
        let cases = [
            (
                json!({"spec": {"volumes": [{"emptyDir": {}}]}, "metadata": {"labels": {"a": "b"}}}),
                true,
            ),
            (
                json!({
                    "metadata": {"labels": {"a": "b", HASH_LABEL: "x"}, "creationTimestamp": null},
                    "spec": {"volumes": [{"emptyDir": {}}], "tolerations": [], "nodeSelector": {}},
                }),
                true,
            ),
            (
                json!({"metadata": {"labels": {"a": "c"}}, "spec": {"volumes": [{"emptyDir": {}}]}}),
                false,
            ),
            (json!({"metadata": {"labels": {"a": "b"}}, "spec": {"volumes": [{}]}}), false),
        ];
        for (other, expected) in cases {
            assert_eq!(same(&base, &other), expected, "{other}");
        }
    }
}
