//! Replicas and selector of a custom object, at the paths that its definition names.

use serde_json::{Map, Value};

use super::definition::Scale;
use objects::fields::{at, ensure};
use objects::validation::FieldError;

/// The `/scale` view of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scaled {
    /// Absent if the object does not have the field.
    pub replicas: Option<i64>,
    pub current_replicas: i64,
    pub selector: String,
}

impl Scale {
    pub fn read(&self, object: &Value) -> Scaled {
        let number = |path: &str| at(object, inner(path)).and_then(Value::as_i64);
        let selector = at(object, inner(&self.label_selector_path));
        Scaled {
            replicas: number(&self.spec_replicas_path),
            current_replicas: number(&self.status_replicas_path).unwrap_or_default(),
            selector: selector.and_then(Value::as_str).unwrap_or_default().to_owned(),
        }
    }

    /// Sets the replicas; creates the objects that the field is in.
    pub fn set(&self, object: &mut Value, replicas: i64) {
        let path = inner(&self.spec_replicas_path);
        let (parent, field) = path.rsplit_once('.').unwrap_or(("", path));
        if let Some(parent) = ensure(object, parent) {
            let _: Option<Value> = Map::insert(parent, field.to_owned(), replicas.into());
        }
    }
}

pub(super) fn validate_spec(paths: &Scale, object: &Value) -> Vec<FieldError> {
    check_replicas(&paths.spec_replicas_path, object).into_iter().collect()
}

pub(super) fn validate_status(paths: &Scale, object: &Value) -> Vec<FieldError> {
    let selector = match at(object, inner(&paths.label_selector_path)) {
        Some(value) if !paths.label_selector_path.is_empty() && !value.is_string() => {
            Some(wrong_type(&paths.label_selector_path, value, "string"))
        }
        _ => None,
    };
    check_replicas(&paths.status_replicas_path, object).into_iter().chain(selector).collect()
}

fn check_replicas(path: &str, object: &Value) -> Option<FieldError> {
    let value = at(object, inner(path))?;
    let fault = match value.as_i64() {
        None => return Some(wrong_type(path, value, "int64")),
        Some(replicas) if replicas < 0 => "should be a non-negative integer".to_owned(),
        Some(replicas) if replicas > i64::from(i32::MAX) => {
            format!("should be less than or equal to {}", i32::MAX)
        }
        Some(_) => return None,
    };
    Some(FieldError::invalid(path, value.clone(), fault))
}

fn wrong_type(path: &str, value: &Value, expected: &str) -> FieldError {
    let fault = format!("{path} accessor error: {value} is of the wrong type, expected {expected}");
    FieldError::invalid(path, value.clone(), fault)
}

fn inner(path: &str) -> &str {
    path.trim_start_matches('.')
}
