//! Validation of how pods spread: affinity between pods, and topology spread constraints.

use serde_json::Value;

use super::paths::indexed;
use super::scheduling::validate_weight;
use crate::resource::checks;
use objects::fields::{at, has, items, map, number, text};
use objects::validation::{FieldError, names, values};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

/// Validates affinity and anti-affinity between pods.
pub(super) fn validate_affinity(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for kind in ["affinity.podAffinity", "affinity.podAntiAffinity"] {
        let Some(affinity) = at(spec, kind) else { continue };
        let path = format!("{path}.{kind}");
        for (index, term) in items(affinity, REQUIRED).iter().enumerate() {
            errors.extend(validate_term(term, &indexed(&path, REQUIRED, index)));
        }
        for (entry, here) in values::each(affinity, PREFERRED, &path) {
            errors.extend(validate_weight(entry, &here));
            let term = at(entry, "podAffinityTerm").unwrap_or(&Value::Null);
            errors.extend(validate_term(term, &format!("{here}.podAffinityTerm")));
        }
    }
    errors
}

fn validate_term(term: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for field in ["labelSelector", "namespaceSelector"] {
        errors.extend(checks::selector(term, field, path));
    }
    for namespace in items(term, "namespaces").iter().filter_map(Value::as_str) {
        let path = format!("{path}.namespace");
        errors.extend(values::form(path, namespace, names::dns1123_label));
    }
    errors.extend(validate_label_keys(term, path));
    let key = text(term, "topologyKey");
    let path = format!("{path}.topologyKey");
    if key.is_empty() {
        errors.push(FieldError::required(&path, "can not be empty"));
    }
    errors.extend(values::form(path, key, names::qualified_name));
    errors
}

/// Validates keys whose values are those of the pod itself. A new pod has them in its selector
/// already, as expressions; another requirement with such a key contradicts them.
fn validate_label_keys(holder: &Value, path: &str) -> Vec<FieldError> {
    let keys =
        |field: &str| items(holder, field).iter().map(|key| key.as_str().unwrap_or_default());
    let mut errors = Vec::new();
    for field in ["matchLabelKeys", "mismatchLabelKeys"] {
        let here = format!("{path}.{field}");
        if !has(holder, "labelSelector") && keys(field).next().is_some() {
            let detail = "must not be specified when labelSelector is not set";
            errors.push(FieldError::forbidden(here, detail));
            continue;
        }
        for (index, key) in keys(field).enumerate() {
            errors.extend(values::form(format!("{here}[{index}]"), key, names::qualified_name));
        }
    }
    let labels = map(holder, "labelSelector.matchLabels");
    let expressions = items(holder, "labelSelector.matchExpressions");
    for (position, expression) in expressions.iter().enumerate() {
        let key = text(expression, "key");
        let is_known = labels.is_some_and(|labels| labels.contains_key(key))
            || expressions[..position].iter().any(|other| text(other, "key") == key);
        if let Some(index) = keys("matchLabelKeys").position(|own| own == key).filter(|_| is_known)
        {
            let detail = "exists in both matchLabelKeys and labelSelector";
            errors.push(FieldError::invalid(format!("{path}[{index}]"), key, detail));
        }
    }
    for (index, key) in keys("matchLabelKeys").enumerate() {
        if keys("mismatchLabelKeys").any(|other| other == key) {
            let detail = "exists in both matchLabelKeys and mismatchLabelKeys";
            let path = format!("{path}.matchLabelKeys[{index}]");
            errors.push(FieldError::invalid(path, key, detail));
        }
    }
    errors
}

/// Validates the constraints of the spec at `path`.
pub(super) fn validate_constraints(spec: &Value, path: &str) -> Vec<FieldError> {
    let constraints = items(spec, "topologySpreadConstraints");
    let mut errors = Vec::new();
    for (index, constraint) in constraints.iter().enumerate() {
        let here = indexed(path, "topologySpreadConstraints", index);
        errors.extend(validate_constraint(constraint, &constraints[index + 1..], &here));
    }
    errors
}

