//! Changes that a pod with scheduling gates allows: it can only be sent to fewer nodes than before.

use serde_json::{Map, Value};

use objects::fields::{items, map, same};
use objects::validation::FieldError;

const SELECTOR: &str = "spec.nodeSelector";
const TERMS: &str = "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.\
                     nodeSelectorTerms";

/// Validates the changes of the node selector and of node affinity.
pub(super) fn validate(pod: &Value, old: &Value) -> Vec<FieldError> {
    let mut errors: Vec<FieldError> = validate_selector(pod, old).into_iter().collect();
    let (terms, before) = (items(pod, TERMS), items(old, TERMS));
    if before.is_empty() {
        return errors;
    }
    if terms.len() != before.len() {
        let detail = "no additions/deletions to non-empty NodeSelectorTerms list are allowed";
        errors.push(FieldError::invalid(TERMS, terms.to_vec(), detail));
        return errors;
    }
    for (index, (term, before)) in terms.iter().zip(before).enumerate() {
        if !only_adds(term, before) {
            let detail = "only additions are allowed (no mutations or deletions)";
            errors.push(FieldError::invalid(format!("{TERMS}[{index}]"), term.clone(), detail));
        }
    }
    errors
}

fn validate_selector(pod: &Value, old: &Value) -> Option<FieldError> {
    let selector = map(pod, SELECTOR).cloned().unwrap_or_default();
    let is_kept = |(key, value): (&String, &Value)| selector.get(key) == Some(value);
    if map(old, SELECTOR).into_iter().flatten().all(is_kept) {
        return None;
    }
    let detail = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
    Some(FieldError::invalid(SELECTOR, selector, detail))
}

/// True if the term still has the requirements of before, first. One without any matches no node, and
/// so must not get some.
fn only_adds(term: &Value, before: &Value) -> bool {
    const LISTS: [&str; 2] = ["matchExpressions", "matchFields"];
    let is_empty = |term: &Value| LISTS.iter().all(|list| items(term, list).is_empty());
    if is_empty(before) {
        return is_empty(term);
    }
    LISTS.iter().all(|list| {
        let (now, before) = (items(term, list), items(before, list));
        now.len() >= before.len() && now.iter().zip(before).all(|(now, before)| same(now, before))
    })
}

/// The spec without what `validate` has checked.
pub(super) fn without_node_choice(spec: &Map<String, Value>) -> Map<String, Value> {
    let mut spec = spec.clone();
    spec.remove("nodeSelector");
    if let Some(Value::Object(affinity)) = spec.get_mut("affinity") {
        affinity.remove("nodeAffinity");
        if affinity.is_empty() {
            spec.remove("affinity");
        }
    }
    spec
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn pod(selector: Value, terms: Value) -> Value {
        json!({"spec": {"nodeSelector": selector, "affinity": {"nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}}})
    }

    #[test]
    fn fewer_nodes() {
        let zone = json!({"key": "zone", "operator": "In", "values": ["a"]});
        let disk = json!({"key": "disk", "operator": "Exists"});
        let term = |requirements: Value| json!([{ "matchExpressions": requirements }]);
        let old = pod(json!({"a": "b"}), term(json!([zone])));
        let check = |selector: Value, terms: Value| {
            aggregate(&validate(&pod(selector, terms), &old)).replace(TERMS, "t")
        };
        assert_eq!(check(json!({"a": "b", "c": "d"}), term(json!([zone, disk]))), "[]");
        assert_eq!(
            check(json!({}), term(json!([zone]))),
            "spec.nodeSelector: Invalid value: {}: only additions to spec.nodeSelector are allowed \
             (no mutations or deletions)"
        );
        let changed = check(json!({"a": "b"}), term(json!([disk])));
        assert!(changed.starts_with("t[0]: Invalid value: {"), "{changed}");
        assert!(changed.ends_with("only additions are allowed (no mutations or deletions)"));
        assert_eq!(
            check(json!({"a": "b"}), json!([])),
            "t: Invalid value: []: no additions/deletions to non-empty NodeSelectorTerms list are \
             allowed"
        );
    }
}
