//! Validation of a Job's `podFailurePolicy`.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, has, items, text};
use objects::validation::{FieldError, names, values};

const MAX_RULES: usize = 20;
const MAX_EXIT_CODES: usize = 255;
const MAX_CONDITIONS: usize = 20;
const ACTIONS: [&str; 4] = ["Count", "FailIndex", "FailJob", "Ignore"];
const OPERATORS: [&str; 2] = ["In", "NotIn"];
const STATUSES: [&str; 3] = ["False", "True", "Unknown"];

/// Validates the policy of the Job spec at `path`.
pub(super) fn validate(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let rules = items(spec, "podFailurePolicy.rules");
    let path = format!("{path}.podFailurePolicy.rules");
    errors.extend(checks::max_items(&path, rules.len(), MAX_RULES));
    let lists = ["template.spec.containers", "template.spec.initContainers"].into_iter();
    let containers: BTreeSet<&str> = lists
        .flat_map(|list| items(spec, list))
        .map(|container| text(container, "name"))
        .collect_set();
    for (index, rule) in rules.iter().enumerate() {
        let path = format!("{path}[{index}]");
        errors.extend(validate_action(spec, rule, format!("{path}.action")));
        if let Some(codes) = at(rule, "onExitCodes") {
            errors.extend(validate_codes(codes, &containers, &format!("{path}.onExitCodes")));
        }
        let conditions = items(rule, "onPodConditions");
        errors.extend(validate_conditions(conditions, &format!("{path}.onPodConditions")));
        let fault = match (has(rule, "onExitCodes"), conditions.is_empty()) {
            (true, false) => "specifying both OnExitCodes and OnPodConditions is not supported",
            (false, true) => "specifying one of OnExitCodes and OnPodConditions is required",
            _ => continue,
        };
        errors.push(FieldError::invalid_whole(path, fault));
    }
    errors
}

/// As upstream says which values a missing field may have.
fn valid_values(values: &[&str]) -> String {
    let quoted: Vec<String> = values.iter().map(|value| format!("\"{value}\"")).collect();
    format!("valid values: [{}]", quoted.join(" "))
}

fn validate_action(spec: &Value, rule: &Value, path: String) -> Option<FieldError> {
    match text(rule, "action") {
        "" => Some(FieldError::required(path, valid_values(&ACTIONS))),
        "FailIndex" if !has(spec, "backoffLimitPerIndex") => Some(FieldError::invalid(
            path,
            "FailIndex",
            "requires the backoffLimitPerIndex to be set",
        )),
        action if ACTIONS.contains(&action) => None,
        action => Some(FieldError::not_supported(path, action, &ACTIONS)),
    }
}

fn validate_codes(codes: &Value, containers: &BTreeSet<&str>, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let operator = text(codes, "operator");
    match operator {
        "" => {
            let path = format!("{path}.operator");
            errors.push(FieldError::required(path, valid_values(&OPERATORS)));
        }
        other if !OPERATORS.contains(&other) => {
            errors.push(FieldError::not_supported(format!("{path}.operator"), other, &OPERATORS));
        }
        _ => {}
    }
    let container = text(codes, "containerName");
    if has(codes, "containerName") && !containers.contains(container) {
        errors.push(FieldError::invalid(
            format!("{path}.containerName"),
            container,
            "must be one of the container or initContainer names in the pod template",
        ));
    }
    let path = format!("{path}.values");
    let shown = || Value::from(items(codes, "values").to_vec());
    let values: Vec<i64> =
        items(codes, "values").iter().map(|code| code.as_i64().unwrap_or_default()).collect();
    if values.is_empty() {
        errors.push(FieldError::invalid(&path, shown(), "at least one value is required"));
    } else if values.len() > MAX_EXIT_CODES {
        errors.push(FieldError::too_many(&path, values.len(), MAX_EXIT_CODES));
    }
    let mut seen = BTreeSet::new();
    for (index, code) in values.iter().enumerate() {
        let path = format!("{path}[{index}]");
        if operator == "In" && *code == 0 {
            let detail = "must not be 0 for the In operator";
            errors.push(FieldError::invalid(&path, *code, detail));
        }
        if !seen.insert(code) {
            errors.push(FieldError::duplicate(path, *code));
        }
    }
    if !values.is_sorted() {
        errors.push(FieldError::invalid(path, shown(), "must be ordered"));
    }
    errors
}

fn validate_conditions(conditions: &[Value], path: &str) -> Vec<FieldError> {
    let mut errors = Vec::from_iter(checks::max_items(path, conditions.len(), MAX_CONDITIONS));
    for (index, condition) in conditions.iter().enumerate() {
        let at = |field: &str| format!("{path}[{index}].{field}");
        let kind = text(condition, "type");
        errors.extend(values::form(at("type"), kind, names::qualified_name));
        match text(condition, "status") {
            "" => errors.push(FieldError::required(at("status"), valid_values(&STATUSES))),
            status if !STATUSES.contains(&status) => {
                errors.push(FieldError::not_supported(at("status"), status, &STATUSES));
            }
            _ => {}
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(rule: Value) -> String {
        let spec = json!({"podFailurePolicy": {"rules": [rule]},
            "template": {"spec": {"containers": [{"name": "web"}]}}});
        aggregate(&validate(&spec, "spec")).replace("spec.podFailurePolicy.rules[0]", "rule")
    }

    #[test]
    fn rules_look_at_codes_or_conditions() {
        let codes = |codes: Value| check(json!({"action": "FailJob", "onExitCodes": codes}));
        assert_eq!(codes(json!({"operator": "In", "values": [1, 42]})), "[]");
        assert_eq!(
            codes(json!({"operator": "In", "values": [2, 0, 2], "containerName": "x"})),
            "[rule.onExitCodes.containerName: Invalid value: \"x\": must be one of the container or \
             initContainer names in the pod template, rule.onExitCodes.values[1]: Invalid value: 0: \
             must not be 0 for the In operator, rule.onExitCodes.values[2]: Duplicate value: 2, \
             rule.onExitCodes.values: Invalid value: [2,0,2]: must be ordered]"
        );
        assert_eq!(
            check(json!({"action": "Ignore"})),
            "rule: Invalid value: specifying one of OnExitCodes and OnPodConditions is required"
        );
        assert_eq!(
            check(json!({"onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]})),
            "rule.action: Required value: valid values: [\"Count\" \"FailIndex\" \"FailJob\" \
             \"Ignore\"]"
        );
    }
}
