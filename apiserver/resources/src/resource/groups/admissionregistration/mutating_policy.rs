//! MutatingAdmissionPolicy: expressions that change a written object.

use serde_json::{Value, json};

use super::expression;
use super::validating_policy::{param_kind, validate_shared};
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, has, items, text};
use objects::validation::FieldError;

/// Types of mutations, each with the field that describes it.
const PATCHES: [(&str, &str); 2] =
    [("ApplyConfiguration", "applyConfiguration"), ("JSONPatch", "jsonPatch")];

/// A deletion has no object to change.
const OPERATIONS: [&str; 4] = ["*", "CONNECT", "CREATE", "UPDATE"];

pub fn row() -> Resource {
    let mutations = Column::new("Mutations", "integer", "Number of changes.");
    let columns = vec![mutations.count("spec.mutations"), param_kind()];
    let (kind, plural) = ("MutatingAdmissionPolicy", "mutatingadmissionpolicies");
    super::row(kind, plural, PolicyStrategy, columns)
}

struct PolicyStrategy;

impl Strategy for PolicyStrategy {
    fn validate(&self, policy: &Value) -> Vec<FieldError> {
        let none = json!({});
        let spec = at(policy, "spec").unwrap_or(&none);
        let mut errors = validate_shared(spec);
        for rule in items(spec, "matchConstraints.resourceRules") {
            errors.extend(validate_operations(rule));
        }
        let mutations = items(spec, "mutations");
        if mutations.is_empty() {
            let detail = "mutations must contain at least one item";
            errors.push(FieldError::required("spec.mutations", detail));
        }
        for (index, mutation) in mutations.iter().enumerate() {
            errors.extend(validate_mutation(mutation, &format!("spec.mutations[{index}]")));
        }
        let policy = text(spec, "reinvocationPolicy");
        let known = ["IfNeeded", "Never"];
        errors.extend(FieldError::one_of("spec.reinvocationPolicy", policy, &known));
        errors
    }
}

fn validate_operations(rule: &Value) -> Vec<FieldError> {
    // As upstream, without the rule's index.
    const PATH: &str = "spec.matchConstraints.resourceRules.operations";
    let operations = checks::texts(rule, "operations").into_iter();
    operations
        .filter(|operation| !OPERATIONS.contains(operation))
        .map(|operation| FieldError::not_supported(PATH, operation, &OPERATIONS))
        .collect()
}

fn validate_mutation(mutation: &Value, path: &str) -> Vec<FieldError> {
    let kind = text(mutation, "patchType");
    let kinds = PATCHES.map(|(name, _)| name);
    if let Some(error) = FieldError::one_of(&format!("{path}.patchType"), kind, &kinds) {
        return vec![error];
    }
    let mut errors = Vec::new();
    for (_, field) in PATCHES.iter().filter(|(name, _)| *name == kind) {
        let here = format!("{path}.{field}");
        match at(mutation, field) {
            None => {
                let detail = format!("must be specified when patchType is {kind}");
                errors.push(FieldError::required(here, detail));
            }
            Some(patch) => errors.extend(expression::require(patch, "expression", &here, "")),
        }
    }
    for (_, field) in PATCHES.iter().filter(|(name, _)| *name != kind) {
        if has(mutation, field) {
            let detail = format!("must not be specified when patchType is {kind}");
            let shown = format!("{{{field}}}");
            errors.push(FieldError::invalid(format!("{path}.{field}"), shown, detail));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn a_mutation_is_what_its_type_says() {
        let patch = json!({"expression": "x"});
        for (mutation, wanted) in [
            (json!({"patchType": "JSONPatch", "jsonPatch": patch}), "[]"),
            (json!({}), "m.patchType: Required value"),
            (
                json!({"patchType": "Merge", "jsonPatch": patch}),
                "m.patchType: Unsupported value: \"Merge\": supported values: \
                 \"ApplyConfiguration\", \"JSONPatch\"",
            ),
            (
                json!({"patchType": "JSONPatch", "applyConfiguration": patch}),
                "[m.jsonPatch: Required value: must be specified when patchType is JSONPatch, \
                 m.applyConfiguration: Invalid value: \"{applyConfiguration}\": must not be \
                 specified when patchType is JSONPatch]",
            ),
            (
                json!({"patchType": "ApplyConfiguration", "applyConfiguration": {}}),
                "m.applyConfiguration.expression: Required value",
            ),
        ] {
            assert_eq!(aggregate(&validate_mutation(&mutation, "m")), wanted);
        }
    }

    #[test]
    fn a_policy_is_whole() {
        assert_eq!(
            aggregate(&PolicyStrategy.validate(&json!({}))),
            "[spec.matchConstraints: Required value, spec.mutations: Required value: mutations \
             must contain at least one item, spec.reinvocationPolicy: Required value]"
        );
        let deletes = json!({"operations": ["DELETE"]});
        assert_eq!(
            aggregate(&validate_operations(&deletes)),
            "spec.matchConstraints.resourceRules.operations: Unsupported value: \"DELETE\": \
             supported values: \"*\", \"CONNECT\", \"CREATE\", \"UPDATE\""
        );
    }
}
