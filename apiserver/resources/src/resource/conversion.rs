//! Further versions of a resource, which are views of the stored one.

use serde_json::Value;

use objects::validation::FieldError;

/// Conversion to the storage version and back. Rows with a conversion have the storage
/// prefix of the row whose version is stored.
#[derive(Clone, Copy)]
pub struct Conversion {
    /// Of an object with this version's defaults. Sets apiVersion and kind.
    pub to_stored: fn(Value) -> Value,
    /// Sets apiVersion and kind.
    pub from_stored: fn(Value) -> Value,
    /// Stricter rules for objects written in this version, already in their stored form; with the
    /// old object for an update.
    pub validate: fn(&Value, Option<&Value>) -> Vec<FieldError>,
    /// An error about the stored form, for clients of this version.
    pub error: fn(FieldError) -> FieldError,
}

/// For versions whose errors name the fields of the stored one.
pub fn same_error(error: FieldError) -> FieldError {
    error
}

/// For versions that have the rules of the stored one.
pub fn no_more_rules(_object: &Value, _old: Option<&Value>) -> Vec<FieldError> {
    Vec::new()
}
