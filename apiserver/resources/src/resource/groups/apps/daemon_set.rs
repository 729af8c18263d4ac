//! DaemonSet.

use serde_json::{Value, json};

use crate::resource::deployment::{Share, share, validate_share};
use crate::resource::labels::format_labels;
use crate::resource::{Column, Resource, Strategy, pod_spec, workload};
use objects::fields::{at, ensure, entry, has, items, map, same_at, set_default, text};
use objects::selector::{LabelSelector, validate_label_selector};
use objects::validation::{FieldError, values};

/// Counts changes of the template, as a field of the first version of the kind did.
const TEMPLATE_GENERATION: &str = "deprecated.daemonset.template.generation";
const ROLLING: &str = "spec.updateStrategy.rollingUpdate";

pub fn row() -> Resource {
    let count = |name, path, description| Column::new(name, "integer", description).at(path);
    Resource::row("DaemonSet", "daemonsets", DaemonSetStrategy)
        .in_group("apps")
        .with_generation()
        .short_names(&["ds"])
        .in_all()
        .status()
        .columns(vec![
            Column::object_name(),
            count("Desired", "status.desiredNumberScheduled", "Nodes that should have a pod."),
            count("Current", "status.currentNumberScheduled", "Nodes that have a pod."),
            count("Ready", "status.numberReady", "Nodes whose pod is ready."),
            count("Up-to-date", "status.updatedNumberScheduled", "Pods of the current template."),
            count("Available", "status.numberAvailable", "Pods that have been ready long enough."),
            Column::new("Node Selector", "string", "Labels of the nodes.")
                .by(|set, _| format_labels(set, "spec.template.spec.nodeSelector").into()),
            Column::age(),
            workload::containers_column(),
            workload::images_column(),
            workload::selector_column(),
        ])
}

struct DaemonSetStrategy;

impl Strategy for DaemonSetStrategy {
    fn default(&self, set: &mut Value) {
        ensure(set, "spec.template.spec");
        set_default(set, "spec", "updateStrategy", json!({}));
        set_default(set, "spec.updateStrategy", "type", "RollingUpdate");
        if text(set, "spec.updateStrategy.type") == "RollingUpdate" {
            set_default(set, "spec.updateStrategy", "rollingUpdate", json!({}));
            set_default(set, ROLLING, "maxUnavailable", 1);
            set_default(set, ROLLING, "maxSurge", 0);
        }
        set_default(set, "spec", "revisionHistoryLimit", 10);
        pod_spec::default_template(set, "spec.template");
    }

    fn prepare_for_create(&self, set: &mut Value) {
        set["status"] = json!({});
        set_template_generation(set, 1);
    }

    fn prepare_for_update(&self, set: &mut Value, old: &Value) {
        let before = entry(old, "metadata.annotations", TEMPLATE_GENERATION);
        let before = before.and_then(|text| text.parse().ok()).unwrap_or(1);
        let changed = i64::from(!same_at(set, old, "spec.template"));
        set_template_generation(set, before + changed);
    }

    fn validate(&self, set: &Value) -> Vec<FieldError> {
        let selector = at(set, "spec.selector");
        let mut errors = Vec::new();
        if let Some(selector) = selector {
            errors.extend(validate_label_selector(selector, "spec.selector"));
            if map(selector, "matchLabels").is_none_or(serde_json::Map::is_empty)
                && items(selector, "matchExpressions").is_empty()
            {
                let detail = "empty selector is invalid for daemonset";
                errors.push(FieldError::invalid("spec.selector", selector.clone(), detail));
            }
        }
        let parsed = LabelSelector::from_object(selector).ok();
        errors.extend(workload::validate_template(set, parsed.as_ref(), "DaemonSet"));
        errors.extend(values::not_negative(set, "spec.minReadySeconds", ""));
        errors.extend(validate_strategy(set));
        errors.extend(values::not_negative(set, "spec.revisionHistoryLimit", ""));
        errors
    }

    fn validate_update(&self, set: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = Vec::from_iter(values::unchanged(set, old, "spec.selector"));
        errors.extend(self.validate(set));
        errors
    }

    fn warnings(&self, set: &Value) -> Vec<String> {
        workload::template_warnings(set)
    }

    fn update_warnings(&self, set: &Value, old: &Value) -> Vec<String> {
        if same_at(set, old, "spec.template") { Vec::new() } else { self.warnings(set) }
    }

