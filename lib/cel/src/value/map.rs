//! Maps and objects: of JSON, made by an expression, or looked up where they live.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde_json::{Map as JsonMap, Value as Json};

use super::{Outcome, Text, Value, number, read};
use crate::escape::{self, Member};
use crate::failure::Failure;
use crate::schema::{Schema, Shape};

#[derive(Clone, Debug)]
pub enum Map<'a> {
    Json {
        entries: &'a JsonMap<String, Json>,
        /// That of the map or object.
        schema: Option<&'a Schema>,
    },
    Built(Arc<Entries<'a>>),
    Lookup(&'a dyn Lookup),
}

/// Entries that are computed when an expression asks for them: variables of admission policies,
/// attributes of devices.
pub trait Lookup: fmt::Debug + Sync {
    fn get(&self, key: &str) -> Option<Outcome<'_>>;

    fn keys(&self) -> Vec<&str>;
}

#[derive(Clone, Debug, Default)]
pub struct Entries<'a> {
    /// The type of an object that an expression made: `Object.spec`.
    name: Option<Text<'a>>,
    values: BTreeMap<Key<'a>, Value<'a>>,
    weight: u64,
}

impl<'a> Entries<'a> {
    pub fn named(name: &'a str) -> Self {
        Self { name: Some(Text::Borrowed(name)), ..Self::default() }
    }

    /// Adds an entry, or gives a key another value.
    pub(crate) fn set(&mut self, key: Key<'a>, value: Value<'a>) {
        self.weight = self.weight.saturating_add(value.weight());
        self.values.insert(key, value);
    }

    /// Adds a key that is not there yet.
    pub(crate) fn add(&mut self, key: Key<'a>, value: Value<'a>) -> Result<(), Failure> {
        if self.values.contains_key(&key) {
            let message = format!("insert failed: key {} already exists", key.into_value());
            return Err(Failure::new(message));
        }
        self.set(key, value);
        Ok(())
    }
}

impl<'a> FromIterator<(Key<'a>, Value<'a>)> for Entries<'a> {
    fn from_iter<T: IntoIterator<Item = (Key<'a>, Value<'a>)>>(entries: T) -> Self {
        let mut all = Self::default();
        for (key, value) in entries {
            all.set(key, value);
        }
        all
    }
}

/// Numbers are the same key if they are equal.
#[derive(Clone, Debug)]
pub enum Key<'a> {
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    String(Text<'a>),
}

impl<'a> Key<'a> {
    pub fn from_value(value: Value<'a>) -> Option<Self> {
        match value {
            Value::Bool(value) => Some(Key::Bool(value)),
            Value::Int(value) => Some(Key::Int(value)),
            Value::Uint(value) => Some(Key::Uint(value)),
            Value::Double(value) => Some(Key::Double(value)),
            Value::String(text) => Some(Key::String(text)),
            _ => None,
        }
    }

    pub fn into_value(self) -> Value<'a> {
        match self {
            Key::Bool(value) => Value::Bool(value),
            Key::Int(value) => Value::Int(value),
            Key::Uint(value) => Value::Uint(value),
            Key::Double(value) => Value::Double(value),
            Key::String(text) => Value::String(text),
        }
    }
}

impl Ord for Key<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let rank = |key: &Key| match key {
            Key::Bool(_) => 0,
            Key::Int(_) | Key::Uint(_) | Key::Double(_) => 1,
            Key::String(_) => 2,
        };
        match (self, other) {
            (Key::String(a), Key::String(b)) => (**a).cmp(&**b),
            (Key::Bool(a), Key::Bool(b)) => a.cmp(b),
            (Key::Double(a), Key::Double(b)) if a.is_nan() || b.is_nan() => a.total_cmp(b),
            (a, b) if rank(a) == 1 && rank(b) == 1 => {
                // Not a number is behind all numbers.
                let nan = |key: &Key| matches!(key, Key::Double(number) if number.is_nan());
                number::order(&a.clone().into_value(), &b.clone().into_value())
                    .unwrap_or_else(|| nan(a).cmp(&nan(b)))
            }
            (a, b) => rank(a).cmp(&rank(b)),
        }
    }
}

