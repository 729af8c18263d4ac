//! ResourceSlice: devices that a driver offers, on one node or on several.

use serde_json::Value;

use super::{GROUP, device_place, device_sharing, devices};
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{items, number, text};
use objects::validation::{FieldError, names, values};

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
        errors.extend(device_place::validate(&slice["spec"]));
        errors.extend(device_sharing::validate(&slice["spec"]));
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
        errors.extend(device_place::validate(&slice["spec"]));
        errors.extend(device_sharing::validate(&slice["spec"]));
        errors.extend(devices::validate(items(slice, "spec.devices"), "spec.devices"));
        errors
    }

    fn warnings(&self, slice: &Value) -> Vec<String> {
        let driver = text(slice, "spec.driver");
        if !driver.contains(char::is_uppercase) {
            return Vec::new();
        }
        vec![format!(
            "spec.driver: driver names should be lowercase; {driver:?} contains uppercase characters"
        )]
    }

    fn update_warnings(&self, slice: &Value, _old: &Value) -> Vec<String> {
        self.warnings(slice)
    }
}

fn validate_pool(slice: &Value) -> Vec<FieldError> {
    const NAME: &str = "spec.pool.name";
    let driver = text(slice, "spec.driver");
    let mut errors = checks::csi_driver("spec.driver", driver);
    errors.extend(validate_pool_name(text(slice, NAME), NAME));
    let count = number(slice, "spec.pool.resourceSliceCount");
    if count <= 0 {
        let path = "spec.pool.resourceSliceCount";
        errors.push(FieldError::invalid(path, count, "must be greater than zero"));
    }
    let detail = "must be greater than or equal to zero";
    errors.extend(checks::within(slice, "spec.pool.generation", "", 0.., detail));
    errors
}

pub fn validate_pool_name(pool: &str, path: &str) -> Vec<FieldError> {
    if pool.is_empty() {
        return vec![FieldError::required(path, "")];
    }
    let long = (pool.len() > names::SUBDOMAIN_MAX)
        .then(|| FieldError::too_long(path, names::SUBDOMAIN_MAX));
    let parts = pool.split('/').flat_map(|part| values::form(path, part, names::dns1123_subdomain));
    long.into_iter().chain(parts).collect()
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
