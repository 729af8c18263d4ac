//! Metadata of a resource, and of the resources embedded in it (`x-kubernetes-embedded-resource`).
//! It has the types of built-in kinds.

use base::order::Order;
use serde_json::Value;

use super::types::{Path, Schema, Step};
use objects::schema;
use objects::validation::names::{dns1035_label, path_segment};
use objects::validation::{FieldError, metadata};

const OBJECT_META: &str = "apimachinery.pkg.apis.meta.v1.ObjectMeta";

/// Metadata of wrong types.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct MetadataError(String);

/// Checks the types of `metadata`, removes its unknown fields and returns their names.
pub fn fit_metadata(metadata: &mut Value) -> Result<Vec<String>, MetadataError> {
    let schema = schema::definition(OBJECT_META).expect("the table has the metadata of objects");
    schema.check_types(metadata).map_err(|error| MetadataError(error.to_string()))?;
    let unknown = schema.unknown_fields(metadata);
    schema.prune(metadata);
    schema.default(metadata);
    Ok(unknown)
}

impl Schema {
    /// `fit_metadata` of every embedded resource. Returns the paths of unknown fields, sorted.
    pub fn fit_embedded(&self, value: &mut Value) -> Result<Vec<String>, MetadataError> {
        let mut unknown = Vec::new();
        self.fit_embedded_at(value, &mut Path::default(), &mut unknown)?;
        unknown.order();
        Ok(unknown)
    }

    fn fit_embedded_at(
        &self,
        value: &mut Value,
        path: &mut Path,
        unknown: &mut Vec<String>,
    ) -> Result<(), MetadataError> {
        match value {
            Value::Object(members) => {
                if let (true, Some(metadata)) = (self.embedded, members.get_mut("metadata")) {
                    let path = format!("{}.metadata", path.as_str());
                    let shown = metadata.clone();
                    let names = fit_metadata(metadata).map_err(|MetadataError(fault)| {
                        MetadataError(FieldError::invalid(&path, shown, fault).to_string())
                    })?;
                    unknown.extend(names.into_iter().map(|name| format!("{path}.{name}")));
                }
                for (name, member) in members {
                    let Some(field) = self.field(name) else { continue };
                    path.within(Step::Field(name), |path| {
                        field.fit_embedded_at(member, path, unknown)
                    })?;
                }
            }
            Value::Array(elements) => {
                let Some(items) = &self.items else { return Ok(()) };
                for (index, element) in elements.iter_mut().enumerate() {
                    path.within(Step::Index(index), |path| {
                        items.fit_embedded_at(element, path, unknown)
                    })?;
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
        Ok(())
    }

    /// Errors of apiVersion, kind and metadata of embedded resources.
    pub fn check_embedded(&self, value: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        self.check_embedded_at(value, &mut Path::default(), &mut errors);
        errors
    }

    /// The same for the value of one field, at this path.
    pub(crate) fn check_embedded_value(&self, value: &Value, path: &str) -> Vec<FieldError> {
        let mut errors = Vec::new();
        self.check_embedded_at(value, &mut Path::at(path), &mut errors);
        errors
    }

    fn check_embedded_at(&self, value: &Value, path: &mut Path, errors: &mut Vec<FieldError>) {
        match value {
            Value::Object(members) => {
                if self.embedded {
                    errors.extend(check_resource(value, path.as_str()));
                }
                for (name, member) in members {
                    let Some(field) = self.field(name) else { continue };
                    let is_property = self.property(name).is_some();
                    let step = if is_property { Step::Field(name) } else { Step::Key(name) };
                    path.within(step, |path| field.check_embedded_at(member, path, errors));
                }
            }
            Value::Array(elements) => {
                let Some(items) = &self.items else { return };
                for (index, element) in elements.iter().enumerate() {
                    path.within(Step::Index(index), |path| {
                        items.check_embedded_at(element, path, errors);
                    });
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }
}

fn check_resource(resource: &Value, path: &str) -> Vec<FieldError> {
    let at = |field: &str| format!("{path}.{field}");
    let mut errors = Vec::new();
    for (field, check) in
        [("apiVersion", group_version as fn(&str) -> Vec<String>), ("kind", kind_name)]
    {
        match resource.get(field) {
            None => errors.push(FieldError::required(at(field), "")),
            Some(Value::String(text)) if text.is_empty() => {
                errors.push(FieldError::invalid(at(field), "", "must not be empty"));
            }
            Some(Value::String(text)) => {
                errors.extend(FieldError::each(&at(field), text, check(text)))
            }
            Some(other) => {
                errors.push(FieldError::invalid(at(field), other.clone(), "must be a string"));
            }
        }
    }
    if let Some(Value::Object(members)) = resource.get("metadata") {
        let mut members = members.clone();
        // As upstream, a template may leave its name to whoever makes objects of it.
        members.entry("name").or_insert_with(|| "fakename".into());
        let namespaced = members.contains_key("namespace");
        let whole = serde_json::json!({"metadata": members});
        let faults = metadata::validate(&whole, namespaced, path_segment);
        errors.extend(
            faults.into_iter().map(|fault| FieldError { field: at(&fault.field), ..fault }),
        );
    }
    errors
}

fn group_version(text: &str) -> Vec<String> {
    if text.matches('/').count() > 1 {
        vec![format!("unexpected GroupVersion string: {text}")]
    } else {
        Vec::new()
    }
}

fn kind_name(text: &str) -> Vec<String> {
    let faults = dns1035_label(&text.to_lowercase());
    if faults.is_empty() {
        return faults;
    }
    vec![format!("may have mixed case, but should otherwise match: {}", faults.join(","))]
}
