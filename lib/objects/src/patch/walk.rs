//! State of a strategic merge: path and schema types at the current position.

use serde_json::Value;

use super::PatchError;
use crate::golang;
use crate::schema::{MergeStrategy, Schema, Type};

pub(super) const DIRECTIVE: &str = "$patch";
pub(super) const RETAIN_KEYS: &str = "$retainKeys";
pub(super) const SET_ELEMENT_ORDER: &str = "$setElementOrder/";
pub(super) const DELETE_FROM_LIST: &str = "$deleteFromPrimitiveList/";

/// Types of an object's members.
#[derive(Clone, Copy)]
pub(super) enum MemberTypes<'a> {
    Fields(&'a Schema),
    /// A map: every member has this type.
    Values(&'a Type),
    Unknown,
}

impl<'a> MemberTypes<'a> {
    /// Type and merge strategy of the member `name`.
    pub(super) fn member(self, name: &str) -> (MemberTypes<'a>, Option<MergeStrategy>) {
        match self {
            MemberTypes::Fields(schema) => match schema.field(name) {
                Some(field) => (MemberTypes::of(&field.kind), field.merge),
                None => (MemberTypes::Unknown, None),
            },
            MemberTypes::Values(kind) => (MemberTypes::of(kind), None),
            MemberTypes::Unknown => (MemberTypes::Unknown, None),
        }
    }

    fn of(kind: &'a Type) -> Self {
        match kind {
            Type::Object(entry) => MemberTypes::Fields(entry.schema()),
            Type::List(element) => MemberTypes::of(element),
            Type::Map(value) => MemberTypes::Values(value),
            _ => MemberTypes::Unknown,
        }
    }
}

/// Current path, for errors.
pub(super) struct Path(pub(super) String);

impl Path {
    pub(super) fn within<T>(&mut self, step: &str, merge: impl FnOnce(&mut Self) -> T) -> T {
        let length = self.0.len();
        if length > 0 {
            self.0.push('.');
        }
        self.0.push_str(step);
        let result = merge(self);
        self.0.truncate(length);
        result
    }

    pub(super) fn here(&self) -> String {
        if self.0.is_empty() { "object".to_owned() } else { self.0.clone() }
    }

    pub(super) fn wrong_type(&self, expected: &'static str, found: &Value) -> PatchError {
        PatchError::WrongType { path: self.here(), expected, found: type_name(found) }
    }
}

/// A value from the patch for which there is nothing to merge with: without directives and nulls.
/// `None` if the value itself is a directive.
pub(super) fn without_directives(value: Value) -> Option<Value> {
    match value {
        Value::Object(members) if members.contains_key(DIRECTIVE) => None,
        Value::Object(members) => {
            let kept = members.into_iter().filter(|(name, value)| {
                !value.is_null()
                    && name != RETAIN_KEYS
                    && !name.starts_with(SET_ELEMENT_ORDER)
                    && !name.starts_with(DELETE_FROM_LIST)
            });
            Some(Value::Object(
                kept.filter_map(|(name, value)| Some((name, without_directives(value)?))).collect(),
            ))
        }
        Value::Array(items) => {
            Some(Value::Array(items.into_iter().filter_map(without_directives).collect()))
        }
        scalar => Some(scalar),
    }
}

/// The error about a part of a patch with an unknown `$patch`.
pub(super) fn unknown_directive(part: &Value, path: &Path) -> PatchError {
    let directive = golang::format(part.get(DIRECTIVE).unwrap_or(&Value::Null));
    PatchError::UnknownDirective { path: path.here(), directive, map: golang::format(part) }
}

pub(super) fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}