fn validate_constraint(constraint: &Value, others: &[Value], path: &str) -> Vec<FieldError> {
    const ACTIONS: [&str; 2] = ["DoNotSchedule", "ScheduleAnyway"];
    let mut errors = Vec::new();
    let positive = |field: &str| {
        let value = number(constraint, field);
        let path = format!("{path}.{field}");
        (value <= 0).then(|| FieldError::invalid(path, value, "must be greater than zero"))
    };
    errors.extend(positive("maxSkew"));
    let (key, otherwise) = (text(constraint, "topologyKey"), text(constraint, "whenUnsatisfiable"));
    if key.is_empty() {
        errors.push(FieldError::required(format!("{path}.topologyKey"), "can not be empty"));
    }
    errors.extend(checks::supported(format!("{path}.whenUnsatisfiable"), otherwise, &ACTIONS));
    let is_same = |other: &Value| {
        text(other, "topologyKey") == key && text(other, "whenUnsatisfiable") == otherwise
    };
    if others.iter().any(is_same) {
        let path = format!("{path}.{{topologyKey, whenUnsatisfiable}}");
        errors.push(FieldError::duplicate(path, format!("{{{key}, {otherwise}}}")));
    }
    if has(constraint, "minDomains") {
        errors.extend(positive("minDomains"));
        if otherwise != "DoNotSchedule" {
            let detail = format!(
                "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not {otherwise}"
            );
            let value = number(constraint, "minDomains");
            errors.push(FieldError::invalid(format!("{path}.minDomains"), value, detail));
        }
    }
    for field in ["nodeAffinityPolicy", "nodeTaintsPolicy"] {
        errors.extend(values::one_of(constraint, field, path, &["Honor", "Ignore"]));
    }
    errors.extend(validate_label_keys(constraint, path));
    errors.extend(checks::selector(constraint, "labelSelector", path));
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn constraints() {
        let zone = json!({"maxSkew": 1, "topologyKey": "z", "whenUnsatisfiable": "DoNotSchedule"});
        let check = |constraints: Value| {
            let spec = json!({"topologySpreadConstraints": constraints});
            aggregate(&validate_constraints(&spec, "s")).replace("s.topologySpreadConstraints", "t")
        };
        assert_eq!(check(json!([zone])), "[]");
        assert_eq!(
            check(json!([zone, zone])),
            "t[0].{topologyKey, whenUnsatisfiable}: Duplicate value: \"{z, DoNotSchedule}\""
        );
        assert_eq!(
            check(json!([{"minDomains": 0, "whenUnsatisfiable": "Never"}])),
            "[t[0].maxSkew: Invalid value: 0: must be greater than zero, t[0].topologyKey: Required \
             value: can not be empty, t[0].whenUnsatisfiable: Unsupported value: \"Never\": \
             supported values: \"DoNotSchedule\", \"ScheduleAnyway\", t[0].minDomains: Invalid \
             value: 0: must be greater than zero, t[0].minDomains: Invalid value: 0: can only use \
             minDomains if whenUnsatisfiable=DoNotSchedule, not Never]"
        );
    }

    #[test]
    fn terms() {
        let check = |term: Value| {
            let spec = json!({"affinity": {"podAntiAffinity": {REQUIRED: [term]}}});
            let path = format!("s.affinity.podAntiAffinity.{REQUIRED}[0]");
            aggregate(&validate_affinity(&spec, "s")).replace(&path, "t")
        };
        for (term, wanted) in [
            (json!({"topologyKey": "zone"}), "[]"),
            (
                json!({"topologyKey": "zone", "matchLabelKeys": ["app"]}),
                "t.matchLabelKeys: Forbidden: must not be specified when labelSelector is not set",
            ),
            (
                json!({"topologyKey": "zone", "matchLabelKeys": ["app"], "labelSelector": {
                    "matchLabels": {"app": "a"},
                    "matchExpressions": [{"key": "app", "operator": "In", "values": ["a"]}]}}),
                "t[0]: Invalid value: \"app\": exists in both matchLabelKeys and labelSelector",
            ),
            (
                json!({"topologyKey": "zone", "labelSelector": {
                    "matchExpressions": [{"key": "app", "operator": "Is"}]}}),
                "t.labelSelector.matchExpressions[0].operator: Invalid value: \"Is\": not a valid \
                 selector operator",
            ),
        ] {
            assert_eq!(check(term), wanted);
        }
        assert!(check(json!({})).starts_with(
            "[t.topologyKey: Required value: can not be empty, t.topologyKey: Invalid value: \"\": \
             name part must be non-empty"
        ));
    }
}
