//! Selectors that depend on the pod's own labels: `matchLabelKeys` and `mismatchLabelKeys`.

use serde_json::{Map, Value, json};

use objects::fields::{at_mut, has, items, items_mut, map, set_default};

const FIELDS: [(&str, &str); 2] = [("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")];

/// Adds the pod's values for these keys to the selectors of its affinity and of its spread.
pub(super) fn merge(pod: &mut Value) {
    let labels = map(pod, "metadata.labels").cloned().unwrap_or_default();
    for constraint in items_mut(pod, "spec.topologySpreadConstraints") {
        add(constraint, &labels);
    }
    for kind in ["podAffinity", "podAntiAffinity"] {
        let list = |name: &str| {
            format!("spec.affinity.{kind}.{name}DuringSchedulingIgnoredDuringExecution")
        };
        for term in items_mut(pod, &list("required")) {
            add(term, &labels);
        }
        for entry in items_mut(pod, &list("preferred")) {
            if let Some(term) = at_mut(entry, "podAffinityTerm") {
                add(term, &labels);
            }
        }
    }
}

fn add(holder: &mut Value, labels: &Map<String, Value>) {
    let requirements: Vec<Value> = FIELDS
        .iter()
        .flat_map(|(field, operator)| {
            let keys = items(holder, field).iter().filter_map(Value::as_str);
            let known = keys.filter_map(|key| Some((key, labels.get(key)?)));
            known.map(
                move |(key, value)| json!({"key": key, "operator": operator, "values": [value]}),
            )
        })
        .collect();
    // Without a selector no pod matches, whatever the keys.
    if requirements.is_empty() || !has(holder, "labelSelector") {
        return;
    }
    set_default(holder, "labelSelector", "matchExpressions", json!([]));
    if let Some(Value::Array(list)) = at_mut(holder, "labelSelector.matchExpressions") {
        list.extend(requirements);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_become_requirements() {
        let mut pod = json!({
            "metadata": {"labels": {"app": "web", "hash": "1"}},
            "spec": {
                "topologySpreadConstraints": [
                    {"matchLabelKeys": ["hash", "gone"], "labelSelector": {}},
                    {"matchLabelKeys": ["hash"]}],
                "affinity": {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
                    {"podAffinityTerm": {"mismatchLabelKeys": ["app"], "labelSelector": {}}}]}}}});
        merge(&mut pod);
        assert_eq!(
            pod["spec"]["topologySpreadConstraints"],
            json!([
                {"matchLabelKeys": ["hash", "gone"], "labelSelector": {"matchExpressions": [
                    {"key": "hash", "operator": "In", "values": ["1"]}]}},
                {"matchLabelKeys": ["hash"]}])
        );
        let list = "preferredDuringSchedulingIgnoredDuringExecution";
        assert_eq!(
            pod["spec"]["affinity"]["podAntiAffinity"][list][0]["podAffinityTerm"]["labelSelector"],
            json!({"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["web"]}]})
        );
    }
}
