//! Check of the keywords of a schema: which ones are supported, and which belong together.

use serde_json::{Map, Value};

use objects::fields::{at, flag, items, map, text};
use objects::validation::FieldError;

const TYPES: [&str; 6] = ["array", "boolean", "integer", "number", "object", "string"];
const TYPE_AND_METADATA: [&str; 3] = ["metadata", "kind", "apiVersion"];

/// The position of a schema.
#[derive(Clone, Copy)]
struct Place<'a> {
    is_root: bool,
    in_metadata: bool,
    /// Set where defaults are not allowed.
    no_defaults: Option<&'a str>,
}

pub(super) fn check(schema: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let place = Place { is_root: true, in_metadata: false, no_defaults: None };
    check_at(schema, path, place, &mut errors);
    errors
}

fn check_at(schema: &Value, path: &str, place: Place<'_>, errors: &mut Vec<FieldError>) {
    errors.extend(check_supported(schema, path, place));
    let inner = Place { is_root: false, ..place };
    if let Some(values) = at(schema, "additionalProperties") {
        let path = format!("{path}.additionalProperties");
        let has_properties = map(schema, "properties").is_some_and(|all| !all.is_empty());
        if has_properties && *values != Value::Bool(true) {
            let detail = "additionalProperties and properties are mutual exclusive";
            errors.push(FieldError::forbidden(path.as_str(), detail));
        }
        let reason = "inside additionalProperties applying to object metadata";
        let no_defaults = if place.in_metadata { Some(reason) } else { place.no_defaults };
        if values.is_object() {
            check_at(values, &path, Place { no_defaults, ..inner }, errors);
        }
    }
    let is_resource = place.is_root || flag(schema, "x-kubernetes-embedded-resource");
    for (name, property) in map(schema, "properties").into_iter().flatten() {
        let in_metadata = is_resource && TYPE_AND_METADATA.contains(&name.as_str());
        let reason = format!("in top-level {name}");
        let no_defaults =
            if place.is_root && in_metadata { Some(reason.as_str()) } else { place.no_defaults };
        let place = Place { in_metadata: in_metadata || place.in_metadata, no_defaults, ..inner };
        check_at(property, &format!("{path}.properties[{name}]"), place, errors);
    }
    if let Some(not) = at(schema, "not") {
        check_at(not, &format!("{path}.not"), inner, errors);
    }
    for field in ["allOf", "oneOf", "anyOf"] {
        for (index, part) in items(schema, field).iter().enumerate() {
            check_at(part, &format!("{path}.{field}[{index}]"), inner, errors);
        }
    }
    if let Some(items) = at(schema, "items").filter(|items| items.is_object()) {
        check_at(items, &format!("{path}.items"), inner, errors);
    }
    errors.extend(check_merge_types(schema, path));
    errors.extend(check_list_map(schema, path));
}

fn check_supported(schema: &Value, path: &str, place: Place<'_>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let kind = text(schema, "type");
    if !kind.is_empty() && !TYPES.contains(&kind) {
        errors.push(FieldError::not_supported(format!("{path}.type"), kind, &TYPES));
    }
    if let (Some(_), Some(reason)) = (at(schema, "default"), place.no_defaults) {
        let detail = format!("must not be set {reason}");
        errors.push(FieldError::forbidden(format!("{path}.default"), detail));
    }
    for keyword in
        ["id", "additionalItems", "patternProperties", "definitions", "dependencies", "$ref"]
    {
        if at(schema, keyword).is_some_and(|value| *value != "") {
            let detail = format!("{keyword} is not supported");
            errors.push(FieldError::forbidden(format!("{path}.{keyword}"), detail));
        }
    }
    if kind == "null" {
        let detail = "type cannot be set to null, use nullable as an alternative";
        errors.push(FieldError::forbidden(format!("{path}.type"), detail));
    }
    if schema.get("items").is_some_and(Value::is_array) {
        let detail = "items must be a schema object and not an array";
        errors.push(FieldError::forbidden(format!("{path}.items"), detail));
    }
    if place.in_metadata && flag(schema, "x-kubernetes-embedded-resource") {
        let path = format!("{path}.x-kubernetes-embedded-resource");
        errors.push(FieldError::forbidden(path, "must not be used inside of resource meta"));
    }
    if flag(schema, "uniqueItems") {
        let detail =
            "uniqueItems cannot be set to true since the runtime complexity becomes quadratic";
        errors.push(FieldError::forbidden(format!("{path}.uniqueItems"), detail));
    }
    const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";
    if schema.get(PRESERVE) == Some(&Value::Bool(false)) {
        let detail = "must be true or undefined";
        errors.push(FieldError::invalid(format!("{path}.{PRESERVE}"), false, detail));
    }
    errors
}

