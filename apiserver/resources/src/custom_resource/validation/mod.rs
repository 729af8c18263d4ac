//! Validation of an object against its schema, with upstream's messages and in its order.
//!
//! ```text
//! type ─► allOf, oneOf, anyOf, not ─► string ─► format ─► number ─► list ─► enum ─► object
//! ```
//!
//! An update keeps faults that were there before: those of a value that has not changed do not count.

pub mod format;
mod junctors;
mod number;
mod old;
mod result;
#[cfg(test)]
mod tests;
mod value;

use serde_json::Value;

use super::schema::{Path, Schema};
use objects::validation::FieldError;
use old::Old;
use value::Validator;

impl Schema {
    /// Errors of a value. `base` is the path of the value in messages, empty for a whole object; with
    /// `old`, the value that is replaced, faults of unchanged parts are left out.
    pub fn validate(&self, base: &str, value: &Value, old: Option<&Value>) -> Vec<FieldError> {
        let mut validator = Validator { base, path: Path::default() };
        validator.check(self, value, Old::of(old)).errors
    }
}
