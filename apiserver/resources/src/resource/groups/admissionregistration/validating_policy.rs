//! ValidatingAdmissionPolicy: expressions that a written object must satisfy.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{expression, match_resources};
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, items, text};
use objects::validation::{FieldError, names, validate_conditions, values};

const MAX_ANNOTATIONS: usize = 20;
const MAX_ANNOTATION_BYTES: usize = 5 * 1024;
const REASONS: [&str; 3] = ["Forbidden", "Invalid", "RequestEntityTooLarge"];

pub fn row() -> Resource {
    let validations = Column::new("Validations", "integer", "Number of expressions to satisfy.");
    let columns = vec![validations.count("spec.validations"), param_kind()];
    let (kind, plural) = ("ValidatingAdmissionPolicy", "validatingadmissionpolicies");
    super::row(kind, plural, PolicyStrategy, columns).status()
}

/// The column with the kind of a policy's parameters.
pub(super) fn param_kind() -> Column {
    Column::new("ParamKind", "string", "Kind of the parameters.").by(|policy, _| {
        match at(policy, "spec.paramKind") {
            None => "<unset>".into(),
            Some(kind) => format!("{}/{}", text(kind, "apiVersion"), text(kind, "kind")).into(),
        }
    })
}

struct PolicyStrategy;

impl Strategy for PolicyStrategy {
    fn prepare_for_create(&self, policy: &mut Value) {
        policy["status"] = json!({});
    }

    fn validate(&self, policy: &Value) -> Vec<FieldError> {
        let none = json!({});
        let spec = at(policy, "spec").unwrap_or(&none);
        let mut errors = validate_shared(spec);
        let (validations, annotations) =
            (items(spec, "validations"), items(spec, "auditAnnotations"));
        if validations.is_empty() && annotations.is_empty() {
            let detail = "validations or auditAnnotations must contain at least one item";
            for list in ["validations", "auditAnnotations"] {
                errors.push(FieldError::required(format!("spec.{list}"), detail));
            }
        }
        for (index, validation) in validations.iter().enumerate() {
            errors.extend(validate_one(validation, &format!("spec.validations[{index}]")));
        }
        errors.extend(validate_annotations(policy, annotations));
        errors
    }

    fn validate_status_update(&self, policy: &Value, _old: &Value) -> Vec<FieldError> {
        let mut errors =
            validate_conditions(items(policy, "status.conditions"), "status.conditions");
        for (warning, path) in values::each(policy, "status.typeChecking.expressionWarnings", "") {
            errors.extend(
                ["warning", "fieldRef"]
                    .iter()
                    .filter_map(|field| values::required(warning, field, &path)),
            );
        }
        errors
    }
}

/// Validates what the specs of both kinds of policies have.
pub(super) fn validate_shared(spec: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    errors.extend(values::one_of(spec, "failurePolicy", "spec", &["Fail", "Ignore"]));
    errors.extend(match_resources::validate_param_kind(spec));
    errors.extend(match_resources::validate_constraints(spec));
    errors.extend(expression::validate_conditions(spec, "spec"));
    errors.extend(expression::validate_variables(spec));
    errors
}

fn validate_one(validation: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let detail = "expression is not specified";
    errors.extend(expression::require(validation, "expression", path, detail));
    for field in ["messageExpression", "message"] {
        let value = text(validation, field);
        if !value.is_empty() && value.trim().is_empty() {
            let detail = "must be non-empty if specified";
            errors.push(FieldError::invalid(format!("{path}.{field}"), value, detail));
        }
    }
    let message = text(validation, "message");
    if message.trim().contains(['\n', '\r']) {
        let detail = "must not contain line breaks";
        errors.push(FieldError::invalid(format!("{path}.message"), message, detail));
    }
    errors.extend(values::one_of(validation, "reason", path, &REASONS));
    errors
}

/// Validates annotations of the audit log, whose keys begin with the policy's name.
fn validate_annotations(policy: &Value, annotations: &[Value]) -> Vec<FieldError> {
    const PATH: &str = "spec.auditAnnotations";
    let mut errors = Vec::new();
    errors.extend(checks::max_items(PATH, annotations.len(), MAX_ANNOTATIONS));
    let mut seen = BTreeSet::new();
    for (index, annotation) in annotations.iter().enumerate() {
        let path = format!("{PATH}[{index}]");
        let key = text(annotation, "key");
        let whole = format!("{}/{key}", text(policy, "metadata.name"));
        let faults = names::qualified_name(&whole);
        errors.extend(FieldError::each(&format!("{path}.key"), &whole, faults));
        let detail = "valueExpression is not specified";
        errors.extend(expression::require(annotation, "valueExpression", &path, detail));
        if text(annotation, "valueExpression").trim().len() > MAX_ANNOTATION_BYTES {
            let detail = format!("must not exceed {MAX_ANNOTATION_BYTES} bytes in length");
            errors.push(FieldError::required(format!("{path}.valueExpression"), detail));
        }
        errors.extend(checks::unique(&mut seen, format!("{path}.key"), key));
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn policy() -> Value {
        json!({"metadata": {"name": "max"}, "spec": {
            "matchConstraints": {"resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"],
                "operations": ["CREATE"], "resources": ["pods"]}]},
            "validations": [{"expression": "object.spec.replicas <= 5"}]}})
    }

    fn check(change: impl FnOnce(&mut Value)) -> String {
        let mut policy = policy();
        change(&mut policy["spec"]);
        aggregate(&PolicyStrategy.validate(&policy))
    }

    #[test]
    fn validations() {
        assert_eq!(check(|_| {}), "[]");
        assert_eq!(
            check(|spec| spec["validations"] = json!([])),
            "[spec.validations: Required value: validations or auditAnnotations must contain at \
             least one item, spec.auditAnnotations: Required value: validations or \
             auditAnnotations must contain at least one item]"
        );
        for (field, value, wanted) in [
            (
                "expression",
                " ",
                "spec.validations[0].expression: Required value: expression is not specified",
            ),
            (
                "message",
                "a\nb",
                "spec.validations[0].message: Invalid value: \"a\\nb\": must not contain line breaks",
            ),
            (
                "reason",
                "Bad",
                "spec.validations[0].reason: Unsupported value: \"Bad\": supported values: \
                 \"Forbidden\", \"Invalid\", \"RequestEntityTooLarge\"",
            ),
        ] {
            assert_eq!(check(|spec| spec["validations"][0][field] = json!(value)), wanted);
        }
    }

    #[test]
    fn audit_annotations() {
        let check = |annotations: Value| check(|spec| spec["auditAnnotations"] = annotations);
        assert_eq!(check(json!([{"key": "k", "valueExpression": "'x'"}])), "[]");
        assert!(
            check(json!([{"key": "a b", "valueExpression": "'x'"}]))
                .starts_with("spec.auditAnnotations[0].key: Invalid value: \"max/a b\": name part")
        );
        let twice = json!([{"key": "k", "valueExpression": "a"}, {"key": "k"}]);
        assert_eq!(
            check(twice),
            "[spec.auditAnnotations[1].valueExpression: Required value: valueExpression is not \
             specified, spec.auditAnnotations[1].key: Duplicate value: \"k\"]"
        );
    }

    #[test]
    fn a_table_shows_the_kind_of_parameters() {
        let mut policy = policy();
        let cell = |policy: &Value| param_kind().cell(policy, 0);
        assert_eq!(cell(&policy), "<unset>");
        policy["spec"]["paramKind"] = json!({"apiVersion": "v1", "kind": "ConfigMap"});
        assert_eq!(cell(&policy), "v1/ConfigMap");
    }
}
