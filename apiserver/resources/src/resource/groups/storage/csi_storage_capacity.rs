//! CSIStorageCapacity.

use serde_json::Value;

use crate::resource::{Column, Resource, Strategy, checks, pod_spec};
use objects::amounts::validate_quantity;
use objects::fields::{at, map, text};
use objects::validation::{FieldError, names, values};

pub fn row() -> Resource {
    Resource::row("CSIStorageCapacity", "csistoragecapacities", CapacityStrategy)
        .in_group("storage.k8s.io")
        .updating_known_versions()
        .columns(vec![Column::object_name(), Column::created_at()])
}

struct CapacityStrategy;

impl Strategy for CapacityStrategy {
    /// Upstream does not check `maximumVolumeSize`.
    fn validate(&self, capacity: &Value) -> Vec<FieldError> {
        let class = text(capacity, "storageClassName");
        let mut errors = values::form("storageClassName", class, names::dns1123_subdomain);
        errors.extend(checks::selector(capacity, "nodeTopology", ""));
        if let Some(amount) = at(capacity, "capacity") {
            errors.extend(validate_quantity(amount, "capacity"));
        }
        errors
    }

    fn validate_update(&self, capacity: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(capacity);
        // An absent selector selects no node, an empty one all.
        let is_gone = at(capacity, "nodeTopology").is_some() != at(old, "nodeTopology").is_some();
        match values::unchanged(capacity, old, "nodeTopology") {
            None if is_gone => errors.push(FieldError::invalid(
                "nodeTopology",
                at(capacity, "nodeTopology").cloned().unwrap_or_default(),
                "field is immutable",
            )),
            changed => errors.extend(changed),
        }
        errors.extend(values::unchanged(capacity, old, "storageClassName"));
        errors
    }

    fn warnings(&self, capacity: &Value) -> Vec<String> {
        let mut warnings = pod_spec::node_term_warnings(&capacity["nodeTopology"], "nodeTopology");
        for (label, _) in map(capacity, "nodeTopology.matchLabels").into_iter().flatten() {
            let advice = pod_spec::label_deprecation(label);
            warnings
                .extend(advice.map(|advice| format!("nodeTopology.matchLabels.{label}: {advice}")));
        }
        warnings
    }

    fn update_warnings(&self, capacity: &Value, _old: &Value) -> Vec<String> {
        self.warnings(capacity)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn class_and_topology_stay() {
        let old = json!({"storageClassName": "a", "nodeTopology": {}, "capacity": "1Gi"});
        let fields = |new: Value| -> Vec<String> {
            let errors = CapacityStrategy.validate_update(&new, &old);
            errors.into_iter().map(|error| error.field).collect()
        };
        assert_eq!(
            fields(json!({"storageClassName": "b", "capacity": "-1"})),
            ["capacity", "nodeTopology", "storageClassName"]
        );
        assert!(fields(json!({"storageClassName": "a", "nodeTopology": {}})).is_empty());
    }
}
