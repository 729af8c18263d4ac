//! Normalisation of an object to the form that upstream stores: defaults set, zero values omitted.

use serde_json::{Map, Value};

use super::types::{Default, Field, Presence, Schema, Type};
use super::values::{
    format_micros, format_seconds, is_formatted, is_zero, json_schema, time, zero,
};
use crate::bounds::MAX_VALUES;
use crate::decode::Budget;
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
    ///
    /// No more fields are added than an object may have values. An object that needs more is left
    /// incomplete, and fails the check of its [`Size`](crate::bounds::Size).
    pub fn default(&self, object: &mut Value) {
        default_object(self, object, &Budget::new(MAX_VALUES));
    }
}

fn default_object(schema: &Schema, object: &mut Value, budget: &Budget) {
    if let Value::Object(members) = object {
        default_members(schema, members, budget);
    }
}

/// Walks the members and not the schema, which has many more fields than an object.
fn default_members(schema: &Schema, members: &mut Map<String, Value>, budget: &Budget) {
    let (mut omitted, mut initialized) = (Vec::new(), 0);
    for (name, value) in members.iter_mut() {
        let Some(field) = schema.field(name) else { continue };
        if default_member(schema, field, value, budget) {
            initialized += usize::from(field.is_initialized());
        } else {
            omitted.push(field.name);
        }
    }
    for name in omitted {
        members.remove(name);
    }
    if initialized == schema.initialized.len() {
        return;
    }
    for field in schema.initialized.iter().map(|index| &schema.fields[usize::from(*index)]) {
        if !members.contains_key(field.name)
            && let Some(mut value) = initial(field, |default| holds(default, members))
            && settle(schema, field, &mut value, budget)
            && budget.take()
        {
            members.insert(field.name.to_owned(), value);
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

/// Defaults a member in place. False if it is to be treated as absent.
fn default_member(schema: &Schema, field: &Field, value: &mut Value, budget: &Budget) -> bool {
    // A present but empty struct still gets the defaults of its fields.
    let is_value = field.presence != Presence::Pointer && !matches!(field.kind, Type::Object(_));
    if value.is_null() || is_value && is_zero(&field.kind, value) {
        match initial(field, |_| true) {
            Some(initial) if !field.is_conditional() => *value = initial,
            _ => return false,
        }
    }
    settle(schema, field, value, budget)
}

/// Normalises the value of a field. False if Go omits it.
fn settle(schema: &Schema, field: &Field, value: &mut Value, budget: &Budget) -> bool {
    normalise(&field.kind, value, budget);
    if is_resource_list(schema, field)
        && let Value::Object(amounts) = value
    {
        amounts.values_mut().for_each(round_amount);
    }
    field.presence != Presence::OmitZero || !is_zero(&field.kind, value)
}

/// Initial value of an absent field, before its own fields get their defaults.
fn initial(field: &Field, applies: impl FnOnce(&Default) -> bool) -> Option<Value> {
    if let Some(default) = &field.default
        && applies(default)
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

fn normalise(kind: &Type, value: &mut Value, budget: &Budget) {
    match (kind, value) {
        (Type::Object(entry), value) => default_object(entry.schema(), value, budget),
        (Type::List(element), Value::Array(items)) => {
            items.iter_mut().for_each(|item| normalise_element(element, item, budget));
        }
        (Type::Map(kind), Value::Object(members)) => {
            members.values_mut().for_each(|value| normalise_element(kind, value, budget));
        }
        (Type::Quantity, value) => normalise_quantity(value),
        (Type::Time, Value::String(text)) if !is_formatted(text) => {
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
        (Type::Bytes, Value::String(text)) if has_line_break(text) => {
            text.retain(|letter| !matches!(letter, '\r' | '\n'))
        }
        (Type::SchemaOrArray | Type::SchemaOrBool | Type::SchemaOrStrings, value) => {
            normalise_json_schemas(value, budget);
        }
        _ => {}
    }
}

/// Without an early exit the loop takes many bytes at a time, unlike the removal.
fn has_line_break(text: &str) -> bool {
    text.bytes().fold(false, |found, byte| found | (byte == b'\r') | (byte == b'\n'))
}

/// A null element of a list or map is the zero value.
fn normalise_element(kind: &Type, value: &mut Value, budget: &Budget) {
    if value.is_null() {
        *value = zero(kind);
    }
    normalise(kind, value, budget);
}

fn normalise_json_schemas(value: &mut Value, budget: &Budget) {
    match value {
        Value::Object(_) => default_object(json_schema(), value, budget),
        Value::Array(items) => {
            items.iter_mut().for_each(|item| default_object(json_schema(), item, budget))
        }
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
