//! Validation of the conditions in `status`, which have fewer rules than those of other kinds.

use std::collections::BTreeSet;

use serde_json::Value;

use objects::fields::{items, text};
use objects::validation::FieldError;

pub(super) fn validate_status(object: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, condition) in items(object, "status.conditions").iter().enumerate() {
        let path = format!("status.conditions[{index}].type");
        match text(condition, "type") {
            "" => errors.push(FieldError::required(path, "")),
            kind if !seen.insert(kind) => errors.push(FieldError::duplicate(path, kind)),
            _ => {}
        }
    }
    errors
}
