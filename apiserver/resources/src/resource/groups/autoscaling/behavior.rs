//! Scaling behavior of a HorizontalPodAutoscaler: defaults and validation.

use serde_json::{Value, json};

use objects::amounts::quantity;
use objects::fields::{at, ensure, has, items, number, set_default};
use objects::validation::{FieldError, values};

const LONGEST_WINDOW_SECONDS: i64 = 3600;
const LONGEST_PERIOD_SECONDS: i64 = 1800;

/// With a behavior for one direction, the other gets its usual one.
pub fn default(autoscaler: &mut Value) {
    if !has(autoscaler, "spec.behavior") {
        return;
    }
    let all = json!({"type": "Percent", "value": 100, "periodSeconds": 15});
    let up = json!([{"type": "Pods", "value": 4, "periodSeconds": 15}, all]);
    for (direction, policies) in [("scaleUp", up), ("scaleDown", json!([all]))] {
        let path = format!("spec.behavior.{direction}");
        ensure(autoscaler, &path);
        set_default(autoscaler, &path, "selectPolicy", "Max");
        set_default(autoscaler, &path, "policies", policies);
    }
    set_default(autoscaler, "spec.behavior.scaleUp", "stabilizationWindowSeconds", 0);
}

pub fn validate(autoscaler: &Value) -> Vec<FieldError> {
    ["scaleUp", "scaleDown"]
        .into_iter()
        .map(|direction| format!("spec.behavior.{direction}"))
        .filter_map(|path| Some((at(autoscaler, &path)?, path)))
        .flat_map(|(rules, path)| validate_rules(rules, &path))
        .collect()
}

fn validate_rules(rules: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let window = number(rules, "stabilizationWindowSeconds");
    let detail = match window {
        ..0 => Some("must be greater than or equal to zero".to_owned()),
        0..=LONGEST_WINDOW_SECONDS => None,
        _ => Some(format!("must be less than or equal to {LONGEST_WINDOW_SECONDS}")),
    };
    if let Some(detail) = detail {
        let path = format!("{path}.stabilizationWindowSeconds");
        errors.push(FieldError::invalid(path, window, detail));
    }
    errors.extend(values::one_of(rules, "selectPolicy", path, &["Disabled", "Max", "Min"]));
    if let Some(tolerance) = at(rules, "tolerance").and_then(quantity)
        && tolerance.is_negative()
    {
        errors.push(FieldError::invalid(
            format!("{path}.tolerance"),
            tolerance.to_string(),
            "must be greater than or equal to 0",
        ));
    }
    let policies = items(rules, "policies");
    if policies.is_empty() {
        let detail = "must specify at least one Policy";
        errors.push(FieldError::required(format!("{path}.policies"), detail));
    }
    for (index, policy) in policies.iter().enumerate() {
        errors.extend(validate_policy(policy, &format!("{path}.policies[{index}]")));
    }
    errors
}

fn validate_policy(policy: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::from_iter(values::one_of(policy, "type", path, &["Percent", "Pods"]));
    for field in ["value", "periodSeconds"] {
        let value = number(policy, field);
        if value <= 0 {
            let path = format!("{path}.{field}");
            errors.push(FieldError::invalid(path, value, "must be greater than zero"));
        } else if field == "periodSeconds" && value > LONGEST_PERIOD_SECONDS {
            let detail = format!("must be less than or equal to {LONGEST_PERIOD_SECONDS}");
            errors.push(FieldError::invalid(format!("{path}.{field}"), value, detail));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_other_direction_has_its_usual_behavior() {
        let mut autoscaler = json!({"spec": {"behavior": {"scaleDown": {"selectPolicy": "Min"}}}});
        default(&mut autoscaler);
        let behavior = &autoscaler["spec"]["behavior"];
        assert_eq!(behavior["scaleUp"]["policies"].as_array().map(Vec::len), Some(2));
        assert_eq!(behavior["scaleDown"]["selectPolicy"], "Min");
        assert_eq!(validate(&autoscaler), []);
    }

    #[test]
    fn windows_and_periods_are_bounded() {
        let autoscaler = json!({"spec": {"behavior": {"scaleDown": {
            "stabilizationWindowSeconds": 9999, "selectPolicy": "Avg",
            "policies": [{"type": "Part", "value": 0, "periodSeconds": 9999}]}}}});
        assert_eq!(validate(&autoscaler).len(), 5);
    }
}
