//! Validation rules that are data: what a field must be, by its path.
//!
//! `[]` after a name stands for every element of a list, which then appears in errors with its
//! index: `webhooks[].name` becomes `webhooks[0].name`. A rule about a field holds only where the
//! field's parent is present; `Required` for a parent is a rule of its own.

use std::borrow::Cow;

use serde_json::Value;

use objects::fields::{at, same};
use objects::validation::FieldError;
use objects::validation::names::NameCheck;

#[derive(Clone, Debug)]
pub struct Rule {
    pub path: Cow<'static, str>,
    pub check: Check,
}

#[derive(Clone, Debug)]
pub enum Check {
    /// Present and not empty; with the detail of the error.
    Required(&'static str),
    /// One of these texts, where the field is set.
    OneOf(&'static [&'static str]),
    AtLeast(i64),
    /// At most this many elements or entries.
    MaxItems(usize),
    /// A text of this form, where the field is set.
    Form(NameCheck),
    /// Unchanged by updates.
    Immutable,
    /// The same; the error shows null instead of the value, as upstream's declarative validation.
    ImmutableNull,
}

impl Rule {
    /// Faults of an object; `old` is the stored one, for an update.
    pub fn faults(&self, object: &Value, old: Option<&Value>) -> Vec<FieldError> {
        if matches!(self.check, Check::Immutable | Check::ImmutableNull) {
            return old.and_then(|old| self.changed(object, old)).into_iter().collect();
        }
        let mut errors = Vec::new();
        self.walk(object, &self.path, String::new(), &mut errors);
        errors
    }

    fn changed(&self, object: &Value, old: &Value) -> Option<FieldError> {
        let null = Value::Null;
        let value = at(object, &self.path).unwrap_or(&null);
        if same(value, at(old, &self.path).unwrap_or(&null)) {
            return None;
        }
        let shown = if matches!(self.check, Check::Immutable) { value } else { &null };
        Some(FieldError::invalid(&*self.path, shown.clone(), "field is immutable"))
    }

    /// Checks the fields that `rest` leads to from `here`; `path` has led to `here`.
    fn walk(&self, here: &Value, rest: &str, path: String, errors: &mut Vec<FieldError>) {
        let (step, rest) = rest.split_once('.').unwrap_or((rest, ""));
        let (name, each) = match step.strip_suffix("[]") {
            Some(name) => (name, true),
            None => (step, false),
        };
        let path = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
        let value = at(here, name);
        if each {
            for (index, item) in value.and_then(Value::as_array).into_iter().flatten().enumerate() {
                let path = format!("{path}[{index}]");
                match rest {
                    "" => errors.extend(self.check(Some(item), path)),
                    rest => self.walk(item, rest, path, errors),
                }
            }
        } else if rest.is_empty() {
            errors.extend(self.check(value, path));
        } else if let Some(value) = value {
            self.walk(value, rest, path, errors);
        }
    }

    fn check(&self, value: Option<&Value>, path: String) -> Vec<FieldError> {
        let text = value.and_then(Value::as_str).unwrap_or_default();
        let error = match &self.check {
            Check::Required(detail) if value.is_none_or(is_empty) => {
                FieldError::required(path, *detail)
            }
            Check::OneOf(allowed) if !text.is_empty() && !allowed.contains(&text) => {
                FieldError::not_supported(path, text, allowed)
            }
            Check::AtLeast(least) => match value.and_then(Value::as_i64) {
                Some(number) if number < *least => {
                    let detail = format!("must be greater than or equal to {least}");
                    FieldError::invalid(path, number, detail)
                }
                _ => return Vec::new(),
            },
            Check::MaxItems(limit) => match value.map_or(0, length) {
                count if count > *limit => FieldError::too_many(path, count, *limit),
                _ => return Vec::new(),
            },
            Check::Form(check) if !text.is_empty() => {
                let invalid = |fault| FieldError::invalid(path.as_str(), text, fault);
                return check(text).into_iter().map(invalid).collect();
            }
            Check::Required(_)
            | Check::OneOf(_)
            | Check::Form(_)
            | Check::Immutable
            | Check::ImmutableNull => {
                return Vec::new();
            }
        };
        vec![error]
    }
}

fn length(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.len(),
        Value::Object(members) => members.len(),
        _ => 0,
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::String(text) => text.is_empty(),
        Value::Array(_) | Value::Object(_) => length(value) == 0,
        Value::Null => true,
        Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::names;

    #[test]
    fn rules_name_the_field_at_fault() {
        let object = json!({"mode": "Now", "size": -1, "empty": "", "name": "A",
            "hooks": [{"name": "x"}, {}], "modes": ["a", "b"]});
        let old = json!({"mode": "Later", "modes": ["a", "b"], "gone": []});
        let rule = |path: &'static str, check| Rule { path: path.into(), check };
        for (rule, wanted) in [
            (rule("empty", Check::Required("")), vec!["empty: Required value"]),
            (rule("parent.field", Check::Required("")), vec![]),
            (
                rule("hooks[].name", Check::Required("say it")),
                vec!["hooks[1].name: Required value: say it"],
            ),
            (rule("mode", Check::OneOf(&["Later", "Now"])), vec![]),
            (
                rule("modes[]", Check::OneOf(&["a"])),
                vec!["modes[1]: Unsupported value: \"b\": supported values: \"a\""],
            ),
            (
                rule("size", Check::AtLeast(0)),
                vec!["size: Invalid value: -1: must be greater than or equal to 0"],
            ),
            (
                rule("modes", Check::MaxItems(1)),
                vec!["modes: Too many: 2: must have at most 1 items"],
            ),
            (
                rule("mode", Check::Immutable),
                vec!["mode: Invalid value: \"Now\": field is immutable"],
            ),
            (
                rule("mode", Check::ImmutableNull),
                vec!["mode: Invalid value: null: field is immutable"],
            ),
            (rule("modes", Check::Immutable), vec![]),
            (rule("gone", Check::Immutable), vec![]),
        ] {
            let faults = rule.faults(&object, Some(&old));
            let faults: Vec<String> = faults.iter().map(ToString::to_string).collect();
            assert_eq!(faults, wanted, "{rule:?}");
        }
        let form = rule("name", Check::Form(names::dns1123_label));
        assert_eq!(form.faults(&object, None).len(), 1);
        assert!(rule("mode", Check::Immutable).faults(&object, None).is_empty());
    }
}
