//! Reading a schema from the JSON of a definition (`openAPIV3Schema`).
//!
//! The definition was validated when it was written. One that came with a store of another origin may
//! have what is not supported; that is left out, and more is allowed then.

use std::sync::Arc;

use base::order::Order;
use serde_json::{Map, Value};

use super::share::Shared;
use super::types::{Additional, Limits, ListType, Pattern, Schema, Type};
use crate::custom_resource::validation::format;
use objects::fields::{flag, items, map, text};

impl Schema {
    pub fn read(json: &Value) -> Arc<Schema> {
        Arc::new(Schema { is_root: true, ..Self::read_part(json) })
    }

    /// A schema of its own, for a check of a part of a definition.
    pub fn read_part(json: &Value) -> Schema {
        read(json, false, &mut Shared::default())
    }
}

fn read(json: &Value, in_open: bool, shared: &mut Shared) -> Schema {
    let preserves_unknown = flag(json, "x-kubernetes-preserve-unknown-fields");
    let applies_unknown = in_open || preserves_unknown;
    let kind = match text(json, "type") {
        _ if flag(json, "x-kubernetes-int-or-string") => Type::IntOrString,
        "object" => Type::Object,
        "array" => Type::Array,
        "string" => Type::String,
        "integer" => Type::Integer,
        "number" => Type::Number,
        "boolean" => Type::Boolean,
        _ => Type::Any,
    };
    let mut properties: Vec<(Box<str>, Arc<Schema>)> = members(json, "properties")
        .map(|(name, property)| {
            let property = read(property, applies_unknown, shared);
            (name.as_str().into(), shared.share(property))
        })
        .collect();
    properties.order_by(|(a, _), (b, _)| a.cmp(b));
    let limits = limits(json, kind, shared);
    Schema {
        kind,
        nullable: flag(json, "nullable"),
        preserves_unknown,
        applies_unknown,
        is_root: false,
        embedded: flag(json, "x-kubernetes-embedded-resource"),
        atomic: text(json, "x-kubernetes-map-type") == "atomic",
        list: match text(json, "x-kubernetes-list-type") {
            "set" => ListType::Set,
            "map" => ListType::Map(names(json, "x-kubernetes-list-map-keys")),
            _ => ListType::Atomic,
        },
        properties: properties.into(),
        additional: match json.get("additionalProperties") {
            Some(Value::Bool(true)) => Additional::Any,
            Some(Value::Bool(false)) => Additional::Refused,
            Some(values @ Value::Object(_)) => {
                let values = read(values, applies_unknown, shared);
                Additional::Values(shared.share(values))
            }
            _ => Additional::Undefined,
        },
        items: json.get("items").filter(|items| items.is_object()).map(|items| {
            let items = read(items, applies_unknown, shared);
            shared.share(items)
        }),
        default: json.get("default").filter(|default| !default.is_null()).cloned().map(Box::new),
        limits: (limits != Limits::default()).then(|| Box::new(limits)),
    }
}

fn limits(json: &Value, kind: Type, shared: &mut Shared) -> Limits {
    let number = |name: &str| json.get(name).and_then(Value::as_f64);
    let count = |name: &str| json.get(name).and_then(Value::as_i64);
    let mut parts =
        |name: &str| items(json, name).iter().map(|part| read(part, false, shared)).collect();
    let (all_of, any_of, one_of) = (parts("allOf"), parts("anyOf"), parts("oneOf"));
    let values = items(json, "enum");
    Limits {
        format: format::known(kind, text(json, "format")),
        maximum: number("maximum"),
        exclusive_maximum: flag(json, "exclusiveMaximum"),
        minimum: number("minimum"),
        exclusive_minimum: flag(json, "exclusiveMinimum"),
        multiple_of: number("multipleOf"),
        max_length: count("maxLength"),
        min_length: count("minLength"),
        pattern: Some(text(json, "pattern")).filter(|text| !text.is_empty()).map(Pattern::new),
        max_items: count("maxItems"),
        min_items: count("minItems"),
        max_properties: count("maxProperties"),
        min_properties: count("minProperties"),
        enumeration: (!values.is_empty()).then(|| values.into()),
        required: names(json, "required"),
        all_of,
        any_of,
        one_of,
        not: json
            .get("not")
            .filter(|not| not.is_object())
            .map(|not| Box::new(read(not, false, shared))),
    }
}

fn names(json: &Value, field: &str) -> Box<[Box<str>]> {
    items(json, field).iter().filter_map(Value::as_str).map(Into::into).collect()
}

fn members<'a>(json: &'a Value, field: &str) -> impl Iterator<Item = (&'a String, &'a Value)> {
    map(json, field).into_iter().flat_map(Map::iter)
}
