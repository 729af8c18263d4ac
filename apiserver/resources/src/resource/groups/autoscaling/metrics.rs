//! Validation of the metrics of a HorizontalPodAutoscaler.

use serde_json::Value;

use super::horizontal_pod_autoscaler::validate_reference;
use crate::resource::checks;
use crate::resource::pod_spec::validate_resource_name;
use objects::amounts::quantity;
use objects::fields::{at, has, items, text};
use objects::validation::{FieldError, names, values};

/// Types of metrics and the fields that describe them, in upstream's order.
const TYPES: [(&str, &str); 5] = [
    ("Object", "object"),
    ("External", "external"),
    ("Pods", "pods"),
    ("Resource", "resource"),
    ("ContainerResource", "containerResource"),
];
const TYPE_NAMES: [&str; 5] = ["ContainerResource", "External", "Object", "Pods", "Resource"];

/// `to_zero` if there may be no pods, which then have no metrics themselves.
pub fn validate(autoscaler: &Value, to_zero: bool) -> Vec<FieldError> {
    let metrics = items(autoscaler, "spec.metrics");
    let mut errors: Vec<FieldError> = values::each(autoscaler, "spec.metrics", "")
        .flat_map(|(metric, path)| validate_metric(metric, &path))
        .collect();
    let is_outside = |metric: &Value| matches!(text(metric, "type"), "Object" | "External");
    if to_zero && !metrics.iter().any(is_outside) {
        errors.push(FieldError::forbidden(
            "spec.metrics",
            "must specify at least one Object or External metric to support scaling to zero \
             replicas",
        ));
    }
    errors
}

fn validate_metric(metric: &Value, path: &str) -> Vec<FieldError> {
    let kind = text(metric, "type");
    let given: Vec<&str> =
        TYPES.iter().map(|(_, field)| *field).filter(|field| has(metric, field)).collect();
    let mut errors = Vec::new();
    if kind.is_empty() {
        let detail = "must specify a metric source type";
        errors.push(FieldError::required(format!("{path}.type"), detail));
    }
    if let Some(first) = given.first()
        && let Some(source) = at(metric, first)
    {
        errors.extend(validate_source(source, first, &format!("{path}.{first}")));
    }
    let Some((_, wanted)) = TYPES.iter().find(|(name, _)| *name == kind) else {
        errors.push(FieldError::not_supported(format!("{path}.type"), kind, &TYPE_NAMES));
        return errors;
    };
    if !given.contains(wanted) {
        let detail = "must populate information for the given metric source";
        errors.push(FieldError::required(format!("{path}.{wanted}"), detail));
    }
    for other in given.iter().filter(|field| *field != wanted) {
        let detail = "must populate the given metric source only";
        errors.push(FieldError::forbidden(format!("{path}.{other}"), detail));
    }
    errors
}

fn validate_source(source: &Value, kind: &str, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if kind == "object" {
        let described = at(source, "describedObject").unwrap_or(&Value::Null);
        errors.extend(validate_reference(described, &format!("{path}.describedObject")));
    }
    if matches!(kind, "object" | "external" | "pods") {
        errors.extend(validate_name(source, &format!("{path}.metric")));
    } else if text(source, "name").is_empty() {
        let detail = "must specify a resource name";
        errors.push(FieldError::required(format!("{path}.name"), detail));
    } else if kind == "containerResource" {
        errors.extend(validate_resource_name(text(source, "name"), &format!("{path}.name")));
    }
    if kind == "containerResource" && text(source, "container").is_empty() {
        let detail = "must specify a container";
        errors.push(FieldError::required(format!("{path}.container"), detail));
    } else {
        errors.extend(values::optional_form(source, "container", path, names::dns1123_label));
    }
    let path = format!("{path}.target");
    let target = at(source, "target").unwrap_or(&Value::Null);
    errors.extend(validate_target(target, &path));
    errors.extend(validate_amounts(target, kind, &path));
    errors
}

