//! Preparation and validation of custom objects.

use serde_json::{Value, json};

use super::columns::{self, Source};
use super::kind::CustomKind;
use super::scale;
use super::schema::duplicates;
use crate::resource::Strategy;
use objects::fields::{items, number, text};
use objects::validation::FieldError;
use objects::validation::names::qualified_name;

/// Finalizers without a domain that are not warned of.
const STANDARD_FINALIZERS: [&str; 3] = ["orphan", "foregroundDeletion", "kubernetes"];

pub(super) struct CustomStrategy {
    kind: CustomKind,
    cells: Vec<Source>,
}

impl CustomStrategy {
    pub(super) fn new(kind: CustomKind) -> Self {
        Self { cells: columns::sources(kind.version()), kind }
    }

    fn validate_whole(&self, object: &Value, old: Option<&Value>) -> Vec<FieldError> {
        let schema = self.kind.schema();
        let mut errors = schema.validate("", object, old);
        if let Some(paths) = &self.kind.version().scale {
            errors.extend(scale::validate_spec(paths, object));
            errors.extend(scale::validate_status(paths, object));
        }
        errors.extend(schema.check_embedded(object));
        // Duplicates that are stored already may stay.
        if old.is_none_or(|old| duplicates(schema, old).is_empty()) {
            errors.extend(duplicates(schema, object));
        }
        errors
    }
}

impl Strategy for CustomStrategy {
    fn prepare_for_create(&self, object: &mut Value) {
        if self.kind.version().has_status
            && let Some(members) = object.as_object_mut()
        {
            members.remove("status");
        }
    }

    /// Any change outside of the metadata counts, of a status too if it has no endpoint of its own.
    fn prepare_for_update(&self, object: &mut Value, old: &Value) {
        let is_same = |field: &str| object.get(field) == old.get(field);
        let names = [&*object, old].into_iter().filter_map(Value::as_object).flat_map(|o| o.keys());
        if !names.filter(|name| *name != "metadata").all(|name| is_same(name)) {
            object["metadata"]["generation"] = json!(number(old, "metadata.generation") + 1);
        }
    }

    fn prepare_for_status_update(&self, object: &mut Value, old: &Value) {
        object["metadata"] = old["metadata"].clone();
    }

    fn validate(&self, object: &Value) -> Vec<FieldError> {
        self.validate_whole(object, None)
    }

    fn validate_update(&self, object: &Value, old: &Value) -> Vec<FieldError> {
        self.validate_whole(object, Some(old))
    }

    fn validate_status_update(&self, object: &Value, old: &Value) -> Vec<FieldError> {
        let schema = self.kind.schema();
        let mut errors = match (schema.property("status"), object.get("status")) {
            (Some(schema), Some(status)) => schema.validate("status", status, old.get("status")),
            _ => Vec::new(),
        };
        if let Some(paths) = &self.kind.version().scale {
            errors.extend(scale::validate_status(paths, object));
        }
        if duplicates(schema, old).is_empty() {
            errors.extend(duplicates(schema, object));
        }
        errors
    }

    fn warnings(&self, object: &Value) -> Vec<String> {
        finalizer_warnings(object, &json!({}))
    }

    fn update_warnings(&self, object: &Value, old: &Value) -> Vec<String> {
        finalizer_warnings(object, old)
    }

    fn selectable_values(&self, object: &Value) -> Option<Vec<String>> {
        let value = |value: Option<&Value>| match value {
            None | Some(Value::Null) => String::new(),
            Some(Value::String(text)) => text.clone(),
            Some(value) => value.to_string(),
        };
        let fields = self.kind.definition.selectable.iter();
        Some(fields.map(|(_, path)| value(path.first(object))).collect())
    }

    fn cells(&self, object: &Value, now: i64) -> Option<Vec<Value>> {
        let name = Value::from(text(object, "metadata.name"));
        let cells = self.cells.iter().map(|source| columns::cell(source, object, now));
        Some(std::iter::once(name).chain(cells).collect())
    }
}

/// Warnings about the names of new finalizers.
fn finalizer_warnings(object: &Value, old: &Value) -> Vec<String> {
    const PATH: &str = "metadata.finalizers";
    let before = items(old, PATH);
    let mut warnings = Vec::new();
    for finalizer in items(object, PATH).iter().filter(|finalizer| !before.contains(finalizer)) {
        let name = finalizer.as_str().unwrap_or_default();
        warnings.extend(
            qualified_name(name).into_iter().map(|fault| format!("{PATH}: \"{name}\": {fault}")),
        );
        if !name.contains('/') && !STANDARD_FINALIZERS.contains(&name) {
            let path = if name.contains('.') { " including a path (/)" } else { "" };
            warnings.push(format!(
                "{PATH}: \"{name}\": prefer a domain-qualified finalizer name{path} to avoid accidental \
                 conflicts with other finalizer writers"
            ));
        }
    }
    warnings
}
