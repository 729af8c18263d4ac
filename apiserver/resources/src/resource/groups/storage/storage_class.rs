//! StorageClass.

use std::cmp::Reverse;

use serde_json::Value;

use super::topology;
use crate::resource::{Check, Column, Resource, Strategy, TableRow, pod_spec};
use objects::fields::{entry, flag, items, map, text};
use objects::validation::{FieldError, names, values};

/// Maximum number of parameters, and of bytes in their keys and values.
const MAX_PARAMETERS: usize = 512;
const MAX_PARAMETER_BYTES: usize = 256 * 1024;
const DEFAULT_MARKS: [&str; 2] = [
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
];

pub fn row() -> Resource {
    Resource::row("StorageClass", "storageclasses", StorageClassStrategy)
        .in_group("storage.k8s.io")
        .cluster_scoped()
        .short_names(&["sc"])
        .returning_deleted()
        .required("provisioner")
        .rule("parameters", Check::MaxItems(MAX_PARAMETERS))
        .one_of("reclaimPolicy", &["Delete", "Retain"])
        .one_of("volumeBindingMode", &["Immediate", "WaitForFirstConsumer"])
        .immutable_null("provisioner")
        .immutable_null("parameters")
        .immutable_null("reclaimPolicy")
        .immutable_null("volumeBindingMode")
        .columns(vec![
            Column::object_name(),
            Column::new("Provisioner", "string", "Name of the provisioner.").at("provisioner"),
            Column::new("ReclaimPolicy", "string", "What becomes of a released volume.")
                .at("reclaimPolicy"),
            Column::new("VolumeBindingMode", "string", "When volumes are bound.")
                .at("volumeBindingMode")
                .or("Immediate"),
            Column::new("AllowVolumeExpansion", "string", "True if volumes can grow.")
                .by(|class, _| flag(class, "allowVolumeExpansion").into()),
            Column::age(),
        ])
}

/// The name of the newest default class; of equally old ones, the first by name.
pub fn default_storage_class<'a>(classes: impl Iterator<Item = &'a Value>) -> Option<&'a str> {
    let defaults = classes.filter(|class| {
        DEFAULT_MARKS.iter().any(|mark| entry(class, "metadata.annotations", mark) == Some("true"))
    });
    let ranks = defaults.map(|class| {
        (text(class, "metadata.creationTimestamp"), Reverse(text(class, "metadata.name")))
    });
    ranks.max().map(|(_, Reverse(name))| name)
}

/// Marks the one class that claims get, even if several are annotated.
fn mark_default(rows: &mut [TableRow]) {
    let Some(name) = default_storage_class(rows.iter().map(|row| &row.object)) else { return };
    let name = name.to_owned();
    if let Some(row) = rows.iter_mut().find(|row| text(&row.object, "metadata.name") == name) {
        row.cells[0] = format!("{name} (default)").into();
    }
}

struct StorageClassStrategy;

impl Strategy for StorageClassStrategy {
    fn validate(&self, class: &Value) -> Vec<FieldError> {
        let provisioner = text(class, "provisioner");
        let mut errors = Vec::new();
        if !provisioner.is_empty() {
            errors.extend(validate_lower_case(provisioner, "provisioner"));
        }
        errors.extend(validate_parameters(class));
        errors.extend(topology::validate(items(class, "allowedTopologies"), "allowedTopologies"));
        errors
    }

    fn warnings(&self, class: &Value) -> Vec<String> {
        let mut warnings = Vec::new();
        for (term, path) in values::each(class, "allowedTopologies", "") {
            for (expression, path) in values::each(term, "matchLabelExpressions", &path) {
                let advice = pod_spec::label_deprecation(text(expression, "key"));
                warnings.extend(advice.map(|advice| format!("{path}.key: {advice}")));
            }
        }
        warnings
    }

    fn update_warnings(&self, class: &Value, _old: &Value) -> Vec<String> {
        self.warnings(class)
    }

    fn table_arrangement(&self) -> Option<fn(&mut [TableRow])> {
        Some(mark_default)
    }
}

/// Validates a name whose upper case does not count; as upstream, errors show it without.
pub(super) fn validate_lower_case(name: &str, path: &str) -> Vec<FieldError> {
    values::form(path, &name.to_lowercase(), names::qualified_name)
}

/// Also used by VolumeAttributesClasses.
pub(super) fn validate_parameters(class: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut size = 0;
    for (name, value) in map(class, "parameters").into_iter().flatten() {
        if name.is_empty() {
            errors.push(FieldError::invalid("parameters", "", "field can not be empty."));
        }
        size += name.len() + value.as_str().map_or(0, str::len);
    }
    if size > MAX_PARAMETER_BYTES {
        errors.push(FieldError::too_long("parameters", MAX_PARAMETER_BYTES));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn provisioner_parameters_and_topologies_are_checked() {
        let class = json!({"provisioner": "a b", "parameters": {"": "x"}, "allowedTopologies": [
            {"matchLabelExpressions": [{"key": "zone"}, {"key": "zone", "values": ["a", "a"]}]}]});
        let fields: Vec<String> =
            row().validate(&class).into_iter().map(|error| error.field).collect();
        let expressions = "allowedTopologies[0].matchLabelExpressions";
        assert_eq!(
            fields,
            [
                "provisioner".to_owned(),
                "parameters".to_owned(),
                format!("{expressions}[0].values"),
                format!("{expressions}[1].values[1]"),
                format!("{expressions}[1].key"),
            ]
        );
        assert!(row().validate(&json!({"provisioner": "Example.com/p"})).is_empty());
    }
}
