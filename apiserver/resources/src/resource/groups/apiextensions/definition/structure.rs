//! Check that a schema is structural: each field has a type outside of `allOf`, `anyOf`, `oneOf` and
//! `not`, and those only restrict its value. Only then it is known what to prune.

use base::order::Order;
use serde_json::{Map, Value, json};

use crate::regular_expression;
use objects::fields::{at, flag, items, map, text};
use objects::validation::{FieldError, values};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Root,
    Item,
    Field,
}

/// Names a keyword that structural schemas cannot have, if the schema has one.
pub(super) fn unsupported(schema: &Value) -> Option<String> {
    for keyword in [
        "id",
        "$schema",
        "$ref",
        "patternProperties",
        "dependencies",
        "additionalItems",
        "definitions",
    ] {
        if at(schema, keyword).is_some_and(|value| *value != json!("") && *value != json!({})) {
            let name = if keyword == "$schema" { "schema" } else { keyword };
            return Some(format!("OpenAPIV3Schema '{name}' is not supported"));
        }
    }
    if schema.get("items").is_some_and(Value::is_array) {
        return Some("OpenAPIV3Schema 'items' must be a schema, but is an array".to_owned());
    }
    if schema.get("x-kubernetes-preserve-unknown-fields") == Some(&Value::Bool(false)) {
        return Some("'x-kubernetes-preserve-unknown-fields' must be true or undefined".to_owned());
    }
    let single =
        ["items", "not", "additionalProperties"].into_iter().filter_map(|field| schema.get(field));
    let lists = ["allOf", "anyOf", "oneOf"].into_iter().flat_map(|field| items(schema, field));
    let properties = map(schema, "properties").into_iter().flat_map(Map::values);
    single.chain(lists).chain(properties).filter(|inner| inner.is_object()).find_map(unsupported)
}

/// Errors, sorted by their text as upstream does.
pub(super) fn check(schema: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    check_node(schema, Level::Root, path, &mut errors);
    check_counterparts(schema, Some(schema), path, path, &mut errors);
    errors.order_by_key(ToString::to_string);
    errors
}

fn check_node(schema: &Value, level: Level, path: &str, errors: &mut Vec<FieldError>) {
    let kind = text(schema, "type");
    match at(schema, "items") {
        Some(items) => check_node(items, Level::Item, &format!("{path}.items"), errors),
        None if kind == "array" => {
            errors.push(FieldError::required(format!("{path}.items"), "must be specified"));
        }
        None => {}
    }
    for (name, property) in map(schema, "properties").into_iter().flatten() {
        check_node(property, Level::Field, &format!("{path}.properties[{name}]"), errors);
    }
    let additional = format!("{path}.additionalProperties");
    if let Some(values) = at(schema, "additionalProperties") {
        if level == Level::Root {
            errors.push(FieldError::forbidden(additional.as_str(), "must not be used at the root"));
        }
        if values.is_object() {
            check_node(values, Level::Field, &additional, errors);
        }
    }
    let embedded = flag(schema, "x-kubernetes-embedded-resource");
    let preserves = flag(schema, "x-kubernetes-preserve-unknown-fields");
    let int_or_string = flag(schema, "x-kubernetes-int-or-string");
    for (field, is_set) in [
        ("x-kubernetes-preserve-unknown-fields", preserves),
        ("x-kubernetes-embedded-resource", embedded),
    ] {
        if is_set && int_or_string {
            let detail = "must be false if x-kubernetes-int-or-string is true";
            errors.push(FieldError::invalid(format!("{path}.{field}"), true, detail));
        }
    }
    check_values(schema, path, errors);
    let type_path = format!("{path}.type");
    if embedded && kind != "object" {
        let detail = "must be object if x-kubernetes-embedded-resource is true";
        errors.push(match kind {
            "" => FieldError::required(type_path.as_str(), detail),
            kind => FieldError::invalid(type_path.as_str(), kind, detail),
        });
    } else if kind.is_empty() && !int_or_string && !preserves {
        let place = match level {
            Level::Root => "at the root",
            Level::Item => "for specified array items",
            Level::Field => "for specified object fields",
        };
        errors.push(FieldError::required(type_path.as_str(), format!("must not be empty {place}")));
    }
    if embedded && at(schema, "additionalProperties").is_some() {
        let detail = "must not be used if x-kubernetes-embedded-resource is set";
        errors.push(FieldError::forbidden(additional, detail));
    }
    if level == Level::Root && !kind.is_empty() && kind != "object" {
        errors.push(FieldError::invalid(type_path, kind, "must be object at the root"));
    }
    if level == Level::Root || embedded {
        check_type_and_metadata(schema, level, path, errors);
    }
    if embedded && !preserves && map(schema, "properties").is_none_or(Map::is_empty) {
        let detail = "must not be empty if x-kubernetes-embedded-resource is true without \
                      x-kubernetes-preserve-unknown-fields";
        errors.push(FieldError::required(format!("{path}.properties"), detail));
    }
}

