//! Validation rules (`x-kubernetes-validations`), the one place where CEL comes in.
//!
//! There is no CEL yet, so a definition with rules is refused: objects that its rules forbid would be
//! accepted otherwise. Rules of objects belong to the end of the strategy's validation.

use serde_json::Value;

use crate::resource::fields::items;
use crate::validation::FieldError;

const FIELD: &str = "x-kubernetes-validations";

/// Errors of the rules at one position of a definition's schema.
pub fn check(schema: &Value, path: &str) -> Vec<FieldError> {
    if items(schema, FIELD).is_empty() {
        return Vec::new();
    }
    let detail = "validation rules are not supported yet; remove them to create the definition";
    vec![FieldError::forbidden(format!("{path}.{FIELD}"), detail)]
}
