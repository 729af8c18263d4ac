//! Steps of a field path: a field, or an item of a list.
//!
//! In `fieldsV1` a step is a key with a letter for its kind: `f:spec`, `k:{"name":"web"}`,
//! `v:"e.com/a"`, `i:0`.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;

use serde_json::{Map, Number, Value};

use objects::validation::quote;

/// Ordered as upstream orders them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Element<'a> {
    Field(Cow<'a, str>),
    /// The item of a list whose key fields have these values. Sorted by name.
    Key(Vec<(Cow<'a, str>, Literal<'a>)>),
    /// The item of a set.
    Value(Literal<'a>),
    Index(i64),
}

/// A value that identifies an item of a list.
#[derive(Clone, Debug)]
pub struct Literal<'a>(pub Cow<'a, Value>);

/// The key of a `fieldsV1` is not one of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not the key of a field set")]
pub struct MalformedElement;

impl<'a> Element<'a> {
    pub fn field(name: &'a str) -> Self {
        Element::Field(Cow::Borrowed(name))
    }

    /// Reads a key of `fieldsV1`; `None` for a kind that a later version may have added.
    pub(super) fn parse(key: Cow<'a, str>) -> Result<Option<Self>, MalformedElement> {
        let &[kind, b':', ..] = key.as_bytes() else { return Err(MalformedElement) };
        let rest = match key {
            Cow::Borrowed(key) => Cow::Borrowed(&key[2..]),
            Cow::Owned(mut key) => Cow::Owned(key.split_off(2)),
        };
        let malformed = |_| MalformedElement;
        Ok(Some(match kind {
            b'f' => Element::Field(rest),
            b'k' => {
                let keys: Map<String, Value> = serde_json::from_str(&rest).map_err(malformed)?;
                let keys = keys.into_iter();
                Self::of_keys(keys.map(|(name, value)| (name.into(), Cow::Owned(value))).collect())
            }
            b'v' => {
                let value = serde_json::from_str(&rest).map_err(malformed)?;
                Element::Value(Literal(Cow::Owned(value)))
            }
            b'i' => Element::Index(rest.parse().map_err(|_| MalformedElement)?),
            _ => return Ok(None),
        }))
    }

    pub(super) fn of_keys(keys: Vec<(Cow<'a, str>, Cow<'a, Value>)>) -> Self {
        let mut keys: Vec<_> =
            keys.into_iter().map(|(name, value)| (name, Literal(value))).collect();
        keys.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        Element::Key(keys)
    }

    /// Writes the key of `fieldsV1`, not yet escaped as a JSON string.
    pub(super) fn write(&self, out: &mut String) {
        match self {
            Element::Field(name) => {
                out.push_str("f:");
                out.push_str(name);
            }
            Element::Key(keys) => {
                out.push_str("k:{");
                for (index, (name, value)) in keys.iter().enumerate() {
                    if index > 0 {
                        out.push(',');
                    }
                    out.push_str(&Value::from(&**name).to_string());
                    out.push(':');
                    out.push_str(&value.0.to_string());
                }
                out.push('}');
            }
            Element::Value(value) => {
                out.push_str("v:");
                out.push_str(&value.0.to_string());
            }
            Element::Index(index) => {
                out.push_str("i:");
                out.push_str(&index.to_string());
            }
        }
    }
}

/// As in errors and conflicts: `.spec`, `[name="web"]`, `[="e.com/a"]`, `[0]`.
impl fmt::Display for Element<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Element::Field(name) => write!(f, ".{name}"),
            Element::Key(keys) => {
                f.write_str("[")?;
                for (index, (name, value)) in keys.iter().enumerate() {
                    let comma = if index > 0 { "," } else { "" };
                    write!(f, "{comma}{name}={value}")?;
                }
                f.write_str("]")
            }
            Element::Value(value) => write!(f, "[={value}]"),
            Element::Index(index) => write!(f, "[{index}]"),
        }
    }
}

impl fmt::Display for Literal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.0 {
            Value::String(text) => f.write_str(&quote(text)),
            other => write!(f, "{other}"),
        }
    }
}

impl Ord for Literal<'_> {
    /// Numbers come first, then texts, then booleans. Numbers compare by value: 1 is 1.0.
    fn cmp(&self, other: &Self) -> Ordering {
        match (&*self.0, &*other.0) {
            (Value::Number(a), Value::Number(b)) => compare_numbers(a, b),
            (Value::String(a), Value::String(b)) => a.cmp(b),
            (Value::Bool(a), Value::Bool(b)) => a.cmp(b),
            (a, b) => rank(a).cmp(&rank(b)).then_with(|| a.to_string().cmp(&b.to_string())),
        }
    }
}

impl PartialOrd for Literal<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Literal<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Literal<'_> {}

fn rank(value: &Value) -> u8 {
    match value {
        Value::Number(_) => 0,
        Value::String(_) => 1,
        Value::Bool(_) => 2,
        Value::Array(_) => 3,
        Value::Object(_) => 4,
        Value::Null => 5,
    }
}

fn compare_numbers(a: &Number, b: &Number) -> Ordering {
    match (a.as_i64(), b.as_i64()) {
        (Some(a), Some(b)) => a.cmp(&b),
        _ => a.as_f64().unwrap_or(f64::MAX).total_cmp(&b.as_f64().unwrap_or(f64::MAX)),
    }
}

/// True if two values are the same to an owner. Numbers compare by value.
pub(super) fn is_same(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Number(a), Value::Number(b)) => compare_numbers(a, b).is_eq(),
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b))
        }
        (Value::Object(a), Value::Object(b)) => {
            let same = |(name, a)| b.get(name).is_some_and(|b| is_same(a, b));
            a.len() == b.len() && a.iter().all(same)
        }
        (a, b) => a == b,
    }
}
