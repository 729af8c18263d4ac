//! ValidatingAdmissionPolicyBinding and MutatingAdmissionPolicyBinding: where a policy applies, and
//! with which parameters.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{match_resources, row};
use crate::resource::labels::{NONE, format_selector};
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, has, text};
use objects::selector::validate_label_selector;
use objects::validation::{FieldError, names, values};

const ACTIONS: [&str; 3] = ["Audit", "Deny", "Warn"];

pub fn validating_row() -> Resource {
    let (kind, plural) = ("ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings");
    row(kind, plural, BindingStrategy { has_actions: true }, columns())
}

pub fn mutating_row() -> Resource {
    let (kind, plural) = ("MutatingAdmissionPolicyBinding", "mutatingadmissionpolicybindings");
    row(kind, plural, BindingStrategy { has_actions: false }, columns())
}

fn columns() -> Vec<Column> {
    vec![
        Column::new("PolicyName", "string", "Policy that is bound.").at("spec.policyName"),
        Column::new("ParamRef", "string", "Parameters of the policy.")
            .by(|binding, _| parameters(binding).into()),
    ]
}

fn parameters(binding: &Value) -> String {
    let Some(reference) = at(binding, "spec.paramRef") else { return "<unset>".to_owned() };
    match (text(reference, "namespace"), text(reference, "name")) {
        (_, "") if format_selector(reference, "selector") == NONE => "*".to_owned(),
        (_, "") => format_selector(reference, "selector"),
        ("", name) => format!("*/{name}"),
        (namespace, name) => format!("{namespace}/{name}"),
    }
}

struct BindingStrategy {
    /// True if the binding says what happens when a validation fails.
    has_actions: bool,
}

impl Strategy for BindingStrategy {
    fn validate(&self, binding: &Value) -> Vec<FieldError> {
        const POLICY: &str = "spec.policyName";
        let mut errors = values::required_form(binding, POLICY, "", names::dns1123_subdomain);
        errors.extend(validate_parameters(binding));
        if let Some(resources) = at(binding, "spec.matchResources") {
            errors.extend(match_resources::validate(resources, "spec.matchResources"));
        }
        if self.has_actions {
            errors.extend(validate_actions(binding));
        }
        errors
    }
}

fn validate_parameters(binding: &Value) -> Vec<FieldError> {
    const PATH: &str = "spec.paramRef";
    let Some(reference) = at(binding, PATH) else { return Vec::new() };
    let field = |name: &str| format!("{PATH}.{name}");
    let exclusive = "name and selector are mutually exclusive";
    let (name, selects) = (text(reference, "name"), has(reference, "selector"));
    let mut errors = Vec::new();
    if !name.is_empty() {
        errors.extend(values::form(field("name"), name, names::path_segment));
        if selects {
            errors.push(FieldError::forbidden(field("name"), exclusive));
        }
    }
    if let Some(selector) = at(reference, "selector") {
        errors.extend(validate_label_selector(selector, &field("selector")));
        if !name.is_empty() {
            errors.push(FieldError::forbidden(field("selector"), exclusive));
        }
    } else if name.is_empty() {
        errors.push(FieldError::required(PATH, "one of name or selector must be specified"));
    }
    let action = text(reference, "parameterNotFoundAction");
    errors.extend(FieldError::one_of(
        &field("parameterNotFoundAction"),
        action,
        &["Allow", "Deny"],
    ));
    errors
}

fn validate_actions(binding: &Value) -> Vec<FieldError> {
    const PATH: &str = "spec.validationActions";
    let actions = at(binding, "spec").map(|spec| checks::texts(spec, "validationActions"));
    let actions = actions.unwrap_or_default();
    if actions.is_empty() {
        return vec![FieldError::required(PATH, "")];
    }
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, action) in actions.iter().enumerate() {
        let here = format!("{PATH}[{index}]");
        errors.extend(checks::supported(&here, action, &ACTIONS));
        errors.extend(checks::unique(&mut seen, here, action));
    }
    if seen.contains("Deny") && seen.contains("Warn") {
        let detail = "must not contain both Deny and Warn (repeating the same validation failure \
                      information in the API response and headers serves no purpose)";
        errors.push(FieldError::invalid(PATH, actions, detail));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(field: &str, value: Value) -> String {
        let mut binding = json!({"spec": {"policyName": "max", "validationActions": ["Deny"]}});
        binding["spec"][field] = value;
        aggregate(&BindingStrategy { has_actions: true }.validate(&binding))
    }

    #[test]
    fn actions_do_not_contradict() {
        for (actions, wanted) in [
            (json!(["Deny", "Audit"]), "[]"),
            (json!([]), "spec.validationActions: Required value"),
            (
                json!(["Block"]),
                "spec.validationActions[0]: Unsupported value: \"Block\": supported values: \
                 \"Audit\", \"Deny\", \"Warn\"",
            ),
            (json!(["Deny", "Deny"]), "spec.validationActions[1]: Duplicate value: \"Deny\""),
        ] {
            assert_eq!(check("validationActions", actions), wanted);
        }
        assert!(check("validationActions", json!(["Deny", "Warn"])).contains("both Deny and Warn"));
        let mutating = BindingStrategy { has_actions: false };
        assert_eq!(mutating.validate(&json!({"spec": {"policyName": "label"}})), []);
    }

    #[test]
    fn parameters_are_named_or_selected() {
        let deny = "Deny";
        for (reference, wanted) in [
            (json!({"name": "p", "parameterNotFoundAction": deny}), "[]"),
            (json!({"selector": {}, "parameterNotFoundAction": deny}), "[]"),
            (
                json!({}),
                "[spec.paramRef: Required value: one of name or selector must be specified, \
                 spec.paramRef.parameterNotFoundAction: Required value]",
            ),
            (
                json!({"name": "p", "selector": {}, "parameterNotFoundAction": deny}),
                "[spec.paramRef.name: Forbidden: name and selector are mutually exclusive, \
                 spec.paramRef.selector: Forbidden: name and selector are mutually exclusive]",
            ),
        ] {
            assert_eq!(check("paramRef", reference), wanted);
        }
        let named = json!({"spec": {"paramRef": {"namespace": "a", "name": "b"}}});
        assert_eq!(parameters(&named), "a/b");
        assert_eq!(parameters(&json!({})), "<unset>");
    }
}
