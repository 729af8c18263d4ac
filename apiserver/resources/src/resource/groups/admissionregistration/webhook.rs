//! Validation of one webhook of a configuration.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::match_resources::MATCH_POLICIES;
use super::{expression, rule, webhook_client};
use crate::resource::checks;
use objects::fields::{at, items, text};
use objects::validation::{FieldError, names, values};

/// Versions of AdmissionReview that an API server can send.
const REVIEW_VERSIONS: [&str; 2] = ["v1", "v1beta1"];
const SIDE_EFFECTS: [&str; 2] = ["None", "NoneOnDryRun"];
const TIMEOUT_SECONDS: std::ops::RangeInclusive<i64> = 1..=30;

pub(super) fn validate(webhook: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = validate_name(text(webhook, "name"), &format!("{path}.name"));
    for (index, rule) in items(webhook, "rules").iter().enumerate() {
        errors.extend(rule::validate(rule, &format!("{path}.rules[{index}]")));
    }
    errors.extend(values::one_of(webhook, "failurePolicy", path, &["Fail", "Ignore"]));
    errors.extend(values::one_of(webhook, "matchPolicy", path, &MATCH_POLICIES));
    if at(webhook, "sideEffects").is_none() {
        let detail = format!("must specify one of {}", SIDE_EFFECTS.join(", "));
        errors.push(FieldError::required(format!("{path}.sideEffects"), detail));
    }
    errors.extend(values::one_of(webhook, "sideEffects", path, &SIDE_EFFECTS));
    let detail = "the timeout value must be between 1 and 30 seconds";
    errors.extend(checks::within(webhook, "timeoutSeconds", path, TIMEOUT_SECONDS, detail));
    for field in ["namespaceSelector", "objectSelector"] {
        errors.extend(checks::selector(webhook, field, path));
    }
    let policies = ["IfNeeded", "Never"];
    errors.extend(values::one_of(webhook, "reinvocationPolicy", path, &policies));
    let none = json!({});
    let client = at(webhook, "clientConfig").unwrap_or(&none);
    errors.extend(webhook_client::validate(client, &format!("{path}.clientConfig")));
    errors.extend(expression::validate_conditions(webhook, path));
    errors.extend(validate_versions(webhook, &format!("{path}.admissionReviewVersions")));
    errors
}

fn validate_name(name: &str, path: &str) -> Vec<FieldError> {
    if name.is_empty() {
        return vec![FieldError::required(path, "")];
    }
    let mut faults = names::dns1123_subdomain(name);
    if faults.is_empty() && name.split('.').count() < 3 {
        let fault = "should be a domain with at least three segments separated by dots";
        faults.push(fault.to_owned());
    }
    FieldError::each(path, name, faults)
}

fn validate_versions(webhook: &Value, path: &str) -> Vec<FieldError> {
    let versions = checks::texts(webhook, "admissionReviewVersions");
    let known = REVIEW_VERSIONS.join(", ");
    if versions.is_empty() {
        return vec![FieldError::required(path, format!("must specify one of {known}"))];
    }
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, version) in versions.iter().enumerate() {
        let here = format!("{path}[{index}]");
        if seen.insert(*version) {
            errors.extend(values::form(here, version, names::dns1035_label));
        } else {
            errors.push(FieldError::invalid(here, *version, "duplicate version"));
        }
    }
    if !versions.iter().any(|version| REVIEW_VERSIONS.contains(version)) {
        let detail = format!("must include at least one of {known}");
        errors.push(FieldError::invalid(path, versions, detail));
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn check(field: &str, value: Value) -> String {
        let mut webhook = json!({"name": "check.example.com", "sideEffects": "None",
            "clientConfig": {"url": "https://hook.example.com/x"},
            "admissionReviewVersions": ["v1"]});
        webhook[field] = value;
        aggregate(&validate(&webhook, "webhooks[0]"))
    }

    #[test]
    fn a_webhook_says_what_it_is() {
        for (field, value, wanted) in [
            ("name", json!("check.example.com"), "[]"),
            ("admissionReviewVersions", json!(["v9", "v1beta1"]), "[]"),
            ("name", Value::Null, "webhooks[0].name: Required value"),
            (
                "name",
                json!("check"),
                "webhooks[0].name: Invalid value: \"check\": should be a domain with at least three \
                 segments separated by dots",
            ),
            (
                "sideEffects",
                Value::Null,
                "webhooks[0].sideEffects: Required value: must specify one of None, NoneOnDryRun",
            ),
            (
                "sideEffects",
                json!("Some"),
                "webhooks[0].sideEffects: Unsupported value: \"Some\": supported values: \"None\", \
                 \"NoneOnDryRun\"",
            ),
            (
                "timeoutSeconds",
                json!(0),
                "webhooks[0].timeoutSeconds: Invalid value: 0: the timeout value must be between 1 \
                 and 30 seconds",
            ),
            (
                "clientConfig",
                Value::Null,
                "webhooks[0].clientConfig: Required value: exactly one of url or service is required",
            ),
            (
                "admissionReviewVersions",
                json!([]),
                "webhooks[0].admissionReviewVersions: Required value: must specify one of v1, v1beta1",
            ),
            (
                "admissionReviewVersions",
                json!(["v1", "v1"]),
                "webhooks[0].admissionReviewVersions[1]: Invalid value: \"v1\": duplicate version",
            ),
            (
                "admissionReviewVersions",
                json!(["v9"]),
                "webhooks[0].admissionReviewVersions: Invalid value: [\"v9\"]: must include at \
                 least one of v1, v1beta1",
            ),
        ] {
            assert_eq!(check(field, value), wanted);
        }
    }
}
