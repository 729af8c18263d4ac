//! Fields of objects, entries of maps, items of lists.

use crate::escape::Member;
use crate::failure::Failure;
use crate::value::{Key, Outcome, Value};

/// The field of a map or object. Of an optional, it is an optional too.
pub fn select<'a>(operand: &Value<'a>, field: &Member, optional: bool) -> Outcome<'a> {
    let found = match operand {
        Value::Map(map) => map.member(field),
        Value::Optional(None) => return Ok(Value::Optional(None)),
        Value::Optional(Some(inner)) => return select(inner, field, true),
        _ => None,
    };
    match found {
        Some(value) if optional => Ok(Value::present(value?)),
        Some(value) => value,
        None if optional => Ok(Value::Optional(None)),
        None => Err(Failure::new(format!("no such key: {}", field.identifier))),
    }
}

pub fn has<'a>(operand: &Value<'a>, field: &Member) -> Outcome<'a> {
    match operand {
        Value::Optional(None) => Ok(Value::Bool(false)),
        Value::Optional(Some(inner)) => has(inner, field),
        Value::Map(map) => Ok(Value::Bool(map.member(field).is_some())),
        _ => Ok(Value::Bool(false)),
    }
}

pub fn at_index<'a>(operand: &Value<'a>, index: Value<'a>, optional: bool) -> Outcome<'a> {
    let found = match operand {
        Value::Optional(None) => return Ok(Value::Optional(None)),
        Value::Optional(Some(inner)) => return at_index(inner, index, true),
        Value::List(list) => list.get(position(&index)?.unwrap_or(usize::MAX)),
        Value::Map(map) => match Key::from_value(index.clone()) {
            Some(key) => map.get(&key),
            None => return Err(Failure::Mismatch(None)),
        },
        _ => return Err(Failure::Mismatch(None)),
    };
    match found {
        Some(value) if optional => Ok(Value::present(value?)),
        Some(value) => value,
        None if optional => Ok(Value::Optional(None)),
        None if matches!(operand, Value::List(_)) => {
            Err(Failure::new(format!("index out of bounds: {index}")))
        }
        None => Err(Failure::new(format!("no such key: {index}"))),
    }
}

/// An index of a list; `None` below 0. Any number without a fraction is one.
fn position(index: &Value) -> Result<Option<usize>, Failure> {
    match index {
        Value::Int(index) => Ok(usize::try_from(*index).ok()),
        Value::Uint(index) => Ok(usize::try_from(*index).ok()),
        Value::Double(index) if index.fract() == 0.0 => {
            Ok((*index >= 0.0).then_some(*index as usize))
        }
        other => {
            let kind = other.type_name();
            Err(Failure::new(format!("unsupported index type '{kind}' in list")))
        }
    }
}
