//! Validation of tolerations and node affinity.

use serde_json::Value;

use super::paths::indexed;
use crate::resource::checks;
use objects::fields::{at, has, items, number, text};
use objects::validation::{FieldError, names, values};

const EFFECTS: [&str; 3] = ["NoSchedule", "PreferNoSchedule", "NoExecute"];

pub fn validate_tolerations(tolerations: &[Value], path: &str) -> Vec<FieldError> {
    tolerations
        .iter()
        .enumerate()
        .flat_map(|(index, toleration)| {
            validate_toleration(toleration, &format!("{path}[{index}]"))
        })
        .collect()
}

fn validate_toleration(toleration: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (key, operator, effect) =
        (text(toleration, "key"), text(toleration, "operator"), text(toleration, "effect"));
    errors.extend(checks::form_if_set(toleration, "key", path, names::qualified_name));
    if key.is_empty() && operator != "Exists" {
        errors.push(FieldError::invalid(
            format!("{path}.operator"),
            operator,
            "operator must be Exists when `key` is empty, which means \"match all values and all \
             keys\"",
        ));
    }
    if has(toleration, "tolerationSeconds") && effect != "NoExecute" {
        errors.push(FieldError::invalid(
            format!("{path}.effect"),
            effect,
            "effect must be 'NoExecute' when `tolerationSeconds` is set",
        ));
    }
    let value = text(toleration, "value");
    match operator {
        "" | "Equal" => {
            let faults = names::label_value(value);
            if !faults.is_empty() {
                errors.push(FieldError::invalid(
                    format!("{path}.operator"),
                    value,
                    faults.join(";"),
                ));
            }
        }
        "Exists" if !value.is_empty() => errors.push(FieldError::invalid(
            format!("{path}.operator"),
            value,
            "value must be empty when `operator` is 'Exists'",
        )),
        "Exists" => {}
        // Upstream knows these two but has them switched off.
        "Gt" | "Lt" => errors.push(FieldError::not_supported(
            format!("{path}.operator"),
            operator,
            &["Equal", "Exists", "Lt", "Gt"],
        )),
        other => errors.push(FieldError::not_supported(
            format!("{path}.operator"),
            other,
            &["Equal", "Exists"],
        )),
    }
    if !effect.is_empty() && !EFFECTS.contains(&effect) {
        errors.push(FieldError::not_supported(format!("{path}.effect"), effect, &EFFECTS));
    }
    errors
}

/// Validates the node affinity of the spec at `path`.
pub(super) fn validate_node_affinity(spec: &Value, path: &str) -> Vec<FieldError> {
    const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
    const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
    let Some(affinity) = at(spec, "affinity.nodeAffinity") else { return Vec::new() };
    let path = format!("{path}.affinity.nodeAffinity");
    let mut errors = Vec::new();
    if let Some(required) = at(affinity, REQUIRED) {
        errors.extend(validate_node_terms(required, &format!("{path}.{REQUIRED}")));
    }
    for (entry, here) in values::each(affinity, PREFERRED, &path) {
        errors.extend(validate_weight(entry, &here));
        let term = at(entry, "preference").unwrap_or(&Value::Null);
        // Upstream only warns about impossible values in preferences.
        errors.extend(validate_term(term, false, &format!("{here}.preference")));
    }
    errors
}

/// Validates the weight of the preference at `path`.
pub(super) fn validate_weight(preference: &Value, path: &str) -> Option<FieldError> {
    let weight = number(preference, "weight");
    let detail = "must be in the range 1-100";
    let path = format!("{path}.weight");
    (!(1..=100).contains(&weight)).then(|| FieldError::invalid(path, weight, detail))
}

/// Validates the node selector at `path`.
pub fn validate_node_terms(selector: &Value, path: &str) -> Vec<FieldError> {
    let terms = items(selector, "nodeSelectorTerms");
    if terms.is_empty() {
        let detail = "must have at least one node selector term";
        return vec![FieldError::required(format!("{path}.nodeSelectorTerms"), detail)];
    }
    let terms = values::each(selector, "nodeSelectorTerms", path);
    terms.flat_map(|(term, path)| validate_term(term, true, &path)).collect()
}

fn validate_term(term: &Value, checks_values: bool, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (expression, here) in values::each(term, "matchExpressions", path) {
        errors.extend(validate_expression(expression, &here));
        if checks_values {
            errors.extend(validate_values(expression, names::label_value, &here));
        }
    }
    for (index, field) in items(term, "matchFields").iter().enumerate() {
        errors.extend(validate_field(field, &indexed(path, "matchFields", index)));
    }
    errors
}