fn validate_name(source: &Value, path: &str) -> Vec<FieldError> {
    let name = text(source, "metric.name");
    let mut errors = Vec::new();
    if name.is_empty() {
        let detail = "must specify a metric name";
        errors.push(FieldError::required(format!("{path}.name"), detail));
    }
    errors.extend(values::form(format!("{path}.name"), name, names::path_segment));
    errors
}

fn validate_target(target: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let kind = text(target, "type");
    if kind.is_empty() {
        let detail = "must specify a metric target type";
        errors.push(FieldError::required(format!("{path}.type"), detail));
    }
    if !matches!(kind, "Utilization" | "Value" | "AverageValue") {
        let detail = "must be either Utilization, Value, or AverageValue";
        errors.push(FieldError::invalid(format!("{path}.type"), kind, detail));
    }
    for field in ["value", "averageValue"] {
        if let Some(amount) = at(target, field).and_then(quantity)
            && (amount.is_zero() || amount.is_negative())
        {
            let path = format!("{path}.{field}");
            errors.push(FieldError::invalid(path, amount.to_string(), "must be positive"));
        }
    }
    let detail = "must be greater than 0";
    errors.extend(checks::within(target, "averageUtilization", path, 1.., detail));
    errors
}

/// The amounts that a target needs depend on the metric's type.
fn validate_amounts(target: &Value, kind: &str, path: &str) -> Option<FieldError> {
    let is_set = |field: &str| has(target, field);
    let required =
        |field: &str, detail: &str| Some(FieldError::required(format!("{path}.{field}"), detail));
    let forbidden =
        |field: &str, detail: &str| Some(FieldError::forbidden(format!("{path}.{field}"), detail));
    match kind {
        "object" if !is_set("value") && !is_set("averageValue") => {
            required("averageValue", "must set either a target value or averageValue")
        }
        "external" if is_set("value") && is_set("averageValue") => {
            forbidden("value", "may not set both a target value for metric and a per-pod target")
        }
        "external" if !is_set("value") && !is_set("averageValue") => required(
            "averageValue",
            "must set either a target value for metric or a per-pod target",
        ),
        "pods" if !is_set("averageValue") => {
            required("averageValue", "must specify a positive target averageValue")
        }
        "resource" | "containerResource" => {
            match (is_set("averageUtilization"), is_set("averageValue")) {
                (false, false) => required(
                    "averageUtilization",
                    "must set either a target raw value or a target utilization",
                ),
                (true, true) => forbidden(
                    "averageValue",
                    "may not set both a target raw value and a target utilization",
                ),
                _ => None,
            }
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn fields(metric: Value) -> Vec<String> {
        let errors = validate(&json!({"spec": {"metrics": [metric]}}), false).into_iter();
        errors.map(|error| error.field.replace("spec.metrics[0].", "")).collect()
    }

    #[test]
    fn a_metric_has_one_source_of_its_type() {
        let cpu =
            json!({"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 7}});
        assert!(fields(json!({"type": "Resource", "resource": cpu})).is_empty());
        assert_eq!(fields(json!({"type": "CPU", "resource": cpu})), ["type"]);
        assert_eq!(fields(json!({"type": "Resource"})), ["resource"]);
        assert_eq!(fields(json!({})), ["type", "type"]);
        let two = json!({"type": "Resource", "resource": cpu, "containerResource": cpu});
        assert_eq!(fields(two), ["containerResource"]);
    }

    #[test]
    fn targets_have_the_amounts_of_their_source() {
        let pods = |target: Value| {
            fields(json!({"type": "Pods", "pods": {"metric": {"name": "rps"}, "target": target}}))
        };
        assert!(pods(json!({"type": "AverageValue", "averageValue": "1"})).is_empty());
        assert_eq!(pods(json!({"type": "Value", "value": "1"})), ["pods.target.averageValue"]);
        assert_eq!(pods(json!({"averageValue": "0"})).len(), 3);
    }
}
