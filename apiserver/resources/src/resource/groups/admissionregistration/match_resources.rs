//! The requests that a policy or a binding is about.

use serde_json::Value;

use super::rule;
use objects::fields::{at, has, items, text};
use objects::selector::validate_label_selector;
use objects::validation::{FieldError, names, values};

pub(super) const MATCH_POLICIES: [&str; 2] = ["Equivalent", "Exact"];

pub(super) fn validate(resources: &Value, path: &str) -> Vec<FieldError> {
    let mut errors =
        Vec::from_iter(values::one_of(resources, "matchPolicy", path, &MATCH_POLICIES));
    // Upstream names the second one by the field's former name.
    for (field, shown) in
        [("namespaceSelector", "namespaceSelector"), ("objectSelector", "labelSelector")]
    {
        if let Some(selector) = at(resources, field) {
            errors.extend(validate_label_selector(selector, &format!("{path}.{shown}")));
        }
    }
    for list in ["resourceRules", "excludeResourceRules"] {
        for (index, rule) in items(resources, list).iter().enumerate() {
            errors.extend(rule::validate_named(rule, &format!("{path}.{list}[{index}]")));
        }
    }
    errors
}

/// Validates the constraints of a policy's spec, which must name resources.
pub(super) fn validate_constraints(spec: &Value) -> Vec<FieldError> {
    const PATH: &str = "spec.matchConstraints";
    let Some(constraints) = at(spec, "matchConstraints") else {
        return vec![FieldError::required(PATH, "")];
    };
    let mut errors = validate(constraints, PATH);
    if items(constraints, "resourceRules").is_empty() {
        errors.push(FieldError::required(format!("{PATH}.resourceRules"), ""));
    }
    errors
}

/// Validates the kind of a policy's parameters.
pub(super) fn validate_param_kind(spec: &Value) -> Vec<FieldError> {
    if !has(spec, "paramKind") {
        return Vec::new();
    }
    const VERSION: &str = "spec.paramKind.apiVersion";
    const KIND: &str = "spec.paramKind.kind";
    let api_version = text(spec, "paramKind.apiVersion");
    let mut errors = Vec::new();
    let parts: Vec<&str> = api_version.split('/').collect();
    let (group, version) = match parts[..] {
        [group, version] => (group, version),
        [version] => ("", version),
        _ => ("", ""),
    };
    if api_version.is_empty() {
        errors.push(FieldError::required(VERSION, ""));
    } else if parts.len() > 2 {
        let detail = format!("unexpected GroupVersion string: {api_version}");
        errors.push(FieldError::invalid(VERSION, api_version, detail));
    } else {
        if !group.is_empty() {
            errors.extend(values::form(VERSION, group, names::dns1123_subdomain));
        }
        if version.is_empty() {
            errors.push(FieldError::invalid(VERSION, api_version, "version must be specified"));
        } else {
            errors.extend(values::form(VERSION, version, names::dns1035_label));
        }
    }
    match text(spec, "paramKind.kind") {
        "" => errors.push(FieldError::required(KIND, "")),
        kind => {
            errors.extend(names::dns1035_label(&kind.to_lowercase()).into_iter().map(|fault| {
                let detail = format!("may have mixed case, but should otherwise match: {fault}");
                FieldError::invalid(KIND, kind, detail)
            }))
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn constraints_name_resources() {
        let rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
            "resources": ["pods"]});
        let check = |spec: Value| aggregate(&validate_constraints(&spec));
        assert_eq!(check(json!({"matchConstraints": {"resourceRules": [rule]}})), "[]");
        assert_eq!(check(json!({})), "spec.matchConstraints: Required value");
        assert_eq!(
            check(json!({"matchConstraints": {"matchPolicy": "x"}})),
            "[spec.matchConstraints.matchPolicy: Unsupported value: \"x\": supported values: \
             \"Equivalent\", \"Exact\", spec.matchConstraints.resourceRules: Required value]"
        );
    }

    #[test]
    fn parameters_have_a_kind() {
        let check = |version: &str, kind: &str| {
            let spec = json!({"paramKind": {"apiVersion": version, "kind": kind}});
            aggregate(&validate_param_kind(&spec))
        };
        assert_eq!(check("v1", "ConfigMap"), "[]");
        assert_eq!(check("example.com/v1", "Limit"), "[]");
        assert_eq!(
            check("a/b/c", ""),
            "[spec.paramKind.apiVersion: Invalid value: \"a/b/c\": unexpected GroupVersion string: \
             a/b/c, spec.paramKind.kind: Required value]"
        );
        assert_eq!(
            check("a/", "x"),
            "spec.paramKind.apiVersion: Invalid value: \"a/\": version must be specified"
        );
        assert_eq!(validate_param_kind(&json!({})), []);
    }
}
