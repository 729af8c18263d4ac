//! Evaluation of rules over an object.
//!
//! Ratcheting: a failed rule without `oldSelf` is only a warning if its value has not changed, so that
//! objects which are older than a rule stay writable.

use std::collections::HashMap;
use std::fmt::{self, Write};

use cel::{CALL_LIMIT, Error, OBJECT_LIMIT, Program, Variables};
use objects::validation::{FieldError, FieldErrorReason as Reason, quote};
use serde_json::Value;

use super::rule::{OLD_SELF, Rule, SELF};
use super::tree::Rules;

/// Path of the whole object in errors, as upstream.
pub const NO_PATH: &str = "<nil>";
/// Longest result of a `messageExpression`, as upstream.
const MAX_MESSAGE_BYTES: usize = 5 << 10;
/// Failures after which the rest of an object is not looked at.
const MAX_FAILURES: usize = 1000;

const NO_FURTHER: &str = "no further validation rules will be run";

pub struct Evaluation {
    pub errors: Vec<FieldError>,
    pub warnings: Vec<String>,
    budget: u64,
    /// A cost limit was reached.
    stopped: bool,
    ratchets: bool,
    path: String,
}

#[derive(Clone, Copy)]
struct Subject<'a> {
    value: &'a Value,
    old: Option<&'a Value>,
    /// Within an unchanged list whose items have no identity, and so no old value.
    in_same_list: bool,
}

enum Fault {
    ObjectLimit,
    CallLimit,
    NoOverload(String),
    Other(String),
}

impl<'a> Subject<'a> {
    fn is_unchanged(self) -> bool {
        self.in_same_list || self.old == Some(self.value)
    }

    fn member(self, name: &str) -> Self {
        let old = self.old.and_then(|old| old.get(name)).filter(|old| !old.is_null());
        Self { value: &self.value[name], old, ..self }
    }

    fn variables(self) -> Variables<'a> {
        Variables::new().json(SELF, self.value).optional_json(OLD_SELF, self.old)
    }
}

impl Evaluation {
    pub fn new() -> Self {
        let (errors, warnings, path) = Default::default();
        Self { errors, warnings, path, budget: OBJECT_LIMIT, stopped: false, ratchets: false }
    }

    pub fn object(&mut self, rules: &Rules, value: &Value, old: Option<&Value>) {
        self.ratchets = true;
        self.walk(rules, Subject { value, old, in_same_list: false });
    }

    /// A default has to be valid both when it stays and when it is new.
    pub fn default_value(&mut self, rules: &Rules, value: &Value, path: String) {
        self.path = path;
        let known = self.errors.len();
        for old in [Some(value), None] {
            if self.errors.len() == known {
                self.walk(rules, Subject { value, old, in_same_list: false });
            }
        }
    }

    fn walk(&mut self, rules: &Rules, subject: Subject<'_>) {
        if subject.value.is_null() || self.errors.len() >= MAX_FAILURES {
            return;
        }
        for rule in &rules.own {
            if let Err(detail) = self.rule(rule, subject) {
                self.errors.push(FieldError::invalid(self.field(""), &*rules.type_name, detail));
            }
        }
        for (name, property) in &rules.properties {
            self.within(format_args!(".{name}"), property, subject.member(name));
        }
        if let (Some(values), Value::Object(members)) = (&rules.values, subject.value) {
            for name in members.keys() {
                self.within(format_args!("[{name}]"), values, subject.member(name));
            }
        }
        if let Some(items) = &rules.items {
            self.items(items, &rules.keys, subject);
        }
    }

    fn items(&mut self, rules: &Rules, keys: &[String], list: Subject<'_>) {
        let key = |item: &Value| keys.iter().map(|key| item[key].to_string()).collect::<Vec<_>>();
        let before = list.old.filter(|_| !keys.is_empty()).and_then(Value::as_array);
        let before: HashMap<_, _> =
            before.into_iter().flatten().map(|old| (key(old), old)).collect();
        let in_same_list = list.in_same_list || keys.is_empty() && list.is_unchanged();
        for (index, value) in list.value.as_array().into_iter().flatten().enumerate() {
            let old = if before.is_empty() { None } else { before.get(&key(value)).copied() };
            self.within(format_args!("[{index}]"), rules, Subject { value, old, in_same_list });
        }
    }

    fn within(&mut self, step: fmt::Arguments<'_>, rules: &Rules, subject: Subject<'_>) {
        let length = self.path.len();
        self.path.write_fmt(step).expect("writing to a String cannot fail");
        self.walk(rules, subject);
        self.path.truncate(length);
    }