impl PartialOrd for Key<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Key<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Key<'_> {}

impl<'a> Map<'a> {
    pub fn len(&self) -> usize {
        match self {
            Map::Json { entries, .. } => entries.len(),
            Map::Built(entries) => entries.values.len(),
            Map::Lookup(lookup) => lookup.keys().len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn weight(&self) -> u64 {
        match self {
            Map::Built(entries) => entries.weight.saturating_add(1),
            _ => 1,
        }
    }

    /// The name of its type, if an expression made it with one.
    pub(crate) fn name(&self) -> Option<&str> {
        match self {
            Map::Built(entries) => entries.name.as_deref(),
            _ => None,
        }
    }

    pub fn get(&self, key: &Key<'a>) -> Option<Outcome<'a>> {
        match (self, key) {
            (Map::Built(entries), key) => entries.values.get(key).cloned().map(Ok),
            (_, Key::String(name)) if self.is_object() => self.field(&escape::unescape(name)?),
            (_, Key::String(name)) => self.field(name),
            _ => None,
        }
    }

    /// An entry by its key, or a field by its identifier.
    pub(crate) fn member(&self, member: &Member) -> Option<Outcome<'a>> {
        if self.is_object() {
            self.field(member.name.as_ref()?)
        } else {
            self.field(&member.identifier)
        }
    }

    /// Whether names of fields are escaped.
    fn is_object(&self) -> bool {
        matches!(self, Map::Json { schema: Some(schema), .. } if is_object(schema))
    }

    /// An entry by its name in JSON.
    pub(crate) fn field(&self, name: &str) -> Option<Outcome<'a>> {
        match self {
            Map::Json { entries, schema } => {
                let value = entries.get(name)?;
                let Some(schema) = schema else { return Some(read(value, None)) };
                match schema.shape() {
                    Shape::Map(values) => Some(read(value, Some(values))),
                    Shape::Object(_) if value.is_null() => None,
                    Shape::Object(_) => Some(read(value, Some(schema.field(name)?))),
                    _ => Some(read(value, None)),
                }
            }
            Map::Built(entries) => {
                entries.values.get(&Key::String(Text::Owned(name.into()))).cloned().map(Ok)
            }
            Map::Lookup(lookup) => lookup.get(name),
        }
    }

    /// Keys, in which the names of declared fields are escaped. Fields without a schema are left out.
    pub fn keys(&self) -> Vec<Key<'a>> {
        let text = |name: &'a str| Key::String(Text::Borrowed(name));
        match self {
            Map::Json { entries, schema: Some(schema) } if is_object(schema) => entries
                .keys()
                .filter(|name| schema.field(name).is_some())
                .map(|name| match escape::escape(name) {
                    Some(escaped) => Key::String(escaped.into_owned().into()),
                    None => text(name),
                })
                .collect(),
            Map::Json { entries, .. } => entries.keys().map(|name| text(name)).collect(),
            Map::Built(entries) => entries.values.keys().cloned().collect(),
            Map::Lookup(lookup) => lookup.keys().into_iter().map(text).collect(),
        }
    }

    /// Equality of objects of JSON, whose fields may have no schema; `None` for other maps.
    pub(crate) fn same_json(&self, other: &Map) -> Option<bool> {
        let (Map::Json { entries: a, schema }, Map::Json { entries: b, .. }) = (self, other) else {
            return None;
        };
        Some(a.iter().all(|(name, value)| {
            let Some(theirs) = b.get(name) else { return false };
            let known =
                schema.is_none_or(|schema| !is_object(schema) || schema.field(name).is_some());
            match (known, self.field(name), other.field(name)) {
                (true, Some(Ok(a)), Some(Ok(b))) => a.equals(&b),
                _ => value == theirs,
            }
        }))
    }
}

fn is_object(schema: &Schema) -> bool {
    matches!(schema.shape(), Shape::Object(_))
}
