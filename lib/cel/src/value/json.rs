//! Between JSON and values.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Map as JsonMap, Value as Json};

use super::time::{self, Timestamp};
use super::{Key, List, Map, Outcome, Room, Text, Value};
use crate::failure::Failure;
use crate::schema::{Schema, Shape};

/// The value of JSON as its schema has it; without one, as JSON shows it.
pub fn read<'a>(json: &'a Json, schema: Option<&'a Schema>) -> Outcome<'a> {
    let Some(schema) = schema else { return Ok(plain(json, None)) };
    if json.is_null() && !matches!(schema.shape(), Shape::Any) {
        return match schema.is_nullable() {
            true => Ok(Value::Null),
            false => Err(Failure::new("invalid data, got null for schema with nullable=false")),
        };
    }
    let value = match (schema.shape(), json) {
        (Shape::Any, json) => plain(json, None),
        (Shape::Bool, Json::Bool(value)) => Value::Bool(*value),
        (Shape::Int, Json::Number(number)) => match (number.as_i64(), number.as_f64()) {
            (Some(int), _) => Value::Int(int),
            (None, Some(double)) if double.fract() == 0.0 => Value::Int(double as i64),
            _ => return wrong("int", json),
        },
        (Shape::Double, Json::Number(number)) => Value::Double(number.as_f64().unwrap_or(f64::NAN)),
        (Shape::List(..), Json::Array(items)) => {
            Value::List(List::Json { items, schema: Some(schema) })
        }
        (Shape::Map(_) | Shape::Object(_) | Shape::Open(_), Json::Object(_)) => {
            plain(json, Some(schema))
        }
        (Shape::String, Json::String(text)) => Value::String(Text::Borrowed(text)),
        (shape, Json::String(text)) => {
            return formatted(shape, text).unwrap_or_else(|| wrong(shape.word(), json));
        }
        (shape, json) => return wrong(shape.word(), json),
    };
    Ok(value)
}

fn plain<'a>(json: &'a Json, schema: Option<&'a Schema>) -> Value<'a> {
    match json {
        Json::Null => Value::Null,
        Json::Bool(value) => Value::Bool(*value),
        Json::Number(number) => match number.as_i64() {
            Some(int) => Value::Int(int),
            None => Value::Double(number.as_f64().unwrap_or(f64::NAN)),
        },
        Json::String(text) => Value::String(Text::Borrowed(text)),
        Json::Array(items) => Value::List(List::Json { items, schema }),
        Json::Object(entries) => Value::Map(Map::Json { entries, schema }),
    }
}

fn wrong<'a>(wanted: &str, json: &Json) -> Outcome<'a> {
    let found = match json {
        Json::Null => "null",
        Json::Bool(_) => "bool",
        Json::Number(_) => "number",
        Json::String(_) => "string",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
    };
    Err(Failure::new(format!("invalid data, expected {wanted}, got {found}")))
}

/// Texts with a format; `None` where the schema wants no text.
fn formatted<'a>(shape: &Shape, text: &str) -> Option<Outcome<'a>> {
    let or = |value: Option<Value<'a>>, what: &str| {
        Some(value.ok_or_else(|| Failure::new(format!("Invalid {what} {text}"))))
    };
    match shape {
        Shape::Bytes => {
            let bytes = BASE64.decode(text.trim_end_matches('\n')).ok();
            or(bytes.map(|bytes| Value::Bytes(bytes.into())), "byte formatted string")
        }
        Shape::Date => or(Timestamp::date(text).map(Value::Timestamp), "date formatted string"),
        Shape::DateTime => {
            or(Timestamp::parse(text).map(Value::Timestamp), "date-time formatted string")
        }
        Shape::Duration => or(time::loose_duration(text).map(Value::Duration), "duration"),
        _ => None,
    }
}

impl Shape {
    fn word(&self) -> &'static str {
        match self {
            Shape::Any => "a value",
            Shape::Bool => "bool",
            Shape::Int => "int",
            Shape::Double => "float",
            Shape::List(..) => "an array",
            Shape::Map(_) | Shape::Object(_) | Shape::Open(_) => "a map",
            Shape::String
            | Shape::Bytes
            | Shape::Date
            | Shape::DateTime
            | Shape::Duration
            | Shape::Library(_) => "string",
        }
    }
}

impl Value<'_> {
    /// The value as JSON; an error if it has none, as an address or a map with numbers as keys.
    pub fn to_json(&self) -> Result<Json, Failure> {
        self.written(&mut Room::default())
    }

    fn written(&self, room: &mut Room) -> Result<Json, Failure> {
        let text = match self {
            Value::List(List::Json { items, .. }) => {
                return items.iter().map(|item| copied(item, room)).collect();
            }
            Value::Map(Map::Json { entries, .. }) => return copied_entries(entries, room),
            Value::List(list) => return list.iter().map(|item| item?.written(room)).collect(),
            Value::Map(map) => return written_entries(map, room),
            Value::Optional(Some(value)) => return value.written(room),
            Value::Null | Value::Optional(None) => return Ok(Json::Null),
            Value::Bool(value) => return Ok(Json::Bool(*value)),
            Value::Int(value) => return Ok((*value).into()),
            Value::Uint(value) => return Ok((*value).into()),
            Value::Double(value) => return Ok((*value).into()),
            Value::String(text) => text.to_string(),
            Value::Bytes(bytes) => BASE64.encode(bytes),
            Value::Timestamp(time) => time.to_string(),
            Value::Duration(nanos) => time::shown(*nanos),
            Value::Quantity(quantity) => quantity.to_string(),
            other => {
                let name = other.type_name();
                return Err(Failure::new(format!("a {name} cannot be converted to JSON")));
            }
        };
        room.take(text.len())?;
        Ok(Json::String(text))
    }
}

fn written_entries(map: &Map, room: &mut Room) -> Result<Json, Failure> {
    let mut entries = JsonMap::new();
    for key in map.keys() {
        let value = map.get(&key).unwrap_or(Ok(Value::Null))?.written(room)?;
        let Key::String(name) = key else {
            return Err(Failure::new("map key is not a string"));
        };
        room.take(name.len())?;
        entries.insert(name.to_string(), value);
    }
    Ok(Json::Object(entries))
}

/// An expression can refer to the same JSON many times, so that a copy needs room too.
fn copied(json: &Json, room: &mut Room) -> Result<Json, Failure> {
    room.take(1)?;
    match json {
        Json::Array(items) => items.iter().map(|item| copied(item, room)).collect(),
        Json::Object(entries) => copied_entries(entries, room),
        Json::String(text) => {
            room.take(text.len())?;
            Ok(json.clone())
        }
        other => Ok(other.clone()),
    }
}

fn copied_entries(entries: &JsonMap<String, Json>, room: &mut Room) -> Result<Json, Failure> {
    let mut copy = JsonMap::new();
    for (name, value) in entries {
        room.take(name.len())?;
        copy.insert(name.clone(), copied(value, room)?);
    }
    Ok(Json::Object(copy))
}