    /// Path of the current value, or of a field `below` it.
    fn field(&self, below: &str) -> String {
        match (self.path.strip_prefix('.').unwrap_or(&self.path), below) {
            ("", "") => NO_PATH.to_owned(),
            ("", path) | (path, "") => path.to_owned(),
            (path, below) => format!("{path}.{below}"),
        }
    }

    /// Evaluates a rule and records a failure. An error if it has no result.
    fn rule(&mut self, rule: &Rule, subject: Subject<'_>) -> Result<(), String> {
        let needs_old = rule.uses_old && rule.source.optional_old_self != Some(true);
        if self.stopped || needs_old && subject.old.is_none() {
            return Ok(());
        }
        let program =
            rule.program.as_ref().map_err(|fault| format!("rule compile error: {fault}"))?;
        let holds =
            self.run(program, subject).map_err(|fault| fault.of_rule(rule.source.name()))?;
        if holds.as_bool() == Some(true) {
            return Ok(());
        }
        let message = self.message(rule, subject)?;
        let (reason, detail) = match rule.source.reason.as_deref() {
            Some("FieldValueForbidden") => (Reason::Forbidden, message),
            Some("FieldValueRequired") => (Reason::Required, message),
            Some("FieldValueDuplicate") => (Reason::Duplicate, String::new()),
            _ => (Reason::Invalid, message),
        };
        let shown = Some(subject.value).filter(|value| !value.is_object() && !value.is_array());
        let field = self.field(rule.field.as_deref().unwrap_or_default());
        let error = FieldError::new(reason, field, shown.cloned(), detail);
        if !self.ratchets || rule.uses_old || !subject.is_unchanged() {
            self.errors.push(error);
        } else if self.warnings.len() < MAX_FAILURES {
            self.warnings.push(error.to_string());
        }
        Ok(())
    }

    /// The message of a failed rule. An expression without a usable result falls back to the fixed one.
    fn message(&mut self, rule: &Rule, subject: Subject<'_>) -> Result<String, String> {
        let program = rule.message.as_ref().and_then(|program| program.as_ref().ok());
        let result = program.map(|program| self.run(program, subject));
        let computed = match &result {
            Some(Ok(value)) => value.as_str().unwrap_or_default().trim(),
            None | Some(Err(Fault::NoOverload(_) | Fault::Other(_))) => "",
            Some(Err(Fault::ObjectLimit)) => {
                return Err(out_of_budget("messageExpression evaluation"));
            }
            Some(Err(Fault::CallLimit)) => {
                let source = quote(&rule.source.message_expression);
                return Err(over_call_limit("messageExpression", &source));
            }
        };
        if (1..=MAX_MESSAGE_BYTES).contains(&computed.len()) && !computed.contains('\n') {
            return Ok(computed.to_owned());
        }
        let intro = if rule.source.message.is_empty() { "failed rule: " } else { "" };
        Ok(format!("{intro}{}", rule.source.name()))
    }

    fn run<'a>(
        &mut self,
        program: &'a Program,
        subject: Subject<'a>,
    ) -> Result<cel::Value<'a>, Fault> {
        let granted = self.budget.min(CALL_LIMIT);
        let mut left = granted;
        let result = program.evaluate(&subject.variables(), &mut left);
        self.budget -= granted - left;
        self.stopped |= matches!(result, Err(Error::CostLimit));
        result.map_err(|error| match error {
            Error::CostLimit if granted < CALL_LIMIT => Fault::ObjectLimit,
            Error::CostLimit => Fault::CallLimit,
            Error::NoOverload(fault) => Fault::NoOverload(fault),
            error => Fault::Other(error.to_string()),
        })
    }
}

impl Fault {
    fn of_rule(self, name: &str) -> String {
        match self {
            Fault::ObjectLimit => out_of_budget("validation"),
            Fault::CallLimit => {
                format!("'{}': {}", Error::CostLimit, over_call_limit("rule", name))
            }
            Fault::NoOverload(fault) => format!(
                "'{fault}': call arguments did not match a supported operator, function or macro \
                 signature for rule: {name}"
            ),
            Fault::Other(fault) => format!("{fault} evaluating rule: {name}"),
        }
    }
}

fn out_of_budget(what: &str) -> String {
    format!(
        "{what} failed due to running out of cost budget, {NO_FURTHER} (the limit is {OBJECT_LIMIT})"
    )
}

fn over_call_limit(field: &str, name: &str) -> String {
    format!(
        "{NO_FURTHER} due to call cost exceeds limit for {field}: {name} (the limit is {CALL_LIMIT})"
    )
}
