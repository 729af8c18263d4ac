//! Row and strategy of ReplicaSets.

use serde_json::{Value, json};

use super::{Column, Resource, Strategy, pod_spec, workload};
use objects::fields::{ensure, number, set_default};
use objects::validation::{FieldError, values};

pub fn row() -> Resource {
    Resource::row("ReplicaSet", "replicasets", ReplicaSetStrategy)
        .with_generation()
        .in_group("apps")
        .short_names(&["rs"])
        .in_all()
        .status()
        .scale()
        .selectable(&["status.replicas"])
        .columns(columns(workload::selector_column()))
}

/// Also used by ReplicationControllers.
pub(super) fn columns(selector: Column) -> Vec<Column> {
    vec![
        Column::object_name(),
        Column::new("Desired", "integer", "Pods there should be.").at("spec.replicas"),
        Column::new("Current", "integer", "Pods there are.").at("status.replicas"),
        Column::new("Ready", "integer", "Pods that are ready.").at("status.readyReplicas"),
        Column::age(),
        workload::containers_column(),
        workload::images_column(),
        selector,
    ]
}

/// Refuses a status with contradicting replica counts.
pub(super) fn validate_status(object: &Value) -> Vec<FieldError> {
    let counts = ["replicas", "fullyLabeledReplicas", "readyReplicas", "availableReplicas"];
    let mut errors = workload::validate_counts(object, &counts);
    let others = ["observedGeneration", "terminatingReplicas"];
    errors.extend(workload::validate_counts(object, &others));
    errors.extend(workload::validate_bounds(object, &counts[1..], "readyReplicas"));
    errors
}

struct ReplicaSetStrategy;

impl Strategy for ReplicaSetStrategy {
    fn default(&self, set: &mut Value) {
        ensure(set, "spec.template.spec");
        set_default(set, "spec", "replicas", 1);
        pod_spec::default_template(set, "spec.template");
    }

    fn prepare_for_create(&self, set: &mut Value) {
        set["status"] = json!({"replicas": 0});
    }

    fn validate(&self, set: &Value) -> Vec<FieldError> {
        let mut errors = Vec::from_iter(values::not_negative(set, "spec.replicas", ""));
        errors.extend(values::not_negative(set, "spec.minReadySeconds", ""));
        let (selector, faults) = workload::validate_selector(set, "deployment");
        errors.extend(faults);
        if selector.is_some() {
            errors.extend(workload::validate_template(set, selector.as_ref(), "ReplicaSet"));
        }
        errors
    }

    fn validate_update(&self, set: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(set);
        errors.extend(values::unchanged(set, old, "spec.selector"));
        errors
    }

    fn warnings(&self, object: &Value) -> Vec<String> {
        workload::warnings(object)
    }

    fn update_warnings(&self, object: &Value, old: &Value) -> Vec<String> {
        workload::update_warnings(object, old)
    }

    fn validate_status_update(&self, set: &Value, _old: &Value) -> Vec<FieldError> {
        validate_status(set)
    }

    fn selectable_values(&self, set: &Value) -> Option<Vec<String>> {
        Some(vec![number(set, "status.replicas").to_string()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn set(labels: Value) -> Value {
        json!({
            "metadata": {"name": "web"},
            "spec": {
                "replicas": 3,
                "selector": {"matchLabels": {"app": "web"}},
                "template": {"metadata": {"labels": labels},
                    "spec": {"containers": [{"name": "a", "image": "i:1"}, {"name": "b", "image": "j:2"}]}}},
            "status": {"replicas": 2, "readyReplicas": 1}})
    }

    #[test]
    fn cells() {
        let set = set(json!({"app": "web"}));
        assert_eq!(
            Value::from(row().cells(&set, 0)),
            json!(["web", 3, 2, 1, "<unknown>", "a,b", "i:1,j:2", "app=web"])
        );
    }

    #[test]
    fn validates() {
        let mut set = set(json!({"app": "web"}));
        ReplicaSetStrategy.default(&mut set);
        assert_eq!(ReplicaSetStrategy.validate(&set), []);
        let mut other = set.clone();
        other["spec"]["template"]["metadata"]["labels"] = json!({"app": "db"});
        other["spec"]["replicas"] = json!(-1);
        assert_eq!(
            aggregate(&ReplicaSetStrategy.validate(&other)),
            "[spec.replicas: Invalid value: -1: must be greater than or equal to 0, \
             spec.template.metadata.labels: Invalid value: {\"app\":\"db\"}: `selector` does not \
             match template `labels`]"
        );
        let mut moved = set.clone();
        moved["spec"]["selector"] = json!({});
        assert_eq!(
            aggregate(&ReplicaSetStrategy.validate_update(&moved, &set)),
            "[spec.selector: Invalid value: {}: empty selector is invalid for deployment, \
             spec.selector: Invalid value: {}: field is immutable]"
        );
        assert_eq!(
            aggregate(&ReplicaSetStrategy.validate_status_update(
                &json!({"status": {"replicas": 1, "readyReplicas": 2}}),
                &set
            )),
            "status.readyReplicas: Invalid value: 2: cannot be greater than status.replicas"
        );
    }
}
