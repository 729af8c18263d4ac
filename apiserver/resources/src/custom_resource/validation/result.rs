//! Result of validating one value.

use serde_json::Value;

use objects::validation::{FieldError, FieldErrorReason};

/// Errors reported of one object. Each new one is compared with those before it.
const MAX_ERRORS: usize = 1000;

#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) errors: Vec<FieldError>,
    /// Number of checks that held. Of several alternatives that all failed, the errors of the one
    /// with the most are reported.
    pub(super) matches: usize,
}

impl Outcome {
    pub(super) fn is_valid(&self) -> bool {
        self.errors.is_empty()
    }

    /// Adds an error, unless there is an equal one.
    pub(super) fn add(&mut self, error: FieldError) {
        if self.errors.len() < MAX_ERRORS && !self.errors.contains(&error) {
            self.errors.push(error);
        }
    }

    pub(super) fn merge(&mut self, other: Outcome) {
        self.matches += other.matches;
        other.errors.into_iter().for_each(|error| self.add(error));
    }
}

/// An error about a value of the wrong type or format.
pub(super) fn type_error(field: String, value: &str, message: String) -> FieldError {
    FieldError::new(FieldErrorReason::TypeInvalid, field, Some(Value::from(value)), message)
}