fn validate_expression(expression: &Value, path: &str) -> Vec<FieldError> {
    let operator = text(expression, "operator");
    let values = || format!("{path}.values");
    let fault = match (operator, items(expression, "values").len()) {
        ("In" | "NotIn", 0) => {
            let detail = "must be specified when `operator` is 'In' or 'NotIn'";
            Some(FieldError::required(values(), detail))
        }
        ("Exists" | "DoesNotExist", 1..) => {
            let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
            Some(FieldError::forbidden(values(), detail))
        }
        ("Gt" | "Lt", 0 | 2..) => {
            let detail = "must be specified single value when `operator` is 'Lt' or 'Gt'";
            Some(FieldError::required(values(), detail))
        }
        ("In" | "NotIn" | "Exists" | "DoesNotExist" | "Gt" | "Lt", _) => None,
        _ => Some(unknown_operator(operator, path)),
    };
    let key = text(expression, "key");
    let faults = values::form(format!("{path}.key"), key, names::qualified_name);
    fault.into_iter().chain(faults).collect()
}

/// Validates a requirement on a field of the node: only its name can be asked for.
fn validate_field(requirement: &Value, path: &str) -> Vec<FieldError> {
    let operator = text(requirement, "operator");
    let mut errors = Vec::new();
    if !matches!(operator, "In" | "NotIn") {
        errors.push(unknown_operator(operator, path));
    } else if items(requirement, "values").len() != 1 {
        let detail = "must be only one value when `operator` is 'In' or 'NotIn' for node field \
                      selector";
        errors.push(FieldError::required(format!("{path}.values"), detail));
    }
    let key = text(requirement, "key");
    if key == "metadata.name" {
        errors.extend(validate_values(requirement, names::dns1123_subdomain, path));
    } else {
        let detail = "not a valid field selector key";
        errors.push(FieldError::invalid(format!("{path}.key"), key, detail));
    }
    errors
}

fn validate_values(holder: &Value, check: names::NameCheck, path: &str) -> Vec<FieldError> {
    let texts = values::each(holder, "values", path);
    texts.flat_map(|(value, path)| values::form(path, text(value, ""), check)).collect()
}

fn unknown_operator(operator: &str, path: &str) -> FieldError {
    FieldError::invalid(format!("{path}.operator"), operator, "not a valid selector operator")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn tolerations() {
        let cases = [
            (json!({"key": "a", "operator": "Exists", "effect": "NoExecute"}), "[]"),
            (json!({"operator": "Exists"}), "[]"),
            (
                json!({"operator": "Equal"}),
                "t[0].operator: Invalid value: \"Equal\": operator must be Exists when `key` is \
                 empty, which means \"match all values and all keys\"",
            ),
            (
                json!({"key": "a", "effect": "NoSchedule", "tolerationSeconds": 1}),
                "t[0].effect: Invalid value: \"NoSchedule\": effect must be 'NoExecute' when \
                 `tolerationSeconds` is set",
            ),
            (
                json!({"key": "a", "operator": "Exists", "value": "b"}),
                "t[0].operator: Invalid value: \"b\": value must be empty when `operator` is \
                 'Exists'",
            ),
            (
                json!({"key": "a", "operator": "Exists", "effect": "Never"}),
                "t[0].effect: Unsupported value: \"Never\": supported values: \"NoSchedule\", \
                 \"PreferNoSchedule\", \"NoExecute\"",
            ),
        ];
        for (toleration, wanted) in cases {
            assert_eq!(aggregate(&validate_tolerations(&[toleration], "t")), wanted);
        }
    }

    #[test]
    fn node_affinity() {
        let check = |expression: Value| {
            let spec = json!({"affinity": {"nodeAffinity": {
                "requiredDuringSchedulingIgnoredDuringExecution":
                    {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}}}});
            aggregate(&validate_node_affinity(&spec, "spec")).replace(
                "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution",
                "r",
            )
        };
        assert_eq!(check(json!({"key": "a", "operator": "Gt", "values": ["1"]})), "[]");
        assert_eq!(
            check(json!({"key": "a", "operator": "In"})),
            "r.nodeSelectorTerms[0].matchExpressions[0].values: Required value: must be specified \
             when `operator` is 'In' or 'NotIn'"
        );
        assert_eq!(
            check(json!({"key": "a", "operator": "Like", "values": ["1"]})),
            "r.nodeSelectorTerms[0].matchExpressions[0].operator: Invalid value: \"Like\": not a \
             valid selector operator"
        );
        assert_eq!(
            check(json!({"operator": "In", "values": ["a b"]})).matches("Invalid value").count(),
            3,
            "the key is not a name, and the value none of a label"
        );
        let none = json!({"affinity": {"nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": []},
            "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 0, "preference": {}}]}}});
        assert_eq!(validate_node_affinity(&none, "spec").len(), 2);
    }
}
