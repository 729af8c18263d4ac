//! RuntimeClass.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::resource::pod_spec::{label_deprecation, validate_resource_name, validate_tolerations};
use crate::resource::{Check, Column, Resource, Strategy, checks};
use objects::amounts::validate_quantity;
use objects::fields::{items, map, text};
use objects::validation::{FieldError, names, values};

pub fn row() -> Resource {
    Resource::row("RuntimeClass", "runtimeclasses", RuntimeClassStrategy)
        .in_group("node.k8s.io")
        .cluster_scoped()
        .updating_known_versions()
        .creating_on_update()
        .immutable_null("handler")
        .required("handler")
        .rule("handler", Check::Form(|handler| names::in_bytes(names::dns1123_label(handler))))
        .columns(vec![
            Column::object_name(),
            Column::new("Handler", "string", "Configuration of the container runtime.")
                .at("handler"),
            Column::age(),
        ])
}

struct RuntimeClassStrategy;

impl Strategy for RuntimeClassStrategy {
    fn validate(&self, class: &Value) -> Vec<FieldError> {
        let overhead = map(class, "overhead.podFixed").into_iter().flatten();
        // Upstream names the field `limits`, as in the resources of a container.
        let mut errors: Vec<FieldError> = overhead
            .flat_map(|(name, amount)| {
                let path = format!("overhead.limits[{name}]");
                validate_resource_name(name, &path)
                    .into_iter()
                    .chain(validate_quantity(amount, &path))
            })
            .collect();
        errors.extend(checks::labels(class, "scheduling.nodeSelector", ""));
        let tolerations = items(class, "scheduling.tolerations");
        errors.extend(validate_tolerations(tolerations, "scheduling.tolerations"));
        let mut seen = BTreeSet::new();
        for (toleration, path) in values::each(class, "scheduling.tolerations", "") {
            if !seen
                .insert(["key", "operator", "value", "effect"].map(|field| text(toleration, field)))
            {
                errors.push(FieldError::duplicate(path, toleration.clone()));
            }
        }
        errors
    }

    fn warnings(&self, class: &Value) -> Vec<String> {
        let labels = map(class, "scheduling.nodeSelector").into_iter().flatten();
        labels
            .filter_map(|(label, _)| label_deprecation(label))
            .map(|advice| format!("scheduling.nodeSelector: {advice}"))
            .collect()
    }

    fn update_warnings(&self, class: &Value, _old: &Value) -> Vec<String> {
        self.warnings(class)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn overhead_and_scheduling_are_checked() {
        let class = json!({"handler": "kata", "overhead": {"podFixed": {"cpu": "-1"}},
            "scheduling": {"nodeSelector": {"a": "b"}, "tolerations": [{"key": "a", "operator": "Exist"}]}});
        let fields: Vec<String> =
            row().validate(&class).into_iter().map(|error| error.field).collect();
        assert_eq!(fields, ["overhead.limits[cpu]", "scheduling.tolerations[0].operator"]);
        assert!(row().validate(&json!({"handler": "runc"})).is_empty());
    }
}
