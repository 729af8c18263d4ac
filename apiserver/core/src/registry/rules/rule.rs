//! One rule: its source and its programs.

use cel::{Environment, Error, Program, Type};
use objects::validation::FieldError;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::field_path;

pub const SELF: &str = "self";
pub const OLD_SELF: &str = "oldSelf";

const REASONS: [&str; 4] =
    ["FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"];

/// A `ValidationRule`. Errors show it with the names of Go's fields.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all(deserialize = "camelCase", serialize = "PascalCase"))]
pub struct Source {
    pub rule: String,
    pub message: String,
    pub message_expression: String,
    pub reason: Option<String>,
    pub field_path: String,
    pub optional_old_self: Option<bool>,
}

pub struct Rule {
    pub source: Source,
    pub program: Result<Program, String>,
    pub message: Option<Result<Program, String>>,
    pub uses_old: bool,
    /// The path of a failure, below the value. `None` if `fieldPath` is invalid.
    pub field: Option<String>,
}

impl Rule {
    /// Compiles a rule of `schema`, whose values have the type `kind`.
    pub fn compile(rule: &Value, schema: &Value, kind: &cel::Schema, base: &Environment) -> Self {
        let source = Source::deserialize(rule).unwrap_or_default();
        let environment = base.clone().variable(SELF, kind.clone());
        let environment = match source.optional_old_self {
            Some(true) => environment.optional_variable(OLD_SELF, kind.clone()),
            _ => environment.variable(OLD_SELF, kind.clone()),
        };
        let program = match environment.compile(&source.rule) {
            Ok(program) if *program.output_type() == Type::Bool => Ok(program),
            Ok(_) => Err("cel expression must evaluate to a bool".to_owned()),
            Err(Error::Constant(fault)) => Err(format!("program instantiation failed: {fault}")),
            Err(error) => Err(format!("compilation failed: {error}")),
        };
        let has_message = program.is_ok() && !source.message_expression.is_empty();
        Self {
            message: has_message.then(|| compile_message(&environment, &source.message_expression)),
            uses_old: program.as_ref().is_ok_and(|program| program.uses(OLD_SELF)),
            field: field_path::resolve(&source.field_path, schema),
            program,
            source,
        }
    }

    /// Errors of the fields that are no expressions. `path` is that of the rule.
    pub fn check_fields(&self, path: &str) -> Vec<FieldError> {
        const BLANK: &str = "must be non-empty if specified";
        const BREAKS: &str = "must not contain line breaks";
        let Source { rule, message, message_expression, reason, field_path, .. } = &self.source;
        let is_blank = |text: &str| !text.is_empty() && text.trim().is_empty();
        let has_breaks = |text: &str| text.contains(['\n', '\r']);
        let at = |field: &str| format!("{path}.{field}");
        let mut errors = Vec::new();
        if rule.trim().is_empty() {
            errors.push(FieldError::required(at("rule"), "rule is not specified"));
        } else if is_blank(message) {
            errors.push(FieldError::invalid(at("message"), message.as_str(), BLANK));
        } else if has_breaks(message.trim()) {
            errors.push(FieldError::invalid(at("message"), message.as_str(), BREAKS));
        } else if has_breaks(rule.trim()) && message.is_empty() {
            let detail = "message must be specified if rule contains line breaks";
            errors.push(FieldError::required(at("message"), detail));
        }
        if is_blank(message_expression) {
            let detail = format!("messageExpression {BLANK}");
            errors.push(FieldError::required(at("messageExpression"), detail));
        }
        if let Some(reason) = reason.as_deref().filter(|reason| !REASONS.contains(reason)) {
            errors.push(FieldError::not_supported(at("reason"), reason, &REASONS));
        }
        for (is_wrong, detail) in [
            (is_blank(field_path), BLANK),
            (has_breaks(field_path), BREAKS),
            (self.field.is_none(), "must be a valid path"),
        ] {
            if is_wrong {
                errors.push(FieldError::invalid(at("fieldPath"), field_path.as_str(), detail));
            }
        }
        errors
    }
}

fn compile_message(environment: &Environment, text: &str) -> Result<Program, String> {
    let fault = match environment.compile(text) {
        Ok(program) if *program.output_type() == Type::String => return Ok(program),
        Ok(_) => "must evaluate to a string".to_owned(),
        Err(Error::Constant(fault)) => format!("instantiation failed: {fault}"),
        Err(error) => format!("compilation failed: {error}"),
    };
    Err(format!("messageExpression {fault}"))
}

impl Source {
    /// The rule in errors of its evaluation.
    pub fn name(&self) -> &str {
        if self.message.is_empty() { self.rule.trim() } else { self.message.trim() }
    }

    /// The rule in errors of its compilation: JSON with Go's escapes.
    pub fn shown(&self) -> String {
        let json = serde_json::to_string(self).expect("writing JSON to memory cannot fail");
        json.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026")
    }
}