/// apiVersion and kind are strings; metadata is an object, of which the name may be restricted.
fn check_type_and_metadata(schema: &Value, level: Level, path: &str, errors: &mut Vec<FieldError>) {
    let property =
        |name: &str| map(schema, "properties").and_then(|properties| properties.get(name));
    for (name, expected) in [("kind", "string"), ("apiVersion", "string"), ("metadata", "object")] {
        let Some(kind) = property(name).map(|property| text(property, "type")) else { continue };
        if kind != expected {
            let path = format!("{path}.properties[{name}].type");
            errors.push(FieldError::invalid(path, kind, format!("must be {expected}")));
        }
    }
    let Some(metadata) = property("metadata").filter(|_| level == Level::Root) else { return };
    let is_name = |name: &String| name == "name" || name == "generateName";
    let restricts_more =
        metadata.as_object().into_iter().flatten().any(|(keyword, value)| match keyword.as_str() {
            "type" | "default" => false,
            "properties" => value.as_object().is_some_and(|fields| !fields.keys().all(is_name)),
            _ => true,
        });
    if restricts_more {
        let detail = "must not specify anything other than name and generateName, but metadata is \
                      implicitly specified";
        errors.push(FieldError::forbidden(format!("{path}.properties[metadata]"), detail));
    }
}

/// The restrictions of a node: what is in `anyOf` and the like, and the pattern.
fn check_values(schema: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let either = json!([{"type": "integer"}, {"type": "string"}]);
    for field in ["anyOf", "allOf", "oneOf"] {
        // Types are allowed in the two forms that say "integer or string".
        if field == "anyOf" && schema.get(field) == Some(&either) {
            continue;
        }
        for (inner, path) in values::each(schema, field, path) {
            check_nested(inner, &path, errors);
        }
    }
    if let Some(not) = at(schema, "not") {
        check_nested(not, &format!("{path}.not"), errors);
    }
    let pattern = text(schema, "pattern");
    if let Err(error) = regular_expression::compile(pattern) {
        let detail = format!("must be a valid regular expression, but isn't: {error}");
        errors.push(FieldError::invalid(format!("{path}.pattern"), pattern, detail));
    }
}

fn check_nested(schema: &Value, path: &str, errors: &mut Vec<FieldError>) {
    const EMPTY: &str = "must be empty to be structural";
    const UNDEFINED: &str = "must be undefined to be structural";
    const FALSE: &str = "must be false to be structural";
    check_values(schema, path, errors);
    if let Some(items) = at(schema, "items") {
        check_nested(items, &format!("{path}.items"), errors);
    }
    for (name, property) in map(schema, "properties").into_iter().flatten() {
        let path = format!("{path}.properties[{name}]");
        check_nested(property, &path, errors);
        if name == "metadata" {
            errors.push(FieldError::forbidden(path, "must not be specified in a nested context"));
        }
    }
    for (keyword, detail) in [
        ("type", EMPTY),
        ("additionalProperties", UNDEFINED),
        ("default", UNDEFINED),
        ("title", EMPTY),
        ("description", EMPTY),
        ("nullable", FALSE),
        ("x-kubernetes-preserve-unknown-fields", FALSE),
        ("x-kubernetes-embedded-resource", FALSE),
        ("x-kubernetes-int-or-string", FALSE),
        ("x-kubernetes-list-map-keys", EMPTY),
        ("x-kubernetes-list-type", UNDEFINED),
        ("x-kubernetes-map-type", UNDEFINED),
        ("x-kubernetes-validations", EMPTY),
    ] {
        let is_unset =
            |value: &Value| *value == json!("") || *value == json!(false) || *value == json!([]);
        if at(schema, keyword).is_some_and(|value| !is_unset(value)) {
            errors.push(FieldError::forbidden(format!("{path}.{keyword}"), detail));
        }
    }
}

/// Fields that `allOf` and the like restrict at the root must exist in the schema itself.
fn check_counterparts(
    nested: &Value,
    schema: Option<&Value>,
    path: &str,
    nested_path: &str,
    errors: &mut Vec<FieldError>,
) {
    let Some(schema) = schema else {
        let detail = format!("because it is defined in {nested_path}");
        return errors.push(FieldError::required(path, detail));
    };
    let lists = ["allOf", "anyOf", "oneOf"].into_iter().flat_map(|field| {
        let parts = items(nested, field).iter().enumerate();
        parts.map(move |(index, part)| (format!("{nested_path}.{field}[{index}]"), part))
    });
    let not = at(nested, "not").map(|not| (format!("{nested_path}.not"), not));
    for (nested_path, part) in not.into_iter().chain(lists) {
        if let Some(items) = at(part, "items") {
            let (path, nested_path) = (format!("{path}.items"), format!("{nested_path}.items"));
            check_counterparts(items, at(schema, "items"), &path, &nested_path, errors);
        }
        for (name, property) in map(part, "properties").into_iter().flatten() {
            let known = map(schema, "properties").and_then(|properties| properties.get(name));
            let step = format!("properties[{name}]");
            let (path, nested_path) = (format!("{path}.{step}"), format!("{nested_path}.{step}"));
            check_counterparts(property, known, &path, &nested_path, errors);
        }
        check_counterparts(part, Some(schema), path, &nested_path, errors);
    }
}
