//! VolumeAttributesClass.

use serde_json::Value;

use super::storage_class::{validate_lower_case, validate_parameters};
use crate::resource::{Column, Resource, Strategy};
use objects::fields::{map, same_at, text};
use objects::validation::FieldError;

pub fn row() -> Resource {
    Resource::row("VolumeAttributesClass", "volumeattributesclasses", ClassStrategy)
        .in_group("storage.k8s.io")
        .cluster_scoped()
        .short_names(&["vac"])
        .returning_deleted()
        .columns(vec![
            Column::object_name(),
            Column::new("DriverName", "string", "The driver that knows the parameters.")
                .at("driverName"),
            Column::age(),
        ])
}

struct ClassStrategy;

impl Strategy for ClassStrategy {
    fn validate(&self, class: &Value) -> Vec<FieldError> {
        let driver = text(class, "driverName");
        let mut errors = Vec::new();
        if driver.is_empty() {
            errors.push(FieldError::required("driverName", ""));
        } else {
            errors.extend(validate_lower_case(driver, "driverName"));
        }
        if map(class, "parameters").is_none_or(serde_json::Map::is_empty) {
            let detail = "must contain at least one key/value pair";
            errors.push(FieldError::required("parameters", detail));
        }
        errors.extend(validate_parameters(class));
        errors
    }

    fn validate_update(&self, class: &Value, old: &Value) -> Vec<FieldError> {
        let changed = ["driverName", "parameters"]
            .into_iter()
            .filter(|field| !same_at(class, old, field))
            .map(|field| {
                FieldError::forbidden(field, format!("updates to {field} are forbidden."))
            });
        changed.chain(self.validate(class)).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_class_is_written_once() {
        let old = json!({"driverName": "a.b", "parameters": {"x": "1"}});
        assert_eq!(ClassStrategy.validate_update(&old, &old), []);
        let new = json!({"parameters": {"x": "2"}});
        let fields: Vec<String> =
            ClassStrategy.validate_update(&new, &old).into_iter().map(|e| e.field).collect();
        assert_eq!(fields, ["driverName", "parameters", "driverName"]);
    }
}
