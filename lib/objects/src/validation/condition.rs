//! Validation of `metav1.Condition`, which newer kinds have in their status.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{FieldError, names};
use crate::fields::{number, text};

const REASON_MAX_BYTES: usize = 1024;
const MESSAGE_MAX_BYTES: usize = 32 * 1024;

/// Validates the conditions at `path`.
pub fn validate_conditions(conditions: &[Value], path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, condition) in conditions.iter().enumerate() {
        let here = format!("{path}[{index}]");
        let kind = text(condition, "type");
        if !seen.insert(kind) {
            errors.push(FieldError::duplicate(&here, kind));
        }
        errors.extend(validate_condition(condition, &here));
    }
    errors
}

fn validate_condition(condition: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let at = |field: &str| format!("{path}.{field}");
    match text(condition, "type") {
        "" => errors.push(FieldError::required(at("type"), "")),
        kind => errors.extend(FieldError::each(&at("type"), kind, names::qualified_name(kind))),
    }
    let status = text(condition, "status");
    errors.extend(FieldError::one_of(&at("status"), status, &["False", "True", "Unknown"]));
    let generation = number(condition, "observedGeneration");
    if generation < 0 {
        let detail = "must be greater than or equal to 0";
        errors.push(FieldError::invalid(at("observedGeneration"), generation, detail));
    }
    if text(condition, "lastTransitionTime").is_empty() {
        errors.push(FieldError::required(at("lastTransitionTime"), ""));
    }
    match text(condition, "reason") {
        "" => errors.push(FieldError::required(at("reason"), "")),
        reason => {
            errors.extend(FieldError::each(&at("reason"), reason, names::condition_reason(reason)));
            if reason.len() > REASON_MAX_BYTES {
                errors.push(FieldError::too_long(at("reason"), REASON_MAX_BYTES));
            }
        }
    }
    if text(condition, "message").len() > MESSAGE_MAX_BYTES {
        errors.push(FieldError::too_long(at("message"), MESSAGE_MAX_BYTES));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::validation::aggregate;

    #[test]
    fn conditions_are_whole_and_unique() {
        let good = json!({"type": "Ready", "status": "True", "reason": "Done",
            "lastTransitionTime": "2026-01-01T00:00:00Z"});
        assert_eq!(validate_conditions(std::slice::from_ref(&good), "c"), []);
        assert_eq!(
            aggregate(&validate_conditions(&[good.clone(), good], "c")),
            "c[1]: Duplicate value: \"Ready\""
        );
        assert_eq!(
            aggregate(&validate_conditions(&[json!({"type": "Ready", "status": "x"})], "c")),
            "[c[0].status: Unsupported value: \"x\": supported values: \"False\", \"True\", \
             \"Unknown\", c[0].lastTransitionTime: Required value, c[0].reason: Required value]"
        );
    }
}
