//! ResourceSlice: devices that a driver offers, on one node or on several.

use serde_json::Value;

use super::{GROUP, devices, driver_config};
use crate::resource::fields::{at, flag, has, items, number, text};
use crate::resource::pod_spec::validate_node_terms;
use crate::resource::{Column, Resource, Strategy};
use crate::validation::{FieldError, names, values};

const PLACES: [&str; 4] = ["nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection"];

pub fn row() -> Resource {
    let column = |name, path, description| Column::new(name, "string", description).at(path);
    Resource::row("ResourceSlice", "resourceslices", SliceStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .with_generation()
        .returning_deleted()
        .selectable(&["spec.nodeName", "spec.driver"])
        .columns(vec![
            Column::object_name(),
            column("Node", "spec.nodeName", "The node that has the devices."),
            column("Driver", "spec.driver", "The driver that offers them."),
            column("Pool", "spec.pool.name", "The pool that they are in."),
            Column::age(),
        ])
}

struct SliceStrategy;

impl Strategy for SliceStrategy {
    fn validate(&self, slice: &Value) -> Vec<FieldError> {
        let mut errors = validate_pool(slice);
        errors.extend(validate_place(slice));
        errors.extend(devices::validate(items(slice, "spec.devices"), "spec.devices"));
        errors
    }

    fn validate_update(&self, slice: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = validate_pool(slice);
        for (path, is_optional) in
            [("spec.pool.name", false), ("spec.driver", false), ("spec.nodeName", true)]
        {
            let shown =
                |value: Value| if value.is_null() && !is_optional { "".into() } else { value };
            errors.extend(
                values::unchanged(slice, old, path)
                    .map(|error| FieldError { value: error.value.map(shown), ..error }),
            );
        }
        errors.extend(validate_place(slice));
        errors.extend(devices::validate(items(slice, "spec.devices"), "spec.devices"));
        errors
    }
}

fn validate_pool(slice: &Value) -> Vec<FieldError> {
    const NAME: &str = "spec.pool.name";
    let driver = text(slice, "spec.driver");
    let mut errors = driver_config::validate_driver(driver, "spec.driver", false);
    let pool = text(slice, NAME);
    if pool.is_empty() {
        errors.push(FieldError::required(NAME, ""));
    } else {
        if pool.len() > names::SUBDOMAIN_MAX {
            errors.push(FieldError::too_long(NAME, names::SUBDOMAIN_MAX));
        }
        for part in pool.split('/') {
            errors.extend(values::form(NAME, part, names::dns1123_subdomain));
        }
    }
    let count = number(slice, "spec.pool.resourceSliceCount");
    if count <= 0 {
        let path = "spec.pool.resourceSliceCount";
        errors.push(FieldError::invalid(path, count, "must be greater than zero"));
    }
    let generation = number(slice, "spec.pool.generation");
    if generation < 0 {
        let detail = "must be greater than or equal to zero";
        errors.push(FieldError::invalid("spec.pool.generation", generation, detail));
    }
    errors
}

/// Validates where the devices are, which is said in one of four ways.
fn validate_place(slice: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let node = at(slice, "spec.nodeName").and_then(Value::as_str);
    match node {
        Some("") => errors.push(FieldError::invalid(
            "spec.nodeName",
            "",
            "must be either unset or set to a non-empty string",
        )),
        Some(node) => errors.extend(values::form("spec.nodeName", node, names::dns1123_subdomain)),
        None => {}
    }
    if let Some(selector) = at(slice, "spec.nodeSelector") {
        errors.extend(validate_node_terms(selector, "spec.nodeSelector"));
        if items(selector, "nodeSelectorTerms").len() > 1 {
            errors.push(FieldError::invalid(
                "spec.nodeSelector.nodeSelectorTerms",
                Value::from(items(selector, "nodeSelectorTerms").to_vec()),
                "must have exactly one node selector term",
            ));
        }
    }
    let is_set = |field: &&str| match *field {
        "nodeName" => node.is_some_and(|node| !node.is_empty()),
        "nodeSelector" => has(slice, "spec.nodeSelector"),
        other => flag(slice, &format!("spec.{other}")),
    };
    let quoted = |fields: &[&str]| {
        fields.iter().map(|field| format!("`{field}`")).collect::<Vec<_>>().join(", ")
    };
    let given: Vec<&str> = PLACES.into_iter().filter(is_set).collect();
    let detail = format!("exactly one of {} is required", quoted(&PLACES));
    match given.len() {
        0 => errors.push(FieldError::required("spec", detail)),
        1 => {}
        _ => errors.push(FieldError::invalid(
            "spec",
            format!("{{{}}}", quoted(&given)),
            format!("{detail}, but multiple fields are set"),
        )),
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn slice() -> Value {
        json!({"spec": {"driver": "a.b", "nodeName": "n",
            "pool": {"name": "n", "generation": 1, "resourceSliceCount": 1}}})
    }

    #[test]
    fn devices_are_in_one_place() {
        assert_eq!(SliceStrategy.validate(&slice()), []);
        let mut both = slice();
        both["spec"]["allNodes"] = json!(true);
        let errors = SliceStrategy.validate(&both);
        assert!(
            errors[0].to_string().starts_with("spec: Invalid value: \"{`nodeName`, `allNodes`}\"")
        );
        both["spec"]["nodeName"] = Value::Null;
        assert_eq!(SliceStrategy.validate(&both), []);
        assert_eq!(SliceStrategy.validate(&json!({})).len(), 4);
    }

    #[test]
    fn driver_pool_and_node_stay() {
        let mut new = slice();
        new["spec"]["pool"]["generation"] = json!(2);
        assert_eq!(SliceStrategy.validate_update(&new, &slice()), []);
        new["spec"]["driver"] = json!("x");
        assert_eq!(SliceStrategy.validate_update(&new, &slice()).len(), 1);
    }
}