/// Checks `x-kubernetes-map-type` and `x-kubernetes-list-type`.
fn check_merge_types(schema: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let kind = text(schema, "type");
    for (keyword, expected, supported) in [
        ("x-kubernetes-map-type", "object", &["atomic", "granular"][..]),
        ("x-kubernetes-list-type", "array", &["atomic", "set", "map"]),
    ] {
        let Some(merge) = at(schema, keyword).and_then(Value::as_str) else { continue };
        let detail = format!("must be {expected} if {keyword} is specified");
        if kind != expected {
            errors.push(match kind {
                "" => FieldError::required(format!("{path}.type"), detail),
                kind => FieldError::invalid(format!("{path}.type"), kind, detail),
            });
        } else if merge == "set" {
            errors.extend(check_set_items(schema, path));
        }
        if !supported.contains(&merge) {
            errors.push(FieldError::not_supported(format!("{path}.{keyword}"), merge, supported));
        }
    }
    errors
}

/// Elements of a set are compared as a whole.
fn check_set_items(schema: &Value, path: &str) -> Option<FieldError> {
    let (keyword, merge) = match text(schema, "items.type") {
        "array" => ("x-kubernetes-list-type", text(&schema["items"], "x-kubernetes-list-type")),
        "object" => ("x-kubernetes-map-type", text(&schema["items"], "x-kubernetes-map-type")),
        _ => return None,
    };
    let is_atomic = merge == "atomic" || merge.is_empty() && keyword == "x-kubernetes-list-type";
    (!is_atomic).then(|| {
        let value = schema["items"].get("x-kubernetes-list-type").cloned().unwrap_or_default();
        let detail = "must be atomic as item of a list with x-kubernetes-list-type=set";
        FieldError::invalid(format!("{path}.items.{keyword}"), value, detail)
    })
}

/// Checks the keys of a list whose elements have an identity.
fn check_list_map(schema: &Value, path: &str) -> Vec<FieldError> {
    const KEYS: &str = "x-kubernetes-list-map-keys";
    const TYPE: &str = "x-kubernetes-list-type";
    let mut errors = Vec::new();
    let keys: Vec<&str> = items(schema, KEYS).iter().filter_map(Value::as_str).collect();
    let list_type = text(schema, TYPE);
    if !keys.is_empty() && list_type != "map" {
        let detail = format!("must be map if {KEYS} is non-empty");
        errors.push(match list_type {
            "" => FieldError::required(format!("{path}.{TYPE}"), detail),
            other => FieldError::invalid(format!("{path}.{TYPE}"), other, detail),
        });
    }
    let Some(item) = at(schema, "items").filter(|items| items.is_object()) else {
        if list_type == "map" {
            let detail = format!("must have a schema if {TYPE} is map");
            errors.push(FieldError::required(format!("{path}.items"), detail));
        }
        return errors;
    };
    if list_type == "map" {
        if keys.is_empty() {
            let detail = format!("must not be empty if {TYPE} is map");
            errors.push(FieldError::required(format!("{path}.{KEYS}"), detail));
        }
        errors.extend(check_keys(&keys, item, path));
    }
    if matches!(list_type, "map" | "set") && flag(item, "nullable") {
        let detail = format!("cannot be nullable when {TYPE} is {list_type}");
        errors.push(FieldError::forbidden(format!("{path}.items.nullable"), detail));
    }
    if list_type == "map" {
        errors.extend(check_key_values(&keys, item, path));
    }
    errors
}

fn check_keys(keys: &[&str], item: &Value, path: &str) -> Vec<FieldError> {
    let kind = text(item, "type");
    if kind != "object" {
        let detail = "must be object if parent array's x-kubernetes-list-type is map";
        return vec![FieldError::invalid(format!("{path}.items.type"), kind, detail)];
    }
    let keys_fault = |detail: &str| {
        FieldError::invalid(format!("{path}.x-kubernetes-list-map-keys"), keys.to_vec(), detail)
    };
    let mut errors = Vec::new();
    for (index, key) in keys.iter().enumerate() {
        match properties(item).and_then(|properties| properties.get(*key)) {
            None => errors.push(keys_fault("entries must all be names of item properties")),
            Some(property) if matches!(text(property, "type"), "array" | "object") => {
                let path = format!("{path}.items.properties[{key}].type");
                let detail =
                    "must be a scalar type if parent array's x-kubernetes-list-type is map";
                errors.push(FieldError::invalid(path, kind, detail));
            }
            Some(_) => {}
        }
        if keys[..index].contains(key) {
            errors.push(keys_fault("must not contain duplicate entries"));
        }
    }
    errors
}

/// Each element has a value for each key.
fn check_key_values(keys: &[&str], item: &Value, path: &str) -> Vec<FieldError> {
    const KEY: &str = "this property is in x-kubernetes-list-map-keys, so it";
    let mut errors = Vec::new();
    for key in keys {
        let Some(property) = properties(item).and_then(|properties| properties.get(*key)) else {
            continue;
        };
        let path = format!("{path}.items.properties[{key}]");
        let is_required = items(item, "required").iter().any(|required| required == key);
        if !is_required && at(property, "default").is_none() {
            let detail = format!("{KEY} must have a default or be a required property");
            errors.push(FieldError::required(format!("{path}.default"), detail));
        }
        if flag(property, "nullable") {
            let detail = format!("{KEY} cannot be nullable");
            errors.push(FieldError::forbidden(format!("{path}.nullable"), detail));
        }
    }
    errors
}

fn properties(schema: &Value) -> Option<&Map<String, Value>> {
    map(schema, "properties")
}
