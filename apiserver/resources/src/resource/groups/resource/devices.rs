//! Devices of a ResourceSlice: names, attributes, capacity and taints.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, has, items, map, text};
use objects::validation::{FieldError, names, values};

const MAX_DEVICES: usize = 128;
const MAX_ATTRIBUTES: usize = 32;
const MAX_TEXT_BYTES: usize = 64;
const MAX_TAINTS: usize = 16;
const MAX_CONDITIONS: usize = 4;
const MAX_NAME_BYTES: usize = 32;
const EFFECTS: [&str; 3] = ["NoExecute", "NoSchedule", "None"];
const VALUES: [&str; 8] =
    ["int", "bool", "string", "version", "ints", "bools", "strings", "versions"];

pub fn validate(devices: &[Value], path: &str) -> Vec<FieldError> {
    let mut errors = Vec::from_iter(checks::max_items(path, devices.len(), MAX_DEVICES));
    let mut seen = BTreeSet::new();
    for (index, device) in devices.iter().enumerate() {
        let path = format!("{path}[{index}]");
        let name = text(device, "name");
        errors.extend(values::form(format!("{path}.name"), name, names::dns1123_label));
        errors.extend(validate_facts(device, &path));
        errors.extend(validate_binding(device, &path));
        errors.extend(values::at_most(device, "taints", &path, MAX_TAINTS));
        for (index, taint) in items(device, "taints").iter().enumerate() {
            errors.extend(validate_taint(taint, &format!("{path}.taints[{index}]")));
        }
        errors.extend(checks::unique(&mut seen, path, name));
    }
    errors
}

pub fn validate_taint(taint: &Value, path: &str) -> Vec<FieldError> {
    let key = text(taint, "key");
    let mut errors = values::form(format!("{path}.key"), key, names::qualified_name);
    let value = text(taint, "value");
    errors.extend(values::form(format!("{path}.value"), value, names::label_value));
    errors.extend(FieldError::one_of(&format!("{path}.effect"), text(taint, "effect"), &EFFECTS));
    errors
}

/// Unlike those of pods, they need no key to compare values, and no effect for their seconds.
pub fn validate_tolerations(holder: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::from_iter(values::at_most(holder, "tolerations", path, MAX_TAINTS));
    for (toleration, path) in values::each(holder, "tolerations", path) {
        errors.extend(values::optional_form(toleration, "key", &path, names::qualified_name));
        errors.extend(values::one_of(toleration, "operator", &path, &["Equal", "Exists"]));
        let check: names::NameCheck = match text(toleration, "operator") {
            "Exists" => |_| vec!["must be empty for operator `Exists`".to_owned()],
            _ => names::label_value,
        };
        errors.extend(values::optional_form(toleration, "value", &path, check));
        errors.extend(values::one_of(toleration, "effect", &path, &EFFECTS));
    }
    errors
}

/// Conditions of success and of failure come together.
fn validate_binding(device: &Value, path: &str) -> Vec<FieldError> {
    let (good, bad) = ("bindingConditions", "bindingFailureConditions");
    let (mut errors, mut seen) = (Vec::new(), BTreeSet::new());
    for (list, other) in [(good, bad), (bad, good)] {
        errors.extend(values::at_most(device, list, path, MAX_CONDITIONS));
        if items(device, list).is_empty() && !items(device, other).is_empty() {
            let detail = format!("{list} are required to use {other}");
            errors.push(FieldError::invalid(format!("{path}.{list}"), Value::Null, detail));
        }
        for (condition, path) in values::each(device, list, path) {
            let name = condition.as_str().unwrap_or_default();
            errors.extend(values::form(&path, name, names::qualified_name));
            if !seen.insert((list, name)) {
                errors.push(FieldError::duplicate(path, name));
            } else if seen.contains(&(other, name)) {
                errors.push(FieldError::invalid(
                    path,
                    name,
                    format!("{list} must not overlap with {other}"),
                ));
            }
        }
    }
    errors
}

/// An identifier, which selectors use as a field, with or without a domain.
fn validate_fact_name(name: &str, path: &str) -> Vec<FieldError> {
    const FORM: &str = "a valid C identifier must start with alphabetic character or '_', followed by a \
                        string of alphanumeric characters or '_'";
    let (mut errors, name) = match name.split_once('/') {
        Some((domain, name)) => (super::driver_config::validate_driver(domain, path), name),
        None => (Vec::new(), name),
    };
    let is_word = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if name.is_empty() {
        errors.push(FieldError::invalid(path, name, "the name must not be empty"));
    } else if name.len() > MAX_NAME_BYTES {
        errors.push(FieldError::too_long(path, MAX_NAME_BYTES));
    } else if !is_word || name.starts_with(|first: char| first.is_ascii_digit()) {
        errors.push(FieldError::invalid(path, name, FORM));
    }
    errors
}

