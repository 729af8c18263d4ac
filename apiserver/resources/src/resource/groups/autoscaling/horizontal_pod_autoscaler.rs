//! HorizontalPodAutoscaler.

use kubernetes::is_enabled;
use serde_json::{Value, json};

use super::{behavior, conversion, metrics, targets};
use crate::resource::conversion::{no_more_rules, same_error};
use crate::resource::{Column, Conversion, Resource, Strategy, workload};
use objects::fields::{at, items, number, set_default, text};
use objects::validation::{FieldError, names, values};

pub fn row() -> Resource {
    common("v2", AutoscalerStrategy)
}

pub fn first_version() -> Resource {
    common("v1", FirstVersion).converted(Conversion {
        to_stored: conversion::to_second,
        from_stored: conversion::to_first,
        validate: no_more_rules,
        error: same_error,
    })
}

fn common(version: &'static str, strategy: impl Strategy + 'static) -> Resource {
    let row = Resource::row("HorizontalPodAutoscaler", "horizontalpodautoscalers", strategy);
    let row = if is_enabled("HPAGeneration") { row.with_generation() } else { row };
    row.in_group("autoscaling").in_version(version).short_names(&["hpa"]).in_all().status().columns(
        vec![
            Column::object_name(),
            Column::new("Reference", "string", "What is scaled."),
            Column::new("Targets", "string", "Current and wanted values of the metrics."),
            Column::new("MinPods", "string", "The least number of pods."),
            Column::new("MaxPods", "string", "The greatest number of pods."),
            Column::new("Replicas", "string", "Pods there are."),
            Column::age(),
        ],
    )
}

struct AutoscalerStrategy;

impl Strategy for AutoscalerStrategy {
    fn default(&self, autoscaler: &mut Value) {
        if items(autoscaler, "spec.metrics").is_empty() {
            let usual = json!([{"type": "Resource", "resource": {
                "name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}}}]);
            set_default(autoscaler, "", "spec", json!({}));
            if let Some(spec) = autoscaler.get_mut("spec").and_then(Value::as_object_mut) {
                spec.insert("metrics".to_owned(), usual);
            }
        }
        behavior::default(autoscaler);
    }

    fn prepare_for_create(&self, autoscaler: &mut Value) {
        autoscaler["status"] = json!({"desiredReplicas": 0});
    }

    fn validate(&self, autoscaler: &Value) -> Vec<FieldError> {
        let least = at(autoscaler, "spec.minReplicas").and_then(Value::as_i64);
        let most = number(autoscaler, "spec.maxReplicas");
        let mut errors = Vec::from_iter(values::not_negative(autoscaler, "spec.minReplicas", ""));
        if least == Some(0) && !is_enabled("HPAScaleToZero") {
            errors.push(FieldError::invalid(
                "spec.minReplicas",
                0,
                "must be greater than or equal to 1",
            ));
        }
        if most < least.unwrap_or(1) {
            let detail = "must be greater than or equal to `minReplicas`";
            errors.push(FieldError::invalid("spec.maxReplicas", most, detail));
        }
        let target = at(autoscaler, "spec.scaleTargetRef").unwrap_or(&Value::Null);
        errors.extend(validate_reference(target, "spec.scaleTargetRef"));
        errors.extend(validate_version(target));
        errors.extend(metrics::validate(autoscaler, least == Some(0)));
        errors.extend(behavior::validate(autoscaler));
        match most {
            0 => errors.push(FieldError::required("spec.maxReplicas", "")),
            ..0 => errors.push(FieldError::invalid(
                "spec.maxReplicas",
                most,
                "must be greater than or equal to 1",
            )),
            _ => {}
        }
        errors
    }

    fn validate_status_update(&self, autoscaler: &Value, _old: &Value) -> Vec<FieldError> {
        let mut errors =
            workload::validate_counts(autoscaler, &["currentReplicas", "desiredReplicas"]);
        for (condition, path) in values::each(autoscaler, "status.conditions", "") {
            errors.extend(values::not_negative(condition, "observedGeneration", &path));
        }
        errors
    }

    fn cells(&self, autoscaler: &Value, now: i64) -> Option<Vec<Value>> {
        let target = at(autoscaler, "spec.scaleTargetRef").unwrap_or(&Value::Null);
        let least = at(autoscaler, "spec.minReplicas").map(ToString::to_string);
        Some(vec![
            text(autoscaler, "metadata.name").into(),
            format!("{}/{}", text(target, "kind"), text(target, "name")).into(),
            targets::shown(autoscaler).into(),
            least.unwrap_or_else(|| "<unset>".to_owned()).into(),
            number(autoscaler, "spec.maxReplicas").into(),
            number(autoscaler, "status.currentReplicas").into(),
            crate::resource::age::age(autoscaler, now).into(),
        ])
    }
}

/// Validates kind and name of another object.
pub(super) fn validate_reference(reference: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for field in ["kind", "name"] {
        let value = text(reference, field);
        errors.extend(values::required(reference, field, path));
        errors.extend(values::form(format!("{path}.{field}"), value, names::path_segment));
    }
    errors
}

/// Only the core group has no name, and of its kinds only one can be scaled.
fn validate_version(target: &Value) -> Option<FieldError> {
    const PATH: &str = "spec.scaleTargetRef.apiVersion";
    let version = text(target, "apiVersion");
    match version.matches('/').count() {
        0 if text(target, "kind") == "ReplicationController" => None,
        0 => Some(FieldError::invalid(PATH, version, "apiVersion must specify API group")),
        1 => None,
        _ => {
            let detail = format!("unexpected GroupVersion string: {version}");
            Some(FieldError::invalid(PATH, version, detail))
        }
    }
}

/// Cells of the first version; objects are written with the strategy of the second.
struct FirstVersion;

impl Strategy for FirstVersion {
    fn cells(&self, autoscaler: &Value, now: i64) -> Option<Vec<Value>> {
        AutoscalerStrategy.cells(&conversion::to_second(autoscaler.clone()), now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(spec: Value) -> Vec<String> {
        let mut autoscaler = json!({"metadata": {"name": "a"}, "spec": spec});
        AutoscalerStrategy.default(&mut autoscaler);
        let errors = AutoscalerStrategy.validate(&autoscaler).into_iter();
        errors.map(|error| error.field.replace("spec.", "")).collect()
    }

    #[test]
    fn bounds_and_target_are_checked() {
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"});
        assert!(fields(json!({"maxReplicas": 3, "scaleTargetRef": target})).is_empty());
        assert_eq!(
            fields(json!({})),
            [
                "maxReplicas",
                "scaleTargetRef.kind",
                "scaleTargetRef.name",
                "scaleTargetRef.apiVersion",
                "maxReplicas",
            ]
        );
        let to_zero = json!({"minReplicas": 0, "maxReplicas": 3, "scaleTargetRef": target});
        assert_eq!(fields(to_zero), ["metrics"]);
    }

    #[test]
    fn both_versions_show_the_same_cells() {
        let second = json!({"metadata": {"name": "a"}, "status": {"currentReplicas": 2}, "spec": {
            "scaleTargetRef": {"kind": "Deployment", "name": "d"}, "minReplicas": 1, "maxReplicas": 3,
            "metrics": [{"type": "Resource", "resource": {
                "name": "cpu", "target": {"type": "Utilization", "averageUtilization": 70}}}]}});
        let cells = row().cells(&second, 0);
        assert_eq!(cells[1..3], [json!("Deployment/d"), json!("cpu: <unknown>/70%")]);
        assert_eq!(first_version().cells(&conversion::to_first(second), 0), cells);
    }
}
