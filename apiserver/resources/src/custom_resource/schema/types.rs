//! Nodes of a schema.

use std::sync::{Arc, OnceLock};

use regex::Regex;
use serde_json::Value;

use crate::regular_expression;

/// The values that one position of an object can have.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schema {
    pub kind: Type,
    pub nullable: bool,
    /// Unknown fields of this object are kept.
    pub preserves_unknown: bool,
    /// The object is a whole resource, with apiVersion, kind and metadata.
    pub embedded: bool,
    pub is_root: bool,
    /// Here or further up unknown fields are kept: as upstream, an apply may then name any.
    pub applies_unknown: bool,
    /// Server-side apply owns the map or object as a whole.
    pub atomic: bool,
    pub list: ListType,
    /// Sorted by name.
    pub properties: Box<[(Box<str>, Arc<Schema>)]>,
    pub additional: Additional,
    pub items: Option<Arc<Schema>>,
    pub default: Option<Box<Value>>,
    /// Absent for the many fields that are restricted by their type only.
    pub limits: Option<Box<Limits>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Type {
    #[default]
    Any,
    Object,
    Array,
    String,
    Integer,
    Number,
    Boolean,
    IntOrString,
}

impl Type {
    /// The type's name, or names, in messages.
    pub fn as_str(self) -> &'static str {
        match self {
            Type::Any => "",
            Type::Object => "object",
            Type::Array => "array",
            Type::String => "string",
            Type::Integer => "integer",
            Type::Number => "number",
            Type::Boolean => "boolean",
            Type::IntOrString => "integer,string",
        }
    }
}

/// The list type: merge strategy of server-side apply, and uniqueness of items.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum ListType {
    /// One manager owns the whole list.
    #[default]
    Atomic,
    Set,
    /// Objects, identified by the values of these fields.
    Map(Box<[Box<str>]>),
}

/// Fields that are no properties.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Additional {
    #[default]
    Undefined,
    /// `additionalProperties: false`, which also means that none are pruned.
    Refused,
    /// `additionalProperties: true`.
    Any,
    Values(Arc<Schema>),
}

/// Restrictions beyond the type.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Limits {
    /// Only formats that are checked.
    pub format: Option<&'static str>,
    pub maximum: Option<f64>,
    pub exclusive_maximum: bool,
    pub minimum: Option<f64>,
    pub exclusive_minimum: bool,
    pub multiple_of: Option<f64>,
    pub max_length: Option<i64>,
    pub min_length: Option<i64>,
    pub pattern: Option<Pattern>,
    pub max_items: Option<i64>,
    pub min_items: Option<i64>,
    pub max_properties: Option<i64>,
    pub min_properties: Option<i64>,
    pub enumeration: Option<Box<[Value]>>,
    pub required: Box<[Box<str>]>,
    pub all_of: Box<[Schema]>,
    pub any_of: Box<[Schema]>,
    pub one_of: Box<[Schema]>,
    pub not: Option<Box<Schema>>,
}

/// A regular expression, compiled at its first use.
#[derive(Clone, Debug)]
pub struct Pattern {
    pub text: Box<str>,
    /// The error, for a pattern that an older release accepted.
    compiled: OnceLock<Result<Regex, regular_expression::SyntaxError>>,
}

impl Pattern {
    pub fn new(text: &str) -> Self {
        Self { text: text.into(), compiled: OnceLock::new() }
    }

    pub fn matches(&self, text: &str) -> Result<bool, &regular_expression::SyntaxError> {
        let compiled = self.compiled.get_or_init(|| regular_expression::compile(&self.text));
        compiled.as_ref().map(|pattern| pattern.is_match(text))
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Schema {
    pub fn property(&self, name: &str) -> Option<&Arc<Schema>> {
        let at = self.properties.binary_search_by(|(known, _)| (**known).cmp(name)).ok()?;
        Some(&self.properties[at].1)
    }

    /// The schema of a field: a property, or an additional one.
    pub fn field(&self, name: &str) -> Option<&Schema> {
        match (self.property(name), &self.additional) {
            (Some(property), _) => Some(property),
            (None, Additional::Values(values)) => Some(values),
            (None, Additional::Undefined | Additional::Refused | Additional::Any) => None,
        }
    }

    pub fn is_required(&self, name: &str) -> bool {
        let limits = self.limits.as_deref();
        limits.is_some_and(|limits| limits.required.iter().any(|required| **required == *name))
    }
}

/// The path of a field, written while a value is walked: `spec.list[0].name`.
#[derive(Debug, Default)]
pub(crate) struct Path(String);

impl Path {
    pub(crate) fn at(text: &str) -> Self {
        Self(text.to_owned())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// Runs `visit` one step deeper.
    pub(crate) fn within<T>(&mut self, step: Step<'_>, visit: impl FnOnce(&mut Self) -> T) -> T {
        let length = self.enter(step);
        let result = visit(self);
        self.leave(length);
        result
    }

    /// Goes one step deeper; returns what `leave` needs to come back.
    pub(crate) fn enter(&mut self, step: Step<'_>) -> usize {
        let length = self.0.len();
        match step {
            Step::Field(name) => {
                if length > 0 {
                    self.0.push('.');
                }
                self.0.push_str(name);
            }
            Step::Key(key) => {
                self.0.push('[');
                self.0.push_str(key);
                self.0.push(']');
            }
            Step::Index(index) => self.0.push_str(&format!("[{index}]")),
        }
        length
    }

    pub(crate) fn leave(&mut self, length: usize) {
        self.0.truncate(length);
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Step<'a> {
    Field(&'a str),
    /// A key of a map, in brackets.
    Key(&'a str),
    Index(usize),
}