fn validate_facts(device: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let count = ["attributes", "capacity"].iter().filter_map(|field| map(device, field));
    let count: usize = count.map(serde_json::Map::len).sum();
    if count > MAX_ATTRIBUTES {
        let detail = format!(
            "the total number of attributes and capacities must not exceed {MAX_ATTRIBUTES}"
        );
        errors.push(FieldError::invalid(path, count, detail));
    }
    for field in ["attributes", "capacity"] {
        for (name, _) in map(device, field).into_iter().flatten() {
            errors.extend(validate_fact_name(name, &format!("{path}.{field}")));
        }
    }
    for (name, attribute) in map(device, "attributes").into_iter().flatten() {
        errors.extend(validate_attribute(attribute, &format!("{path}.attributes[{name}]")));
    }
    errors
}

fn validate_attribute(attribute: &Value, path: &str) -> Vec<FieldError> {
    let given: Vec<&str> = VALUES.into_iter().filter(|kind| has(attribute, kind)).collect();
    let all = VALUES.map(|kind| format!("`{kind}`")).join(", ");
    let mut errors = Vec::new();
    match given.as_slice() {
        [] => {
            errors.push(FieldError::invalid(path, "", format!("must specify one of: {all}")));
        }
        [_] => {}
        more => errors.push(FieldError::invalid(
            path,
            format!("{{{}}}", more.join(", ")),
            format!("must specify exactly one of: {all}"),
        )),
    }
    for kind in ["string", "version"] {
        let path = format!("{path}.{kind}");
        if let Some(value) = at(attribute, kind).and_then(Value::as_str) {
            errors.extend(validate_text(value, kind == "version", path));
        }
    }
    for (list, is_version) in [("strings", false), ("versions", true)] {
        for (index, value) in items(attribute, list).iter().enumerate() {
            let value = value.as_str().unwrap_or_default();
            errors.extend(validate_text(value, is_version, format!("{path}.{list}[{index}]")));
        }
    }
    errors
}

fn validate_text(value: &str, is_version: bool, path: String) -> Option<FieldError> {
    if is_version && !is_semantic_version(value) {
        let detail = "must be a string compatible with semver.org spec 2.0.0";
        return Some(FieldError::invalid(path, value, detail));
    }
    (value.len() > MAX_TEXT_BYTES).then(|| FieldError::too_long(path, MAX_TEXT_BYTES))
}

/// True for `1.2.3`, `1.2.3-rc.1`, `1.2.3+build`.
fn is_semantic_version(text: &str) -> bool {
    let (text, build) = text.split_once('+').map_or((text, None), |(a, b)| (a, Some(b)));
    let (core, early) = text.split_once('-').map_or((text, None), |(a, b)| (a, Some(b)));
    let is_number = |part: &str| {
        !part.is_empty()
            && part.bytes().all(|byte| byte.is_ascii_digit())
            && (part == "0" || !part.starts_with('0'))
    };
    let is_word = |part: &str| {
        !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    let is_early = |part: &str| {
        is_word(part) && (is_number(part) || !part.bytes().all(|byte| byte.is_ascii_digit()))
    };
    core.split('.').count() == 3
        && core.split('.').all(is_number)
        && early.is_none_or(|early| early.split('.').all(is_early))
        && build.is_none_or(|build| build.split('.').all(is_word))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn attributes_have_one_value() {
        let device = |attribute: Value| {
            let devices = json!([{"name": "a", "attributes": {"x": attribute}}]);
            validate(devices.as_array().expect("a list"), "d").len()
        };
        assert_eq!(device(json!({"string": "a"})), 0);
        assert_eq!(device(json!({})), 1);
        assert_eq!(device(json!({"string": "a", "int": 1})), 1);
        assert_eq!(device(json!({"version": "1"})), 1);
        assert_eq!(device(json!({"strings": ["a".repeat(65)]})), 1);
    }

    #[test]
    fn versions_are_semantic() {
        for version in ["1.2.3", "0.0.0-rc.1", "1.2.3-a+b.01"] {
            assert!(is_semantic_version(version), "{version}");
        }
        for version in ["1", "1.2", "01.2.3", "1.2.3-", "1.2.3-01", "a.b.c", "1.2.3+"] {
            assert!(!is_semantic_version(version), "{version}");
        }
    }
}
