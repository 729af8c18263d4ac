//! CSINode: the CSI drivers of a node.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{items, same_at, text};
use objects::validation::{FieldError, names, values};

const MAX_NODE_ID_BYTES: usize = 256;

pub fn row() -> Resource {
    Resource::row("CSINode", "csinodes", NodeStrategy)
        .in_group("storage.k8s.io")
        .cluster_scoped()
        .returning_deleted()
        .updating_known_versions()
        .status()
        .columns(vec![
            Column::object_name(),
            Column::new("Drivers", "integer", "Number of drivers on the node.")
                .count("spec.drivers"),
            Column::age(),
        ])
}

struct NodeStrategy;

impl Strategy for NodeStrategy {
    fn prepare_for_create(&self, node: &mut Value) {
        node["status"] = json!({});
    }

    fn validate(&self, node: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let mut seen = BTreeSet::new();
        for (driver, path) in values::each(node, "spec.drivers", "") {
            errors.extend(validate_driver(driver, &path));
            let name = text(driver, "name");
            if !name.is_empty() && !seen.insert(name) {
                errors.push(FieldError::duplicate(format!("{path}.name"), name));
            }
        }
        errors
    }

    /// Drivers come and go; of one that stays, only `allocatable` may change.
    fn validate_update(&self, node: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(node);
        for driver in items(node, "spec.drivers") {
            let same_name = |other: &&Value| text(other, "name") == text(driver, "name");
            let before = items(old, "spec.drivers").iter().find(same_name);
            let is_same = |before: &Value| {
                ["nodeID", "topologyKeys"].iter().all(|field| same_at(driver, before, field))
                    && (kubernetes::is_enabled("MutableCSINodeAllocatableCount")
                        || same_at(driver, before, "allocatable"))
            };
            if before.is_some_and(|before| !is_same(before)) {
                errors.push(FieldError::invalid(
                    "spec.drivers",
                    driver.clone(),
                    "field is immutable",
                ));
            }
        }
        errors
    }
}

fn validate_driver(driver: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = checks::csi_driver(&format!("{path}.name"), text(driver, "name"));
    let id = text(driver, "nodeID");
    if id.is_empty() {
        errors.push(FieldError::required(format!("{path}.nodeID"), ""));
    } else if id.len() > MAX_NODE_ID_BYTES {
        let detail = format!("must be {MAX_NODE_ID_BYTES} characters or less");
        errors.push(FieldError::invalid(format!("{path}.nodeID"), id, detail));
    }
    errors.extend(values::not_negative(driver, "allocatable.count", path));
    let mut seen = BTreeSet::new();
    for key in items(driver, "topologyKeys").iter().filter_map(Value::as_str) {
        if key.is_empty() {
            errors.push(FieldError::required(path, ""));
        }
        errors.extend(checks::unique(&mut seen, path, key));
        errors.extend(values::form(path, key, names::qualified_name));
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drivers_are_whole_and_named_once() {
        let driver = json!({"name": "a.b", "nodeID": "n", "topologyKeys": ["zone"]});
        let node = json!({"spec": {"drivers": [driver, driver, {"name": "c"}]}});
        let fields: Vec<String> =
            NodeStrategy.validate(&node).into_iter().map(|error| error.field).collect();
        assert_eq!(fields, ["spec.drivers[1].name", "spec.drivers[2].nodeID"]);
    }

    #[test]
    fn a_driver_keeps_its_node_id() {
        let with = |id: &str| json!({"spec": {"drivers": [{"name": "a", "nodeID": id}]}});
        assert_eq!(NodeStrategy.validate_update(&with("x"), &with("n")).len(), 1);
        assert_eq!(NodeStrategy.validate_update(&with("x"), &json!({})), []);
        assert_eq!(NodeStrategy.validate_update(&json!({}), &with("n")), []);
    }
}
