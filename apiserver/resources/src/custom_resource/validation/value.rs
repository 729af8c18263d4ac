//! The walk over a value and its schema.

use serde_json::{Map, Value};

use super::format;
use super::number::is_integer;
use super::old::Old;
use super::result::{Outcome, type_error};
use crate::custom_resource::schema::{Additional, Limits, Path, Schema, Step, Type};
use objects::validation::FieldError;

pub(super) struct Validator<'a> {
    /// Path of the validated value, in errors but not in their texts.
    pub(super) base: &'a str,
    pub(super) path: Path,
}

impl Validator<'_> {
    pub(super) fn check(&mut self, schema: &Schema, value: &Value, old: Old<'_>) -> Outcome {
        let mut outcome = self.check_part(schema, value, old);
        if !outcome.is_valid() && old.is_same(value) {
            outcome.errors.clear();
        }
        outcome
    }

    /// As `check`, but faults of an unchanged value count: of parts of a schema, the whole decides.
    pub(super) fn check_part(&mut self, schema: &Schema, value: &Value, old: Old<'_>) -> Outcome {
        let mut outcome = Outcome { matches: 1, ..Outcome::default() };
        match self.type_fault(schema, value) {
            Some(fault) => outcome.add(fault),
            None => outcome.matches += 1,
        }
        let no_limits = Limits::default();
        let limits = schema.limits.as_deref().unwrap_or(&no_limits);
        if !value.is_null() {
            outcome.matches += 1;
            outcome.merge(self.check_junctors(limits, value, old));
        }
        match value {
            Value::String(text) => self.check_text(limits, text).into_iter().for_each(|fault| {
                outcome.add(fault);
            }),
            Value::Number(number) => outcome.merge(self.check_number(schema.kind, limits, number)),
            Value::Array(elements) => {
                outcome.merge(self.check_elements(schema, limits, elements, old));
            }
            Value::Null | Value::Bool(_) | Value::Object(_) => {}
        }
        if let Some(values) = &limits.enumeration
            && !values.iter().any(|allowed| is_equal(allowed, value))
        {
            outcome.add(self.not_in_enumeration(value, values));
        }
        if let Value::Object(members) = value {
            outcome.merge(self.check_members(schema, limits, members, old));
        }
        outcome
    }

    /// Path of the current value in errors.
    pub(super) fn field(&self) -> String {
        self.field_at(self.path.as_str())
    }

    fn field_at(&self, path: &str) -> String {
        match (self.base, path.trim_start_matches('.')) {
            // Upstream has no path for the whole object.
            ("", "") => "<nil>".to_owned(),
            ("", path) => path.to_owned(),
            (base, "") => base.to_owned(),
            (base, path) => format!("{base}.{path}"),
        }
    }

    /// An error whose text begins with the path.
    pub(super) fn invalid(
        &self,
        value: impl Into<Value>,
        text: impl std::fmt::Display,
    ) -> FieldError {
        let detail = format!("{} in body {text}", self.path.as_str());
        FieldError::invalid(self.field(), value, detail)
    }

    /// An error that upstream reports without a field.
    pub(super) fn unplaced(&self, text: String) -> FieldError {
        FieldError::invalid(if self.base.is_empty() { "<nil>" } else { self.base }, "", text)
    }

    fn wrong_type(&self, expected: &str, found: &str) -> FieldError {
        let path = self.path.as_str();
        let text = format!("{path} in body must be of type {expected}: \"{found}\"");
        type_error(self.field(), found, text)
    }

    fn type_fault(&self, schema: &Schema, value: &Value) -> Option<FieldError> {
        let expected = schema.kind;
        let format = schema.limits.as_ref().and_then(|limits| limits.format).unwrap_or_default();
        let (found, native) = match value {
            Value::Null if expected == Type::Any || schema.nullable => return None,
            Value::Null => return Some(self.wrong_type(expected.as_str(), "null")),
            Value::Bool(_) => ("boolean", ""),
            Value::Number(number) if is_integer(number) => ("integer", "int64"),
            Value::Number(_) => ("number", "float64"),
            Value::String(_) => ("string", ""),
            Value::Array(_) => ("array", ""),
            Value::Object(_) => ("object", ""),
        };
        let fits = match expected {
            Type::Any if format.is_empty() => true,
            Type::Number => matches!(found, "number" | "integer"),
            Type::IntOrString => matches!(found, "integer" | "string"),
            expected => expected.as_str() == found,
        };
        let is_number = matches!(expected, Type::Number | Type::Integer | Type::IntOrString);
        if fits {
            None
        } else if !format.is_empty() && !matches!(found, "string" | "array") {
            // As upstream, the format is named in place of the type.
            Some(self.wrong_type(format, native))
        } else if !format.is_empty() && !is_number {
            None
        } else {
            Some(self.wrong_type(expected.as_str(), found))
        }
    }

    /// The first fault of length and pattern, then the format.
    fn check_text(&self, limits: &Limits, text: &str) -> Vec<FieldError> {
        let length = || i64::try_from(text.chars().count()).unwrap_or(i64::MAX);
        let first = if let Some(most) = limits.max_length.filter(|most| length() > *most) {
            Some(FieldError::too_long(self.field(), usize::try_from(most).unwrap_or(0)))
        } else if let Some(least) = limits.min_length.filter(|least| length() < *least) {
            Some(self.invalid(text, format_args!("should be at least {least} chars long")))
        } else if let Some(pattern) = &limits.pattern {
            let shown = &pattern.text;
            match pattern.matches(text) {
                Ok(true) => None,
                Ok(false) => Some(self.invalid(text, format_args!("should match '{shown}'"))),
                Err(error) => {
                    let shown = format!("{shown}, but pattern is invalid: {error}");
                    Some(self.invalid(text, format_args!("should match '{shown}'")))
                }
            }
        } else {
            None
        };
        let format = limits.format.filter(|format| !format::fits(format, text));
        first.into_iter().chain(format.map(|format| self.wrong_type(format, text))).collect()
    }

    fn check_elements(
        &mut self,
        schema: &Schema,
        limits: &Limits,
        elements: &[Value],
        old: Old<'_>,
    ) -> Outcome {
        let mut outcome = Outcome { matches: 2, ..Outcome::default() };
        let before = old.elements(schema, elements);
        for (index, element) in elements.iter().enumerate() {
            let Some(items) = &schema.items else { break };
            let length = self.path.enter(Step::Index(index));
            outcome.merge(self.check(items, element, before[index]));
            self.path.leave(length);
        }
        let count = elements.len() as i64;
        if let Some(least) = limits.min_items.filter(|least| count < *least) {
            outcome.add(self.invalid(count, format_args!("should have at least {least} items")));
        }
        if let Some(most) = limits.max_items.filter(|most| count > *most) {
            outcome.add(FieldError::too_many(self.field(), elements.len(), most.max(0) as usize));
        }
        outcome
    }

    fn check_members(
        &mut self,
        schema: &Schema,
        limits: &Limits,
        members: &Map<String, Value>,
        old: Old<'_>,
    ) -> Outcome {
        let mut outcome = Outcome { matches: 1, ..Outcome::default() };
        let count = members.len() as i64;
        if let Some(least) = limits.min_properties.filter(|least| count < *least) {
            outcome
                .add(self.invalid(count, format_args!("should have at least {least} properties")));
        }
        if let Some(most) = limits.max_properties.filter(|most| count > *most) {
            outcome.add(FieldError::too_many(self.field(), members.len(), most.max(0) as usize));
        }
        for (name, member) in members {
            if schema.additional == Additional::Refused && schema.property(name).is_none() {
                let path = self.path.as_str();
                let text = format!("{path}.{name} in body is a forbidden property");
                outcome.add(FieldError::invalid(self.field(), name.as_str(), text));
            }
            let Some(field) = schema.field(name) else { continue };
            let length = self.path.enter(Step::Field(name));
            outcome.merge(self.check(field, member, old.field(schema, name)));
            self.path.leave(length);
        }
        for name in limits.required.iter().filter(|name| !members.contains_key(&***name)) {
            let path = format!("{}.{name}", self.path.as_str());
            outcome.add(FieldError::required(self.field_at(&path), ""));
        }
        outcome
    }

    fn not_in_enumeration(&self, value: &Value, values: &[Value]) -> FieldError {
        let names: Vec<String> = values
            .iter()
            .map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
            .collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        FieldError::not_supported(self.field(), value.clone(), &names)
    }
}

/// Numbers are equal by their value: `1` and `1.0`.
fn is_equal(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Number(a), Value::Number(b)) => a == b || a.as_f64() == b.as_f64(),
        (a, b) => a == b,
    }
}
