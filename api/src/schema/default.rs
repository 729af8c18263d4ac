//! Normalisation of an object to the form that upstream stores: defaults set, zero values omitted.

use serde_json::{Map, Value};

use super::types::{Default, Field, Presence, Schema, Type};
use super::values::{format_micros, format_seconds, is_zero, json_schema, time, zero};
use crate::quantity::Quantity;

impl Schema {
    /// Sets the table's defaults and normalises the object as decoding it into upstream's Go types
    /// and encoding it again does:
    ///
    /// - null means absent; a zero value that Go omits is dropped (and then takes the default, as
    ///   `protocol: ""` does), while the zero of a pointer is kept (`replicas: 0`);
    /// - what Go always writes is present: `status: {}`, `resources: {}`, `readyReplicas: 0`, and
    ///   null for an unset list, map or time that it always writes;
    /// - quantities are canonical (`0.5` becomes `500m`), and amounts of resources rounded up to
    ///   thousandths (`100u` becomes `1m`); times are in UTC.
    ///
    /// Unknown fields and values of the wrong type are left as they are. Idempotent.
    pub fn default(&self, object: &mut Value) {
        if let Value::Object(members) = object {
            default_members(self, members);
        }
    }
}

fn default_members(schema: &Schema, members: &mut Map<String, Value>) {
    // Conditions depend on siblings, so those get their defaults first.
    let is_conditional =
        |field: &&Field| field.default.as_ref().is_some_and(|default| default.condition.is_some());
    let plain = schema.fields.iter().filter(|field| !is_conditional(field));
    for field in plain.chain(schema.fields.iter().filter(is_conditional)) {
        default_field(field, members);
        if is_resource_list(schema, field)
            && let Some(Value::Object(amounts)) = members.get_mut(field.name)
        {
            amounts.values_mut().for_each(round_amount);
        }
    }
}

/// True for upstream's `ResourceList`. The maps of dynamic resource allocation are of another type
/// and are not rounded.
fn is_resource_list(schema: &Schema, field: &Field) -> bool {
    matches!(&field.kind, Type::Map(kind) if matches!(**kind, Type::Quantity))
        && !schema.name.starts_with("api.resource.")
}

/// Amounts of resources are rounded up to thousandths.
fn round_amount(value: &mut Value) {
    if let Value::String(text) = value
        && let Ok(quantity) = Quantity::parse(text)
    {
        *text = quantity.round_up_to_milli().to_string();
    }
}

fn default_field(field: &Field, members: &mut Map<String, Value>) {
    let is_unset = |value: &Value| {
        // A present but empty struct still gets the defaults of its fields.
        let is_value =
            field.presence != Presence::Pointer && !matches!(field.kind, Type::Object(_));
        value.is_null() || is_value && is_zero(&field.kind, value)
    };
    if members.get(field.name).is_some_and(is_unset) {
        members.remove(field.name);
    }
    if !members.contains_key(field.name) {
        match initial(field, members) {
            Some(value) => members.insert(field.name.to_owned(), value),
            None => return,
        };
    }
    let Some(value) = members.get_mut(field.name) else { return };
    normalise(&field.kind, value);
    if field.presence == Presence::OmitZero && is_zero(&field.kind, value) {
        members.remove(field.name);
    }
}

/// Initial value of an absent field, before its own fields get their defaults.
fn initial(field: &Field, members: &Map<String, Value>) -> Option<Value> {
    if let Some(default) = &field.default
        && holds(default, members)
    {
        return Some(default.value.clone());
    }
    match field.presence {
        Presence::Pointer => None,
        Presence::Always => Some(zero(&field.kind)),
        // Omitted again unless a field in it has a default that is not zero.
        Presence::OmitZero => matches!(field.kind, Type::Object(_)).then(|| zero(&field.kind)),
    }
}

fn holds(default: &Default, members: &Map<String, Value>) -> bool {
    let Some((sibling, values)) = default.condition else { return true };
    match members.get(sibling) {
        Some(Value::String(present)) => values.split('|').any(|value| value == present),
        Some(_) => false,
        None => values.is_empty(),
    }
}

fn normalise(kind: &Type, value: &mut Value) {
    match (kind, value) {
        (Type::Object(entry), value) => entry.schema().default(value),
        (Type::List(element), Value::Array(items)) => {
            items.iter_mut().for_each(|item| normalise_element(element, item));
        }
        (Type::Map(kind), Value::Object(members)) => {
            members.values_mut().for_each(|value| normalise_element(kind, value));
        }
        (Type::Quantity, value) => normalise_quantity(value),
        (Type::Time, Value::String(text)) => {
            if let Some(time) = time(text) {
                *text = format_seconds(time);
            }
        }
        (Type::MicroTime, Value::String(text)) => {
            if let Some(time) = time(text) {
                *text = format_micros(time);
            }
        }
        // Go's decoder ignores line breaks within base64.
        (Type::Bytes, Value::String(text)) => text.retain(|letter| !matches!(letter, '\r' | '\n')),
        (Type::SchemaOrArray | Type::SchemaOrBool | Type::SchemaOrStrings, value) => {
            normalise_json_schemas(value);
        }
        _ => {}
    }
}

/// A null element of a list or map is the zero value.
fn normalise_element(kind: &Type, value: &mut Value) {
    if value.is_null() {
        *value = zero(kind);
    }
    normalise(kind, value);
}

fn normalise_json_schemas(value: &mut Value) {
    match value {
        Value::Object(_) => json_schema().default(value),
        Value::Array(items) => items.iter_mut().for_each(|item| json_schema().default(item)),
        _ => {}
    }
}

fn normalise_quantity(value: &mut Value) {
    let written = match value {
        Value::String(text) => Quantity::parse(text),
        Value::Number(number) => Quantity::parse(&number.to_string()),
        _ => return,
    };
    if let Ok(quantity) = written {
        *value = Value::String(quantity.to_string());
    }
}