    fn validate_status_update(&self, set: &Value, old: &Value) -> Vec<FieldError> {
        let counts = [
            "currentNumberScheduled",
            "numberMisscheduled",
            "desiredNumberScheduled",
            "numberReady",
            "observedGeneration",
            "updatedNumberScheduled",
            "numberAvailable",
            "numberUnavailable",
            "collisionCount",
        ];
        let mut errors = workload::validate_counts(set, &counts);
        errors.extend(workload::validate_collisions(set, old));
        errors
    }
}

fn set_template_generation(set: &mut Value, generation: i64) {
    if let Some(annotations) = ensure(set, "metadata.annotations") {
        annotations.insert(TEMPLATE_GENERATION.to_owned(), generation.to_string().into());
    }
}

fn validate_strategy(set: &Value) -> Vec<FieldError> {
    let strategy = at(set, "spec.updateStrategy").unwrap_or(&Value::Null);
    match text(strategy, "type") {
        "OnDelete" => Vec::new(),
        "RollingUpdate" if !has(set, ROLLING) => vec![FieldError::required(ROLLING, "")],
        "RollingUpdate" => validate_rolling(set),
        _ => vec![FieldError::not_supported(
            "spec.updateStrategy",
            strategy.clone(),
            &["RollingUpdate", "OnDelete"],
        )],
    }
}

/// Either a new pod comes first, or the old one goes first.
fn validate_rolling(set: &Value) -> Vec<FieldError> {
    let path = |field: &str| format!("{ROLLING}.{field}");
    let value = |field: &str| at(set, &path(field)).cloned().unwrap_or_else(|| 0.into());
    let mut errors = Vec::new();
    for field in ["maxUnavailable", "maxSurge"] {
        errors.extend(validate_share(&value(field), true, &path(field)));
    }
    let is_zero =
        |field: &str| matches!(share(&value(field)), Ok(Share::Count(0) | Share::Percent(0)));
    match (is_zero("maxUnavailable"), is_zero("maxSurge")) {
        (false, false) => errors.push(FieldError::invalid(
            path("maxSurge"),
            value("maxSurge"),
            "may not be set when maxUnavailable is non-zero",
        )),
        (true, true) => errors
            .push(FieldError::required(path("maxUnavailable"), "cannot be 0 when maxSurge is 0")),
        _ => {}
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(rolling: Value) -> Value {
        let mut set = json!({"metadata": {"name": "a"}, "spec": {
            "selector": {"matchLabels": {"a": "b"}}, "updateStrategy": {"rollingUpdate": rolling},
            "template": {"metadata": {"labels": {"a": "b"}},
                "spec": {"containers": [{"name": "a", "image": "i"}]}}}});
        DaemonSetStrategy.default(&mut set);
        set
    }

    #[test]
    fn pods_are_replaced_one_way_or_the_other() {
        let fields = |rolling: Value| -> Vec<String> {
            let errors = DaemonSetStrategy.validate(&set(rolling)).into_iter();
            errors.map(|error| error.field.replace(ROLLING, "")).collect()
        };
        assert!(fields(json!({})).is_empty());
        assert!(fields(json!({"maxSurge": 1, "maxUnavailable": 0})).is_empty());
        assert_eq!(fields(json!({"maxSurge": 1})), [".maxSurge"]);
        assert_eq!(fields(json!({"maxUnavailable": 0})), [".maxUnavailable"]);
        assert_eq!(fields(json!({"maxUnavailable": "110%"})), [".maxUnavailable"]);
    }

    #[test]
    fn changes_of_the_template_are_counted() {
        let generation = |set: &Value| set["metadata"]["annotations"][TEMPLATE_GENERATION].clone();
        let mut old = set(json!({}));
        DaemonSetStrategy.prepare_for_create(&mut old);
        assert_eq!(generation(&old), "1");
        let mut new = old.clone();
        new["metadata"]["annotations"] = json!({TEMPLATE_GENERATION: "7"});
        DaemonSetStrategy.prepare_for_update(&mut new, &old);
        assert_eq!(generation(&new), "1");
        new["spec"]["template"]["spec"]["containers"][0]["image"] = json!("j");
        DaemonSetStrategy.prepare_for_update(&mut new, &old);
        assert_eq!(generation(&new), "2");
    }
}
