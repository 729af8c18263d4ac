//! Status of a PodCertificateRequest: issued, denied or failed, once.

use serde_json::Value;

use objects::fields::{at, has, items, text};
use objects::validation::{FieldError, validate_conditions, values};

const OUTCOMES: [&str; 3] = ["Issued", "Denied", "Failed"];
/// Fields that come with a certificate, and only with one.
const ISSUED: [&str; 4] = ["certificateChain", "notBefore", "beginRefreshAt", "notAfter"];

/// `Pending`, `Issued`, `Denied` or `Failed`.
pub fn state(request: &Value) -> &str {
    outcome(request).unwrap_or("Pending")
}

fn outcome(request: &Value) -> Option<&str> {
    items(request, "status.conditions")
        .iter()
        .map(|condition| text(condition, "type"))
        .find(|kind| OUTCOMES.contains(kind))
}

pub fn validate(request: &Value, old: &Value) -> Vec<FieldError> {
    let same = at(request, "status") == at(old, "status");
    if same {
        return Vec::new();
    }
    if outcome(old).is_some() {
        let detail = "immutable after PodCertificateRequest is issued, denied, or failed";
        let shown = at(request, "status").cloned().unwrap_or_default();
        return vec![FieldError::invalid("status", shown, detail)];
    }
    let conditions = items(request, "status.conditions");
    let mut errors = validate_conditions(conditions, "status.conditions");
    for (index, condition) in conditions.iter().enumerate() {
        let path = format!("status.conditions[{index}]");
        errors.extend(values::one_of(condition, "type", &path, &OUTCOMES));
        errors.extend(values::one_of(condition, "status", &path, &["True"]));
    }
    if conditions.len() > 1 {
        errors.push(FieldError::invalid(
            "status.conditions",
            Value::from(conditions.to_vec()),
            "there may be at most one condition with type \"Issued\", \"Denied\", or \"Failed\"",
        ));
    }
    let is_issued = outcome(request) == Some("Issued");
    for path in ISSUED.map(|field| format!("status.{field}")) {
        match (is_issued, has(request, &path)) {
            (true, false) => errors.push(FieldError::required(path, "must be set when issued")),
            (false, true) => {
                errors.push(FieldError::forbidden(path, "may only be set when issued"));
            }
            _ => {}
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn there_is_one_outcome() {
        let pending = json!({"status": {}});
        let denied = json!({"status": {"conditions": [
            {"type": "Denied", "status": "True", "reason": "No", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}});
        let issued = json!({"status": {"conditions": [
            {"type": "Issued", "status": "True", "reason": "Yes", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}});
        assert_eq!(validate(&denied, &pending), []);
        assert_eq!(validate(&issued, &pending).len(), ISSUED.len());
        assert_eq!(validate(&issued, &denied).len(), 1);
        assert_eq!((state(&pending), state(&denied)), ("Pending", "Denied"));
    }
}
