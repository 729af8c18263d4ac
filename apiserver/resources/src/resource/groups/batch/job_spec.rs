//! Validation of a Job's spec, which CronJobs have in their template.

use serde_json::Value;

use super::{failure_policy, success_policy};
use crate::resource::{checks, pod_spec};
use objects::fields::{at, has, number, text};
use objects::validation::{FieldError, names, values};

/// Limits of indexed Jobs.
const MAX_INDEXED_PARALLELISM: i64 = 100_000;
const MAX_FAILED_INDEXES: i64 = 100_000;
/// Number of completions from which on Jobs with a backoff limit per index have lower limits.
const MANY_COMPLETIONS: i64 = 100_000;
const MANY_COMPLETIONS_PARALLELISM: i64 = 10_000;
const MANY_COMPLETIONS_FAILED_INDEXES: i64 = 10_000;
const MANAGER_MAX_BYTES: usize = 63;

/// Validates the spec at `path` of `object`, except for its selector.
pub(super) fn validate(object: &Value, path: &str) -> Vec<FieldError> {
    let spec = at(object, path).unwrap_or(&Value::Null);
    let mut errors = Vec::new();
    for field in [
        "parallelism",
        "completions",
        "activeDeadlineSeconds",
        "backoffLimit",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    ] {
        errors.extend(values::not_negative(spec, field, path));
    }
    errors.extend(validate_manager(spec, format!("{path}.managedBy")));
    errors.extend(validate_mode(spec, path));
    if has(spec, "podFailurePolicy") {
        errors.extend(failure_policy::validate(spec, path));
    }
    if has(spec, "successPolicy") {
        errors.extend(success_policy::validate(spec, path));
    }
    errors.extend(validate_replacement(spec, path));
    errors.extend(validate_template(spec, &format!("{path}.template")));
    errors
}

fn validate_manager(spec: &Value, path: String) -> Vec<FieldError> {
    if !has(spec, "managedBy") {
        return Vec::new();
    }
    let manager = text(spec, "managedBy");
    if manager.is_empty() {
        return vec![FieldError::required(path, "")];
    }
    let mut errors = values::form(&path, manager, names::domain_prefixed_path);
    errors.extend(checks::max_bytes(path, manager, MANAGER_MAX_BYTES));
    errors
}

fn validate_mode(spec: &Value, path: &str) -> Vec<FieldError> {
    let at = |field: &str| format!("{path}.{field}");
    let mut errors = Vec::new();
    let limited_per_index = has(spec, "backoffLimitPerIndex");
    if has(spec, "maxFailedIndexes") && !limited_per_index {
        let detail = "when maxFailedIndexes is specified";
        errors.push(FieldError::required(at("backoffLimitPerIndex"), detail));
    }
    match text(spec, "completionMode") {
        "Indexed" => errors.extend(validate_indexed(spec, path)),
        "" | "NonIndexed" => {
            for field in ["backoffLimitPerIndex", "maxFailedIndexes"] {
                if has(spec, field) {
                    let detail = "requires indexed completion mode";
                    errors.push(FieldError::invalid(at(field), number(spec, field), detail));
                }
            }
        }
        other => {
            let modes = ["NonIndexed", "Indexed"];
            errors.push(FieldError::not_supported(at("completionMode"), other, &modes));
        }
    }
    errors
}

fn validate_indexed(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if !has(spec, "completions") {
        let detail = "when completion mode is Indexed";
        errors.push(FieldError::required(format!("{path}.completions"), detail));
    }
    let completions = number(spec, "completions");
    let mut at_most = |field: &str, limit: i64, detail: String| {
        let value = number(spec, field);
        if value > limit {
            errors.push(FieldError::invalid(format!("{path}.{field}"), value, detail));
        }
    };
    let no_more_than = |limit: i64| format!("must be less than or equal to {limit}");
    at_most(
        "parallelism",
        MAX_INDEXED_PARALLELISM,
        format!("{} when completion mode is Indexed", no_more_than(MAX_INDEXED_PARALLELISM)),
    );
    if has(spec, "completions") {
        let detail = "must be less than or equal to completions".to_owned();
        at_most("maxFailedIndexes", completions, detail);
    }
    at_most("maxFailedIndexes", MAX_FAILED_INDEXES, no_more_than(MAX_FAILED_INDEXES));
    if completions <= MANY_COMPLETIONS || !has(spec, "backoffLimitPerIndex") {
        return errors;
    }
    for (field, limit) in [
        ("parallelism", MANY_COMPLETIONS_PARALLELISM),
        ("maxFailedIndexes", MANY_COMPLETIONS_FAILED_INDEXES),
    ] {
        let detail = format!(
            "{} when completions are above {MANY_COMPLETIONS} and used with backoff limit per index",
            no_more_than(limit)
        );
        at_most(field, limit, detail);
    }
    if !has(spec, "maxFailedIndexes") {
        let detail = format!("must be specified when completions is above {MANY_COMPLETIONS}");
        errors.push(FieldError::required(format!("{path}.maxFailedIndexes"), detail));
    }
    errors
}

