//! Subresources of pods that change one part: `ephemeralcontainers` and `resize`.

use serde_json::Value;

use super::{ephemeral, resize};
use objects::fields::{at, ensure};
use objects::validation::FieldError;

pub(super) fn prepare(subresource: &str, pod: &mut Value, old: &Value) {
    match subresource {
        "ephemeralcontainers" => ephemeral::prepare(pod, old),
        "resize" => resize::prepare(pod, old),
        _ => {}
    }
}

/// Validates the change; the strategy validates the whole spec.
pub(super) fn validate(subresource: &str, pod: &Value, old: &Value) -> Vec<FieldError> {
    match subresource {
        "ephemeralcontainers" => ephemeral::validate(pod, old),
        "resize" => resize::validate(pod, old),
        _ => Vec::new(),
    }
}

/// The stored pod, with the uid and version that the client sent, which are compared later.
pub(super) fn stored(sent: &Value, old: &Value) -> Value {
    let mut pod = old.clone();
    for field in ["uid", "resourceVersion"] {
        if let Some(value) = at(sent, &format!("metadata.{field}"))
            && let Some(metadata) = ensure(&mut pod, "metadata")
        {
            metadata.insert(field.to_owned(), value.clone());
        }
    }
    pod
}
