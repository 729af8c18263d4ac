//! Validation error of one field, with the messages of upstream's `field.Error`.

use std::fmt;

use serde_json::Value;

/// Errors reported of one object. Each new one is compared with those before it.
pub const MAX_ERRORS: usize = 1000;
/// Bytes of their texts after which no more are added: each repeats its path, a value or an enumeration.
pub const MAX_ERROR_BYTES: usize = 1 << 20;

/// Upstream's `field.ErrorType`, the value of `causes[].reason` in a Status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldErrorReason {
    NotFound,
    Required,
    Duplicate,
    Invalid,
    NotSupported,
    Forbidden,
    TooLong,
    TooMany,
    TypeInvalid,
}

impl FieldErrorReason {
    /// The machine-readable name in `causes[].reason`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotFound => "FieldValueNotFound",
            Self::Required => "FieldValueRequired",
            Self::Duplicate => "FieldValueDuplicate",
            Self::Invalid => "FieldValueInvalid",
            Self::NotSupported => "FieldValueNotSupported",
            Self::Forbidden => "FieldValueForbidden",
            Self::TooLong => "FieldValueTooLong",
            Self::TooMany => "FieldValueTooMany",
            Self::TypeInvalid => "FieldValueTypeInvalid",
        }
    }

    /// The beginning of the message.
    fn title(self) -> &'static str {
        match self {
            Self::NotFound => "Not found",
            Self::Required => "Required value",
            Self::Duplicate => "Duplicate value",
            Self::Invalid | Self::TypeInvalid => "Invalid value",
            Self::NotSupported => "Unsupported value",
            Self::Forbidden => "Forbidden",
            Self::TooLong => "Too long",
            Self::TooMany => "Too many",
        }
    }

    fn shows_value(self) -> bool {
        !matches!(self, Self::Required | Self::Forbidden | Self::TooLong)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct FieldError {
    pub reason: FieldErrorReason,
    /// Path as upstream prints it: `spec.containers[0].image`.
    pub field: String,
    /// The invalid value, printed by reasons that show it.
    pub value: Option<Value>,
    pub detail: String,
}

// Validation calls the constructors in hundreds of places that a valid object never reaches. `cold` keeps them from
// being inlined there.
impl FieldError {
    pub fn new(
        reason: FieldErrorReason,
        field: impl Into<String>,
        value: Option<Value>,
        detail: impl Into<String>,
    ) -> Self {
        Self { reason, field: field.into(), value, detail: detail.into() }
    }

    #[cold]
    pub fn required(field: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::new(FieldErrorReason::Required, field, None, detail)
    }

    #[cold]
    pub fn invalid(
        field: impl Into<String>,
        value: impl Into<Value>,
        detail: impl Into<String>,
    ) -> Self {
        Self::new(FieldErrorReason::Invalid, field, Some(value.into()), detail)
    }

    /// One error for each fault that a check of `value` has found.
    pub fn each(field: &str, value: &str, faults: Vec<String>) -> Vec<Self> {
        faults.into_iter().map(|fault| Self::invalid(field, value, fault)).collect()
    }

    /// For an invalid combination of values, of which none is shown.
    #[cold]
    pub fn invalid_whole(field: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::new(FieldErrorReason::Invalid, field, None, detail)
    }

    /// Refuses a text that is none of `supported`, and an empty one as missing.
    pub fn one_of(field: &str, value: &str, supported: &[&str]) -> Option<Self> {
        match value {
            "" => Some(Self::required(field, "")),
            value if supported.contains(&value) => None,
            value => Some(Self::not_supported(field, value, supported)),
        }
    }

    #[cold]
    pub fn forbidden(field: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::new(FieldErrorReason::Forbidden, field, None, detail)
    }

    #[cold]
    pub fn duplicate(field: impl Into<String>, value: impl Into<Value>) -> Self {
        Self::new(FieldErrorReason::Duplicate, field, Some(value.into()), "")
    }

    #[cold]
    pub fn not_found(field: impl Into<String>, value: impl Into<Value>) -> Self {
        Self::new(FieldErrorReason::NotFound, field, Some(value.into()), "")
    }

    /// Prints the supported values in the order given: upstream sorts those of some fields only.
    #[cold]
    pub fn not_supported(
        field: impl Into<String>,
        value: impl Into<Value>,
        supported: &[&str],
    ) -> Self {
        Self::listing_supported(field.into(), value.into(), supported)
    }

    fn listing_supported(field: String, value: Value, supported: &[&str]) -> Self {
        let names: Vec<String> = supported.iter().map(|name| quote(name)).collect();
        let detail = if names.is_empty() {
            String::new()
        } else {
            format!("supported values: {}", names.join(", "))
        };
        Self::new(FieldErrorReason::NotSupported, field, Some(value), detail)
    }

    #[cold]
    pub fn too_long(field: impl Into<String>, limit: usize) -> Self {
        Self::new(
            FieldErrorReason::TooLong,
            field,
            None,
            format!("may not be more than {limit} bytes"),
        )
    }

    #[cold]
    pub fn too_many(field: impl Into<String>, actual: usize, limit: usize) -> Self {
        Self::new(
            FieldErrorReason::TooMany,
            field,
            Some(actual.into()),
            format!("must have at most {limit} items"),
        )
    }

    /// The message without the field, the value of `causes[].message`.
    pub fn body(&self) -> String {
        let mut body = self.reason.title().to_owned();
        if self.reason.shows_value()
            && let Some(value) = &self.value
        {
            body.push_str(": ");
            body.push_str(&print_value(value));
        }
        if !self.detail.is_empty() {
            body.push_str(": ");
            body.push_str(&self.detail);
        }
        body
    }
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.body())
    }
}

