//! Conditions of a CertificateSigningRequest. Approved and Denied exclude each other, and neither
//! can be removed.

use serde_json::Value;

use objects::fields::{items, same, text};
use objects::signing_request::{APPROVED, DENIED, FAILED};
use objects::validation::{FieldError, values};

const FIELD: &str = "status.conditions";

/// The condition of type `kind`.
pub fn find<'a>(csr: &'a Value, kind: &str) -> Option<&'a Value> {
    all(csr).iter().find(|condition| text(condition, "type") == kind)
}

fn all(csr: &Value) -> &[Value] {
    items(csr, FIELD)
}

pub fn validate(csr: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (index, condition) in all(csr).iter().enumerate() {
        let path = format!("{FIELD}[{index}]");
        let kind = text(condition, "type");
        errors.extend(values::required(condition, "type", &path));
        let allowed: &[&str] = match kind {
            APPROVED | DENIED | FAILED => &["True"],
            _ => &["False", "True", "Unknown"],
        };
        let status = text(condition, "status");
        errors.extend(FieldError::one_of(&format!("{path}.status"), status, allowed));
        let before = &all(csr)[..index];
        let is_before = |kind: &str| before.iter().any(|other| text(other, "type") == kind);
        let contradicts = match kind {
            APPROVED => is_before(DENIED),
            DENIED => is_before(APPROVED),
            _ => false,
        };
        if contradicts {
            let of = |kind| format!("conditions[{{\"type\": \"{kind}\"}}]");
            let (approved, denied) = (of(APPROVED), of(DENIED));
            errors.push(FieldError::invalid(
                FIELD,
                format!("{{{approved}, {denied}}}"),
                format!("must specify at most one of: `{approved}`, `{denied}`"),
            ));
        }
        if is_before(kind) {
            errors.push(FieldError::duplicate(format!("{path}.type"), kind));
        }
    }
    errors
}

/// Refuses the removal of Approved, Denied and Failed conditions by any update.
pub fn validate_kept(csr: &Value, old: &Value) -> Vec<FieldError> {
    [APPROVED, DENIED, FAILED]
        .into_iter()
        .filter(|kind| find(old, kind).is_some() && find(csr, kind).is_none())
        .map(|kind| forbidden("remove", kind))
        .collect()
}

/// Refuses Approved and Denied conditions in updates other than `/approval`.
pub fn validate_undecided(csr: &Value, old: &Value) -> Vec<FieldError> {
    [APPROVED, DENIED]
        .into_iter()
        .filter_map(|kind| match (find(old, kind), find(csr, kind)) {
            (None, Some(_)) => Some(forbidden("add", kind)),
            (Some(old), Some(new)) if !same(old, new) => Some(forbidden("modify", kind)),
            _ => None,
        })
        .collect()
}

fn forbidden(what: &str, kind: &str) -> FieldError {
    FieldError::forbidden(FIELD, format!("updates may not {what} a condition of type {kind:?}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn with(conditions: &[(&str, &str)]) -> Value {
        let conditions: Vec<Value> = conditions
            .iter()
            .map(|(kind, status)| json!({"type": kind, "status": status}))
            .collect();
        json!({"status": {"conditions": conditions}})
    }

    #[test]
    fn each_in_itself() {
        let faults = |conditions: &[(&str, &str)]| aggregate(&validate(&with(conditions)));
        assert_eq!(faults(&[("Approved", "True"), ("Failed", "True"), ("x", "False")]), "[]");
        for (conditions, part) in [
            (&[("", "True")][..], "conditions[0].type: Required"),
            (&[("x", "")], "conditions[0].status: Required"),
            (&[("Approved", "False")], "supported values: \"True\""),
            (&[("x", "Maybe")], "\"False\", \"True\", \"Unknown\""),
            (
                &[("Approved", "True"), ("Denied", "True")],
                "must specify at most one of: `conditions[{\"type\": \"Approved\"}]`, \
                 `conditions[{\"type\": \"Denied\"}]`",
            ),
            (&[("x", "True"), ("x", "True")], "conditions[1].type: Duplicate value: \"x\""),
        ] {
            let found = faults(conditions);
            assert!(found.contains(part), "{conditions:?}: {found}");
        }
    }

    #[test]
    fn nothing_is_taken_back() {
        let (open, approved) = (with(&[]), with(&[("Approved", "True")]));
        assert_eq!(
            aggregate(&validate_kept(&open, &approved)),
            "status.conditions: Forbidden: updates may not remove a condition of type \"Approved\""
        );
        assert!(validate_kept(&approved, &open).is_empty());
        assert!(aggregate(&validate_undecided(&approved, &open)).contains("may not add"));
        let mut reworded = approved.clone();
        reworded["status"]["conditions"][0]["message"] = json!("other");
        assert!(aggregate(&validate_undecided(&reworded, &approved)).contains("may not modify"));
        assert!(validate_undecided(&approved, &approved).is_empty());
        assert!(validate_undecided(&with(&[("Failed", "True")]), &open).is_empty());
    }
}
