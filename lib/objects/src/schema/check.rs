//! Type checks of an object against its schema.

use std::fmt::Write;

use serde_json::Value;

use super::types::{Schema, Type};
use super::values::{json_schema, time};
use crate::golang::{Alphabet, base64_fault, time_fault};
use crate::quantity::Quantity;

/// A value of the wrong type or format, with the message of upstream's decoder, which omits list
/// indices.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TypeError {
    #[error(
        "json: cannot unmarshal {found} into Go struct field {type_name}.{path} of type {expected}"
    )]
    Type {
        /// `spec.containers[0].image`.
        path: String,
        /// The Go struct that has the field: `Container`.
        type_name: &'static str,
        /// `string`, `number`, `number 1.5`, `bool`, `object`, `array`.
        found: String,
        expected: String,
    },
    #[error("json: cannot unmarshal {found} into Go value of type {expected}")]
    Root { found: String, expected: String },
    /// Upstream does not name the field.
    #[error("{message} ({path})")]
    Form { path: String, message: String },
}

impl TypeError {
    /// Path in the object; empty for the object itself.
    pub fn path(&self) -> &str {
        match self {
            TypeError::Type { path, .. } | TypeError::Form { path, .. } => path,
            TypeError::Root { .. } => "",
        }
    }
}

impl Schema {
    /// The first value that upstream's decoder would refuse by JSON type or format. Null fits any
    /// type; unknown fields are skipped.
    pub fn check_types(&self, object: &Value) -> Result<(), TypeError> {
        self.check_fields(object).map(drop)
    }

    /// As `check_types`, and returns true if there are unknown fields.
    pub fn check_fields(&self, object: &Value) -> Result<bool, TypeError> {
        if object.is_object() {
            let path = String::with_capacity(128);
            let mut position = Position { schema: self, path, has_unknown: false };
            return position.check_members(object).map(|()| position.has_unknown);
        }
        let mut parts = self.name.rsplitn(3, '.');
        let name = parts.next().unwrap_or_default();
        let package = parts.next().unwrap_or_default();
        Err(TypeError::Root {
            found: type_name(object).to_owned(),
            expected: format!("{package}.{name}"),
        })
    }
}

/// Current position of the check.
struct Position<'a> {
    /// The definition that has the current field.
    schema: &'a Schema,
    path: String,
    has_unknown: bool,
}

impl<'a> Position<'a> {
    fn check_members(&mut self, object: &Value) -> Result<(), TypeError> {
        let Value::Object(members) = object else { return Ok(()) };
        for (name, value) in members {
            let Some(field) = self.schema.field(name) else {
                self.has_unknown = true;
                continue;
            };
            let length = self.path.len();
            if length > 0 {
                self.path.push('.');
            }
            self.path.push_str(name);
            self.check(&field.kind, value)?;
            self.path.truncate(length);
        }
        Ok(())
    }

    fn check(&mut self, kind: &Type, value: &Value) -> Result<(), TypeError> {
        match (kind, value) {
            (_, Value::Null)
            | (Type::String, Value::String(_))
            | (Type::Bool, Value::Bool(_))
            | (Type::Double, Value::Number(_))
            | (Type::Fields, Value::Object(_))
            | (Type::SchemaOrBool, Value::Bool(_))
            | (Type::Json | Type::RawExtension, _) => Ok(()),
            (Type::Int64, Value::Number(number)) if number.is_i64() => Ok(()),
            (Type::Int32, Value::Number(number)) if fits_int32(number) => Ok(()),
            (Type::IntOrString, Value::String(_)) => Ok(()),
            (Type::IntOrString, Value::Number(number)) if fits_int32(number) => Ok(()),
            (Type::Quantity, Value::String(text)) => self.check_quantity(text),
            (Type::Quantity, Value::Number(number)) => self.check_quantity(&number.to_string()),
            (Type::Time, Value::String(text)) => self.check_time(text, false),
            (Type::MicroTime, Value::String(text)) => self.check_time(text, true),
            (Type::Bytes, Value::String(text)) => base64_fault(text, Alphabet::Standard)
                .map_or(Ok(()), |fault| Err(self.malformed(fault))),
            (Type::Object(entry), Value::Object(_)) => self.descend(entry.schema(), value),
            (Type::List(element), Value::Array(items)) => self.check_items(element, items),
            (Type::Map(kind), Value::Object(members)) => {
                members.iter().try_for_each(|(key, value)| {
                    let length = self.path.len();
                    self.path.push('.');
                    self.path.push_str(key);
                    self.check(kind, value)?;
                    self.path.truncate(length);
                    Ok(())
                })
            }
            (
                Type::SchemaOrArray | Type::SchemaOrBool | Type::SchemaOrStrings,
                Value::Object(_),
            ) => self.descend(json_schema(), value),
            (Type::SchemaOrArray, Value::Array(items)) => {
                self.check_items(&Type::SchemaOrBool, items)
            }
            (Type::SchemaOrStrings, Value::Array(items)) => self.check_items(&Type::String, items),
            (kind, value) => Err(self.mismatch(kind, value)),
        }
    }

    fn descend(&mut self, schema: &'a Schema, value: &Value) -> Result<(), TypeError> {
        let outer = std::mem::replace(&mut self.schema, schema);
        self.check_members(value)?;
        self.schema = outer;
        Ok(())
    }

    fn check_items(&mut self, kind: &Type, items: &[Value]) -> Result<(), TypeError> {
        for (index, item) in items.iter().enumerate() {
            let length = self.path.len();
            let _ = write!(self.path, "[{index}]");
            self.check(kind, item)?;
            self.path.truncate(length);
        }
        Ok(())
    }

    fn check_quantity(&self, text: &str) -> Result<(), TypeError> {
        Quantity::parse(text).map(drop).map_err(|error| self.malformed(error.to_string()))
    }

    fn check_time(&self, text: &str, with_micros: bool) -> Result<(), TypeError> {
        match time_fault(text, with_micros) {
            Some(fault) => Err(self.malformed(fault)),
            // Well-formed, and no day that there is, such as February 30.
            None if time(text).is_none() => {
                Err(self.malformed(format!("parsing time {text:?}: day out of range")))
            }
            None => Ok(()),
        }
    }

    fn mismatch(&self, kind: &Type, value: &Value) -> TypeError {
        TypeError::Type {
            path: self.path.clone(),
            type_name: self.schema.type_name(),
            found: match (kind, value) {
                // The number's value may be at fault, not its type.
                (Type::Int32 | Type::Int64 | Type::IntOrString, Value::Number(number)) => {
                    format!("number {number}")
                }
                _ => type_name(value).to_owned(),
            },
            expected: kind.go_name(),
        }
    }

    fn malformed(&self, message: String) -> TypeError {
        TypeError::Form { path: self.path.clone(), message }
    }
}

fn fits_int32(number: &serde_json::Number) -> bool {
    number.as_i64().is_some_and(|number| i32::try_from(number).is_ok())
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}
