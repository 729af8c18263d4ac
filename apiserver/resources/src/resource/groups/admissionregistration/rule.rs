//! Rules that select requests by operation, API group, version and resource.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::resource::checks;
use objects::validation::{FieldError, names, values};

const OPERATIONS: [&str; 5] = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];

pub(super) fn validate(rule: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = validate_texts(rule, "operations", "operations", path);
    for (index, operation) in checks::texts(rule, "operations").into_iter().enumerate() {
        let path = format!("{path}.operations[{index}]");
        errors.extend(checks::supported(path, operation, &OPERATIONS));
    }
    errors.extend(validate_texts(rule, "apiGroups", "API groups", path));
    errors.extend(validate_texts(rule, "apiVersions", "API versions", path));
    for (index, version) in checks::texts(rule, "apiVersions").into_iter().enumerate() {
        if version.is_empty() {
            errors.push(FieldError::required(format!("{path}.apiVersions[{index}]"), ""));
        }
    }
    let resources = checks::texts(rule, "resources");
    errors.extend(validate_resources(&resources, &format!("{path}.resources")));
    errors.extend(values::one_of(rule, "scope", path, &["*", "Cluster", "Namespaced"]));
    errors
}

/// Validates a rule that may also name objects.
pub(super) fn validate_named(rule: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, name) in checks::texts(rule, "resourceNames").into_iter().enumerate() {
        let path = format!("{path}.resourceNames[{index}]");
        errors.extend(values::form(&path, name, names::path_segment));
        errors.extend(checks::unique(&mut seen, path, name));
    }
    errors.extend(validate(rule, path));
    errors
}

/// A list is not empty, and has `*` alone or other values; `what` they are in messages.
fn validate_texts(rule: &Value, field: &str, what: &str, path: &str) -> Vec<FieldError> {
    let (values, path) = (checks::texts(rule, field), format!("{path}.{field}"));
    if values.is_empty() {
        return vec![FieldError::required(path, "")];
    }
    if values.len() > 1 && values.contains(&"*") {
        let detail = format!("if '*' is present, must not specify other {what}");
        return vec![FieldError::invalid(path, values, detail)];
    }
    Vec::new()
}

/// `pods`, `pods/status`, `pods/*`, `*/scale`, `*` (no subresources) and `*/*` (everything).
fn validate_resources(resources: &[&str], path: &str) -> Vec<FieldError> {
    if resources.is_empty() {
        return vec![FieldError::required(path, "")];
    }
    let mut errors = Vec::new();
    for (index, resource) in resources.iter().enumerate() {
        let here = format!("{path}[{index}]");
        if resource.is_empty() {
            errors.push(FieldError::required(here, ""));
            continue;
        }
        let Some((name, subresource)) = resource.split_once('/') else { continue };
        // An earlier wildcard includes this one.
        for wildcard in [format!("{name}/*"), format!("*/{subresource}")] {
            if resources[..index].contains(&wildcard.as_str()) {
                let detail = format!("if '{wildcard}' is present, must not specify {resource}");
                errors.push(FieldError::invalid(&here, *resource, detail));
            }
        }
    }
    if resources.len() > 1 && resources.contains(&"*/*") {
        let detail = "if '*/*' is present, must not specify other resources";
        errors.push(FieldError::invalid(path, resources, detail));
    }
    let is_plain = |resource: &&str| !resource.contains('/') && *resource != "*";
    if resources.contains(&"*") && resources.iter().any(is_plain) {
        let detail = "if '*' is present, must not specify other resources without subresources";
        errors.push(FieldError::invalid(path, resources, detail));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(field: &str, value: Value) -> String {
        let mut rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
            "resources": ["pods"], "scope": "*"});
        rule[field] = value;
        aggregate(&validate(&rule, "r"))
    }

    #[test]
    fn operations_versions_and_scope() {
        for (field, value, wanted) in [
            ("operations", json!(["*"]), "[]"),
            ("apiVersions", json!([""]), "r.apiVersions[0]: Required value"),
            ("apiGroups", json!([]), "r.apiGroups: Required value"),
            (
                "operations",
                json!(["*", "CREATE"]),
                "r.operations: Invalid value: [\"*\",\"CREATE\"]: if '*' is present, must not \
                 specify other operations",
            ),
            (
                "operations",
                json!(["create"]),
                "r.operations[0]: Unsupported value: \"create\": supported values: \"*\", \
                 \"CONNECT\", \"CREATE\", \"DELETE\", \"UPDATE\"",
            ),
            (
                "scope",
                json!("x"),
                "r.scope: Unsupported value: \"x\": supported values: \"*\", \"Cluster\", \
                 \"Namespaced\"",
            ),
        ] {
            assert_eq!(check(field, value), wanted);
        }
    }

    #[test]
    fn resources_do_not_overlap() {
        for good in [json!(["*", "pods/status"]), json!(["*/*"]), json!(["pods", "pods/*"])] {
            assert_eq!(check("resources", good.clone()), "[]", "{good}");
        }
        for (resources, wanted) in [
            (json!([]), "r.resources: Required value"),
            (json!([""]), "r.resources[0]: Required value"),
            (
                json!(["*", "pods"]),
                "r.resources: Invalid value: [\"*\",\"pods\"]: if '*' is present, must not specify \
                 other resources without subresources",
            ),
            (
                json!(["*/*", "pods/status"]),
                "r.resources: Invalid value: [\"*/*\",\"pods/status\"]: if '*/*' is present, must \
                 not specify other resources",
            ),
            (
                json!(["pods/*", "pods/status"]),
                "r.resources[1]: Invalid value: \"pods/status\": if 'pods/*' is present, must not \
                 specify pods/status",
            ),
        ] {
            assert_eq!(check("resources", resources), wanted);
        }
    }
}