/// The text of several errors as upstream's aggregate prints it: one as it is, more in brackets,
/// equal ones once.
pub fn aggregate(errors: &[FieldError]) -> String {
    let mut messages: Vec<String> = Vec::with_capacity(errors.len());
    for error in errors {
        let message = error.to_string();
        if !messages.contains(&message) {
            messages.push(message);
        }
    }
    match messages.as_slice() {
        [one] => one.clone(),
        more => format!("[{}]", more.join(", ")),
    }
}

/// Strings as Go's `%q`, scalars plainly, the rest as JSON (upstream prints Go's struct syntax
/// there, which cannot be parsed).
fn print_value(value: &Value) -> String {
    match value {
        Value::String(text) => quote(text),
        other => other.to_string(),
    }
}

/// Go's `strconv.Quote`.
pub fn quote(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for letter in text.chars() {
        match letter {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            '\u{7}' => quoted.push_str("\\a"),
            '\u{8}' => quoted.push_str("\\b"),
            '\u{b}' => quoted.push_str("\\v"),
            '\u{c}' => quoted.push_str("\\f"),
            control if control.is_ascii_control() => {
                quoted.push_str(&format!("\\x{:02x}", control as u32));
            }
            other => quoted.push(other),
        }
    }
    quoted.push('"');
    quoted
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn prints_as_upstream() {
        let cases = [
            (FieldError::required("spec.containers", ""), "spec.containers: Required value"),
            (
                FieldError::invalid("spec.replicas", -1, "must be greater than or equal to 0"),
                "spec.replicas: Invalid value: -1: must be greater than or equal to 0",
            ),
            (
                FieldError::invalid("metadata.name", "a\"b\n", "no"),
                r#"metadata.name: Invalid value: "a\"b\n": no"#,
            ),
            (
                FieldError::duplicate("spec.containers[1].name", "web"),
                r#"spec.containers[1].name: Duplicate value: "web""#,
            ),
            (
                FieldError::not_supported("spec.type", "X", &["NodePort", "ClusterIP"]),
                r#"spec.type: Unsupported value: "X": supported values: "NodePort", "ClusterIP""#,
            ),
            (
                FieldError::too_long("metadata.annotations", 262144),
                "metadata.annotations: Too long: may not be more than 262144 bytes",
            ),
            (FieldError::too_many("a", 7, 3), "a: Too many: 7: must have at most 3 items"),
            (FieldError::not_found("a", "v"), r#"a: Not found: "v""#),
            (FieldError::forbidden("a", "no"), "a: Forbidden: no"),
            (
                FieldError::invalid("a", json!({"b": 1}), "field is immutable"),
                r#"a: Invalid value: {"b":1}: field is immutable"#,
            ),
        ];
        for (error, text) in cases {
            assert_eq!(error.to_string(), text);
        }
    }

    #[test]
    fn aggregates_without_repeats() {
        let a = FieldError::required("a", "");
        let b = FieldError::required("b", "");
        assert_eq!(aggregate(std::slice::from_ref(&a)), "a: Required value");
        assert_eq!(aggregate(&[a.clone(), b, a]), "[a: Required value, b: Required value]");
    }
}
