//! Equality and order of values.

use std::cmp::Ordering;

use super::{List, Map, Value, number};
use crate::failure::Failure;
use crate::schema::Order;

impl Value<'_> {
    /// Values of different types are different, except numbers.
    pub fn equals(&self, other: &Value) -> bool {
        match (self, other) {
            (Value::Null, Value::Null) => true,
            (Value::Bool(a), Value::Bool(b)) => a == b,
            (Value::String(a), Value::String(b)) | (Value::Type(a), Value::Type(b)) => **a == **b,
            (Value::Bytes(a), Value::Bytes(b)) => a == b,
            (Value::Timestamp(a), Value::Timestamp(b)) => a.same_instant(b),
            (Value::Duration(a), Value::Duration(b)) => a == b,
            (Value::List(a), Value::List(b)) => same_items(a, b),
            (Value::Map(a), Value::Map(b)) => same_entries(a, b),
            (Value::Optional(a), Value::Optional(b)) => match (a, b) {
                (Some(a), Some(b)) => a.equals(b),
                (a, b) => a.is_none() && b.is_none(),
            },
            (Value::Quantity(a), Value::Quantity(b)) => a == b,
            (Value::Url(a), Value::Url(b)) => a.to_string() == b.to_string(),
            (Value::Semver(a), Value::Semver(b)) => a.order(b) == Ordering::Equal,
            (Value::Format(a), Value::Format(b)) => a.name == b.name,
            (Value::Ip(a), Value::Ip(b)) => a == b,
            (Value::Cidr(a), Value::Cidr(b)) => a == b,
            (a, b) => number::order(a, b) == Some(Ordering::Equal),
        }
    }

    /// The order of numbers, texts, bytes, truth values, times and durations.
    pub fn order(&self, other: &Value) -> Result<Ordering, Failure> {
        match (self, other) {
            (Value::Bool(a), Value::Bool(b)) => Ok(a.cmp(b)),
            (Value::String(a), Value::String(b)) => Ok(a.as_bytes().cmp(b.as_bytes())),
            (Value::Bytes(a), Value::Bytes(b)) => Ok(a.cmp(b)),
            (Value::Timestamp(a), Value::Timestamp(b)) => Ok(a.order(b)),
            (Value::Duration(a), Value::Duration(b)) => Ok(a.cmp(b)),
            (a, b) if a.is_number() && b.is_number() => {
                number::order(a, b).ok_or(Failure::new("NaN values cannot be ordered"))
            }
            _ => Err(Failure::NoOverload),
        }
    }

    fn is_number(&self) -> bool {
        matches!(self, Value::Int(_) | Value::Uint(_) | Value::Double(_))
    }
}

fn same_items(a: &List, b: &List) -> bool {
    if a.len() != b.len() {
        return false;
    }
    match a.order().or(b.order()) {
        None | Some(Order::Atomic) => {
            a.iter().zip(b.iter()).all(|items| matches!(items, (Ok(a), Ok(b)) if a.equals(&b)))
        }
        Some(Order::Set | Order::Keys(_)) => contains_all(a, b) && contains_all(b, a),
    }
}

/// Whether each item of `b` is in `a`.
fn contains_all(a: &List, b: &List) -> bool {
    b.iter().all(|item| item.is_ok_and(|item| a.contains(&item)))
}

fn same_entries(a: &Map, b: &Map) -> bool {
    if a.len() != b.len() || a.name() != b.name() {
        return false;
    }
    if let Some(same) = a.same_json(b) {
        return same;
    }
    a.keys().iter().all(|key| match (a.get(key), b.get(key)) {
        (Some(Ok(a)), Some(Ok(b))) => a.equals(&b),
        _ => false,
    })
}
