//! Scopes of a ResourceQuota: which pods it counts.

use serde_json::Value;

use super::resource_names::is_standard_for_quota;
use objects::fields::{at, items, map, text};
use objects::validation::FieldError;

const SCOPES: [&str; 7] = [
    "BestEffort",
    "CrossNamespacePodAffinity",
    "NotBestEffort",
    "NotTerminating",
    "PriorityClass",
    "Terminating",
    "VolumeAttributesClass",
];

/// Scopes that no object is in at the same time.
const OPPOSED: [[&str; 2]; 2] =
    [["BestEffort", "NotBestEffort"], ["NotTerminating", "Terminating"]];

pub fn validate(quota: &Value) -> Vec<FieldError> {
    let mut errors = validate_scopes(quota);
    errors.extend(validate_selector(quota));
    errors
}

fn validate_scopes(quota: &Value) -> Vec<FieldError> {
    const PATH: &str = "spec.scopes";
    let scopes: Vec<&str> = items(quota, PATH).iter().filter_map(Value::as_str).collect();
    let invalid = |detail: &str| FieldError::invalid(PATH, Value::from(scopes.clone()), detail);
    let mut errors = Vec::new();
    for scope in &scopes {
        if !SCOPES.contains(scope) {
            errors.push(invalid("unsupported scope"));
            continue;
        }
        for _ in unfit(quota, scope) {
            errors.push(invalid("unsupported scope applied to resource"));
        }
    }
    for pair in OPPOSED {
        if pair.iter().all(|scope| scopes.contains(scope)) {
            errors.push(invalid("conflicting scopes"));
        }
    }
    errors
}

fn validate_selector(quota: &Value) -> Vec<FieldError> {
    const PATH: &str = "spec.scopeSelector.matchExpressions";
    let mut errors = Vec::new();
    for expression in items(quota, PATH) {
        let (scope, operator) = (text(expression, "scopeName"), text(expression, "operator"));
        if SCOPES.contains(&scope) {
            for _ in unfit(quota, scope) {
                let shown = at(quota, "spec.scopeSelector").cloned().unwrap_or_default();
                let detail = "unsupported scope applied to resource";
                errors.push(FieldError::invalid(PATH, shown, detail));
            }
        } else {
            let path = format!("{PATH}.scopeName");
            errors.push(FieldError::invalid(path, scope, "unsupported scope"));
        }
        let has_values = matches!(scope, "PriorityClass" | "VolumeAttributesClass");
        if SCOPES.contains(&scope) && !has_values && operator != "Exists" {
            errors.push(FieldError::invalid(
                format!("{PATH}.operator"),
                operator,
                "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, \
                 ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, \
                 ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity",
            ));
        }
        let values = items(expression, "values");
        errors.extend(match operator {
            "In" | "NotIn" if values.is_empty() => Some(FieldError::required(
                format!("{PATH}.values"),
                "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector",
            )),
            "Exists" | "DoesNotExist" if !values.is_empty() => Some(FieldError::invalid(
                format!("{PATH}.values"),
                Value::from(values.to_vec()),
                "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector",
            )),
            "In" | "NotIn" | "Exists" | "DoesNotExist" => None,
            other => Some(FieldError::invalid(
                format!("{PATH}.operator"),
                other,
                "not a valid selector operator",
            )),
        });
    }
    errors
}

/// Resources of the quota that the scope cannot select.
fn unfit<'a>(quota: &'a Value, scope: &str) -> Vec<&'a String> {
    let is_claims = |name: &str| matches!(name, "persistentvolumeclaims" | "requests.storage");
    let is_compute = |name: &str| {
        let bare = name.strip_prefix("requests.").or_else(|| name.strip_prefix("limits."));
        matches!(bare.unwrap_or(name), "cpu" | "memory")
    };
    let fits = |name: &str| match scope {
        "BestEffort" => name == "pods",
        "VolumeAttributesClass" => is_claims(name),
        _ => name == "pods" || is_compute(name),
    };
    map(quota, "spec.hard")
        .into_iter()
        .flat_map(|hard| hard.keys())
        .filter(|name| is_standard_for_quota(name) && !fits(name))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn details(spec: Value) -> Vec<String> {
        validate(&json!({"spec": spec})).into_iter().map(|error| error.detail).collect()
    }

    #[test]
    fn scopes_fit_each_other_and_the_resources() {
        assert!(details(json!({"hard": {"pods": "1"}, "scopes": ["Terminating"]})).is_empty());
        assert_eq!(details(json!({"scopes": ["Best"]})), ["unsupported scope"]);
        assert_eq!(
            details(json!({"scopes": ["BestEffort", "NotBestEffort"]})),
            ["conflicting scopes"]
        );
        assert_eq!(
            details(json!({"hard": {"cpu": "1"}, "scopes": ["BestEffort"]})),
            ["unsupported scope applied to resource"]
        );
    }

    #[test]
    fn selectors_have_values_where_they_need_them() {
        let with = |scope: &str, operator: &str| {
            details(json!({"scopeSelector": {"matchExpressions": [
                {"scopeName": scope, "operator": operator}]}}))
        };
        assert!(with("PriorityClass", "Exists").is_empty());
        assert_eq!(with("PriorityClass", "In").len(), 1);
        assert_eq!(with("Terminating", "In").len(), 2);
        assert_eq!(with("PriorityClass", "Is"), ["not a valid selector operator"]);
    }
}