/// With a failure policy, a pod must have failed before its replacement is made.
fn validate_replacement(spec: &Value, path: &str) -> Option<FieldError> {
    let policies: &[&str] = match has(spec, "podFailurePolicy") {
        true => &["Failed"],
        false => &["Failed", "TerminatingOrFailed"],
    };
    values::one_of(spec, "podReplacementPolicy", path, policies)
}

fn validate_template(spec: &Value, path: &str) -> Vec<FieldError> {
    let template = at(spec, "template").unwrap_or(&Value::Null);
    let mut errors = pod_spec::validate_template(template, path);
    let path = format!("{path}.spec.restartPolicy");
    match text(template, "spec.restartPolicy") {
        // The default of pods is none for Jobs.
        "" | "Always" => {
            let detail = "valid values: \"OnFailure\", \"Never\"";
            errors.push(FieldError::required(path, detail));
        }
        "OnFailure" if has(spec, "podFailurePolicy") => errors.push(FieldError::invalid(
            path,
            "OnFailure",
            "only \"Never\" is supported when podFailurePolicy is specified",
        )),
        _ => {}
    }
    errors
}

/// Removes fields of features that are off, as upstream.
pub(super) fn drop_disabled(object: &mut Value, path: &str) {
    if let Some(Value::Object(spec)) = objects::fields::at_mut(object, path) {
        spec.remove("scheduling");
    }
}

/// Warnings about the spec of a job at `path`.
pub fn warnings(object: &Value, path: &str) -> Vec<String> {
    let spec = at(object, path).unwrap_or(&Value::Null);
    let mut warnings = Vec::new();
    if text(spec, "completionMode") == "Indexed"
        && number(spec, "completions") > MANY_COMPLETIONS
        && number(spec, "parallelism") > MANY_COMPLETIONS_PARALLELISM
    {
        warnings.push(format!(
            "{path}: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism \
             higher than 10^4, Kubernetes might not be able to track completedIndexes when a big \
             number of indexes fail"
        ));
    }
    warnings.extend(pod_spec::template_warnings(object, &format!("{path}.template")));
    warnings
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(extra: Value) -> String {
        let mut spec = json!({"template": {"spec": {"restartPolicy": "Never",
            "dnsPolicy": "ClusterFirst", "containers": [{"name": "a", "image": "i",
            "imagePullPolicy": "Always", "terminationMessagePolicy": "File"}]}}});
        objects::patch::merge_into(&mut spec, &extra);
        aggregate(&validate(&json!({ "spec": spec }), "spec"))
    }

    #[test]
    fn specs() {
        for good in [
            json!({}),
            json!({"completionMode": "Indexed", "completions": 3, "backoffLimitPerIndex": 1}),
            json!({"managedBy": "example.com/queue"}),
        ] {
            assert_eq!(check(good), "[]");
        }
        for (extra, wanted) in [
            (
                json!({"maxFailedIndexes": 1}),
                "[spec.backoffLimitPerIndex: Required value: when maxFailedIndexes is specified, \
                 spec.maxFailedIndexes: Invalid value: 1: requires indexed completion mode]",
            ),
            (
                json!({"completionMode": "Indexed", "completions": 3, "parallelism": 200_000}),
                "spec.parallelism: Invalid value: 200000: must be less than or equal to 100000 when \
                 completion mode is Indexed",
            ),
            (
                json!({"template": {"spec": {"restartPolicy": "Always"}}}),
                "spec.template.spec.restartPolicy: Required value: valid values: \"OnFailure\", \
                 \"Never\"",
            ),
            (
                json!({"podReplacementPolicy": "x"}),
                "spec.podReplacementPolicy: Unsupported value: \"x\": supported values: \"Failed\", \
                 \"TerminatingOrFailed\"",
            ),
        ] {
            assert_eq!(check(extra), wanted);
        }
    }
}
