//! The comparison of one object's fields with those that it has in runs without faults. Pure.

use base::order::{CollectOrdered, Order};
use base::text::cut;
use objects::fields::text;
use serde_json::{Map, Value, json};

/// Kinds that the cluster fills in, and that are only counted.
const COUNTED: [&str; 4] = ["CustomResourceDefinition", "Endpoints", "Node", "APIService"];
/// The others are the server's.
const METADATA: [&str; 5] =
    ["generateName", "labels", "annotations", "finalizers", "ownerReferences"];
/// Values that the cluster hands out in the order of the requests. Two runs often agree on them by chance.
const ASSIGNED: [&str; 7] =
    ["uid", "resourceversion", "nodename", "clusterip", "clusterips", "nodeport", "podip"];
const VALUE_CHARS: usize = 60;

/// The object without what a fault may change in a sound controller's work.
pub fn comparable(object: &Value) -> Value {
    let kind = text(object, "kind");
    let is_default = object["metadata"]["labels"]["kubernetes.io/bootstrapping"].is_string();
    let Some(mut fields) =
        object.as_object().filter(|_| !COUNTED.contains(&kind) && !is_default).cloned()
    else {
        return Value::Null;
    };
    if let Some(Value::Object(metadata)) = fields.get_mut("metadata") {
        metadata.retain(|name, _| METADATA.contains(&name.as_str()));
    }
    // The status of these tells how far the cluster's own controllers have got.
    if !text(object, "apiVersion").contains('.') {
        fields.remove("status");
    }
    steady(&Value::Object(fields), &object["metadata"]["generation"])
}

fn steady(value: &Value, generation: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let field = |(name, value): (&String, &Value)| {
                let lower = name.to_lowercase();
                let value = if name == "observedGeneration" {
                    json!(if value == generation { "(current)" } else { "(outdated)" })
                } else if ASSIGNED.iter().any(|word| lower.ends_with(word)) {
                    json!("(assigned)")
                } else {
                    steady(value, generation)
                };
                (name.clone(), value)
            };
            let is_empty =
                |value: &Value| value.as_object().is_some_and(Map::is_empty) || *value == json!([]);
            Value::Object(fields.iter().map(field).filter(|(_, value)| !is_empty(value)).collect())
        }
        Value::Array(items) => {
            unordered(items.iter().map(|item| steady(item, generation)).collect())
        }
        Value::String(text) if text.parse::<jiff::Timestamp>().is_ok() => json!("(time)"),
        other => other.clone(),
    }
}

/// A retry changes the order of conditions and finalizers. Items that have names become a map.
fn unordered(mut items: Vec<Value>) -> Value {
    let named = |item: &Value| {
        let name = item["name"].as_str().or(item["type"].as_str())?;
        Some((format!("[{name}]"), item.clone()))
    };
    let map: Map<String, Value> = items.iter().filter_map(named).collect();
    if map.len() == items.len() {
        return Value::Object(map);
    }
    items.order_by_key(Value::to_string);
    Value::Array(items)
}

/// A phrase for each field of `own` that differs from what all of `usual` have. A Secret's values are not shown.
pub fn differences(own: &Value, usual: &[&Value]) -> Vec<String> {
    let mut comparison = Comparison { is_secret: own["kind"] == "Secret", found: Vec::new() };
    comparison.compare("", own, usual);
    comparison.found
}

struct Comparison {
    is_secret: bool,
    found: Vec<String>,
}

impl Comparison {
    /// Null stands for an absent field.
    fn compare(&mut self, path: &str, own: &Value, usual: &[&Value]) {
        let Some(first) = usual.first().filter(|_| !usual.contains(&own)) else { return };
        let maps: Option<Vec<_>> = usual.iter().map(|value| value.as_object()).collect();
        if let (Some(own), Some(maps)) = (own.as_object(), maps) {
            return self.compare_maps(path, own, &maps);
        }
        if own.is_null() {
            self.found.push(format!("{path} is missing"));
        } else if usual.iter().all(|other| other == first) {
            let [own, expected] = [own, *first].map(|value| cut(&value.to_string(), VALUE_CHARS));
            self.found.push(match (self.is_secret, first.is_null()) {
                (true, _) => format!("{path} differs"),
                (false, true) => format!("{path} is {own} instead of absent"),
                (false, false) => format!("{path} is {own} instead of {expected}"),
            });
        }
    }

    fn compare_maps(
        &mut self,
        path: &str,
        own: &Map<String, Value>,
        usual: &[&Map<String, Value>],
    ) {
        let names = usual.iter().flat_map(|map| map.keys()).collect_set();
        let is_common = |name: &String| usual.iter().all(|map| map.contains_key(name));
        // Where the keys are made up, a new one means nothing.
        let has_fixed_keys = names.iter().all(|name| is_common(name));
        for name in names.into_iter().chain(own.keys()).collect_set() {
            if has_fixed_keys || is_common(name) {
                let dot = if path.is_empty() || name.starts_with('[') { "" } else { "." };
                let expected: Vec<_> =
                    usual.iter().map(|map| map.get(name).unwrap_or(&Value::Null)).collect();
                self.compare(
                    &format!("{path}{dot}{name}"),
                    own.get(name).unwrap_or(&Value::Null),
                    &expected,
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compared(kind: &str, specs: [Value; 3]) -> String {
        let [own, first, second] =
            specs.map(|spec| comparable(&json!({"kind": kind, "spec": spec})));
        differences(&own, &[&first, &second]).join("; ")
    }

    #[test]
    fn only_what_the_usual_runs_agree_on_is_expected() {
        let condition = |name: &str, status: &str| json!({"type": name, "status": status});
        let ready = json!([condition("A", "True"), condition("B", "True")]);
        let time = json!({"at": "2020-01-01T00:00:00Z", "seenResourceVersion": "7"});
        for (own, first, second, expected) in [
            (json!({"a": 2}), json!({"a": 1}), json!({"a": 1}), "spec.a is 2 instead of 1"),
            (json!({"a": 3}), json!({"a": 1}), json!({"a": 2}), ""),
            (
                json!({"b": 1}),
                json!({"a": 1, "b": 1}),
                json!({"a": 2, "b": 1}),
                "spec.a is missing",
            ),
            (
                json!({"a": 1, "b": 1}),
                json!({"a": 1}),
                json!({"a": 1}),
                "spec.b is 1 instead of absent",
            ),
            (json!({"z": 1}), json!({"x": 1}), json!({"y": 1}), ""),
            (
                json!({"at": "2020-01-01T00:00:09Z", "seenResourceVersion": "9"}),
                time.clone(),
                time,
                "",
            ),
            (
                json!([condition("B", "True"), condition("A", "True")]),
                ready.clone(),
                ready.clone(),
                "",
            ),
            (
                json!([condition("A", "True"), condition("B", "False")]),
                ready.clone(),
                ready,
                r#"spec[B].status is "False" instead of "True""#,
            ),
        ] {
            assert_eq!(compared("Widget", [own, first, second]), expected);
        }
    }

    #[test]
    fn the_values_of_a_secret_are_not_shown() {
        assert_eq!(compared("Secret", [json!("x"), json!("y"), json!("y")]), "spec differs");
    }
}
