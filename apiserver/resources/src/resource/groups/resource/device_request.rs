//! One request of a claim: a number of devices of a class, or the first of several that there is.

use std::collections::BTreeSet;

use serde_json::Value;

use super::devices::validate_tolerations;
use crate::resource::checks;
use objects::fields::{at, has, items, number, text};
use objects::validation::{FieldError, names, values};

const MODES: [&str; 2] = ["All", "ExactCount"];
const MAX_ALTERNATIVES: usize = 8;
const MAX_SELECTORS: usize = 32;
/// Bytes of an expression, which is kept and sent with every claim.
const MAX_EXPRESSION_BYTES: usize = 10 * 1024;

pub fn validate(request: &Value, path: &str) -> Vec<FieldError> {
    const DETAIL: &str = "exactly one of `exactly` or `firstAvailable` is required";
    let name = text(request, "name");
    let mut errors = values::form(format!("{path}.name"), name, names::dns1123_label);
    let alternatives = items(request, "firstAvailable");
    match (at(request, "exactly"), alternatives.is_empty()) {
        (None, true) => errors.push(FieldError::required(path, DETAIL)),
        (Some(exactly), true) => {
            errors.extend(validate_devices(exactly, &format!("{path}.exactly")))
        }
        (None, false) => errors.extend(validate_alternatives(alternatives, path)),
        (Some(_), false) => errors.push(FieldError::invalid(
            path,
            Value::Null,
            format!("{DETAIL}, but multiple fields are set"),
        )),
    }
    errors
}

fn validate_alternatives(alternatives: &[Value], path: &str) -> Vec<FieldError> {
    let path = format!("{path}.firstAvailable");
    let mut errors = Vec::new();
    errors.extend(checks::max_items(&path, alternatives.len(), MAX_ALTERNATIVES));
    let mut seen = BTreeSet::new();
    for (index, alternative) in alternatives.iter().enumerate() {
        let path = format!("{path}[{index}]");
        let name = text(alternative, "name");
        errors.extend(values::form(format!("{path}.name"), name, names::dns1123_label));
        errors.extend(validate_devices(alternative, &path));
        if !seen.insert(name) {
            errors.push(FieldError::duplicate(path, alternative.clone()));
        }
    }
    errors
}

fn validate_devices(devices: &Value, path: &str) -> Vec<FieldError> {
    let mut errors =
        values::required_form(devices, "deviceClassName", path, names::dns1123_subdomain);
    errors.extend(validate_selectors(devices, &format!("{path}.selectors")));
    let count = number(devices, "count");
    let count_error = |detail: &str| FieldError::invalid(format!("{path}.count"), count, detail);
    match text(devices, "allocationMode") {
        "All" if has(devices, "count") && count != 0 => {
            errors.push(count_error("must not be specified when allocationMode is 'All'"));
        }
        "ExactCount" if count <= 0 => errors.push(count_error("must be greater than zero")),
        "All" | "ExactCount" => {}
        mode => {
            let path = format!("{path}.allocationMode");
            errors.push(FieldError::not_supported(path, mode, &MODES));
        }
    }
    errors.extend(validate_tolerations(devices, path));
    errors
}

/// Validates selectors, except for the syntax of their expressions.
pub fn validate_selectors(holder: &Value, path: &str) -> Vec<FieldError> {
    let selectors = items(holder, "selectors");
    let mut errors = Vec::from_iter(checks::max_items(path, selectors.len(), MAX_SELECTORS));
    for (index, selector) in selectors.iter().enumerate() {
        let path = format!("{path}[{index}].cel");
        if !has(selector, "cel") {
            errors.push(FieldError::required(path, ""));
            continue;
        }
        let expression = text(selector, "cel.expression");
        if expression.is_empty() {
            errors.push(FieldError::required(format!("{path}.expression"), ""));
        } else if expression.len() > MAX_EXPRESSION_BYTES {
            let path = format!("{path}.expression");
            errors.push(FieldError::too_long(path, MAX_EXPRESSION_BYTES));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn fields(request: Value) -> Vec<String> {
        validate(&request, "r").into_iter().map(|error| error.field).collect()
    }

    #[test]
    fn a_request_has_one_form() {
        let exactly = json!({"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": 1});
        assert!(fields(json!({"name": "a", "exactly": exactly})).is_empty());
        assert_eq!(fields(json!({"name": "a"})), ["r"]);
        let mut named = exactly.clone();
        named["name"] = json!("x");
        assert!(fields(json!({"name": "a", "firstAvailable": [named]})).is_empty());
        assert_eq!(
            fields(json!({"name": "a", "exactly": exactly, "firstAvailable": [named]})),
            ["r"]
        );
    }

    #[test]
    fn counts_fit_the_mode() {
        let with = |mode: &str, count: i64| {
            fields(json!({"name": "a", "exactly": {
                "deviceClassName": "gpu", "allocationMode": mode, "count": count}}))
        };
        assert_eq!(with("All", 2), ["r.exactly.count"]);
        assert_eq!(with("ExactCount", -1), ["r.exactly.count"]);
        assert_eq!(with("Some", 1), ["r.exactly.allocationMode"]);
    }
}
