//! Validation of JSON paths: printer columns, the fields of `/scale`, selectable fields.

use serde_json::Value;

use crate::custom_resource::Schema;
use crate::custom_resource::schema::{Additional, Type};
use crate::resource::checks;
use objects::fields::{at, items, text};
use objects::validation::{FieldError, values};

const COLUMN_TYPES: [&str; 5] = ["boolean", "date", "integer", "number", "string"];
const COLUMN_FORMATS: [&str; 8] =
    ["byte", "date", "date-time", "double", "float", "int32", "int64", "password"];

/// As upstream: each selectable field is indexed.
const MAX_SELECTABLE: usize = 8;

pub(super) fn check_columns(version: &Value, path: &str) -> Vec<FieldError> {
    let columns = items(version, "additionalPrinterColumns").iter().enumerate();
    columns.flat_map(|(index, column)| check_column(column, &format!("{path}[{index}]"))).collect()
}

fn check_column(column: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::from_iter(values::required(column, "name", path));
    let types = format!("must be one of {}", COLUMN_TYPES.join(","));
    match text(column, "type") {
        "" => errors.push(FieldError::required(format!("{path}.type"), types)),
        kind if COLUMN_TYPES.contains(&kind) => {}
        kind => errors.push(FieldError::invalid(format!("{path}.type"), kind, types)),
    }
    let format = text(column, "format");
    if !format.is_empty() && !COLUMN_FORMATS.contains(&format) {
        let detail = format!("must be one of {}", COLUMN_FORMATS.join(","));
        errors.push(FieldError::invalid(format!("{path}.format"), format, detail));
    }
    errors.extend(check_path(text(column, "jsonPath"), &format!("{path}.JSONPath")));
    errors
}

fn check_path(value: &str, path: &str) -> Option<FieldError> {
    match value {
        "" => Some(FieldError::required(path, "")),
        value if value.starts_with('.') => None,
        value => {
            Some(FieldError::invalid(path, value, "must be a simple json path starting with ."))
        }
    }
}

pub(super) fn check_scale(version: &Value, path: &str) -> Vec<FieldError> {
    let Some(scale) = at(version, "subresources.scale") else { return Vec::new() };
    let check = |field: &str, roots: &[&str], detail: &str| {
        let (value, path) = (text(scale, field), format!("{path}.{field}"));
        check_path(value, &path).or_else(|| {
            let is_below = roots.iter().any(|root| value.starts_with(root));
            (!is_below).then(|| FieldError::invalid(path, value, detail))
        })
    };
    let spec = check("specReplicasPath", &[".spec."], "should be a json path under .spec");
    let status = check("statusReplicasPath", &[".status."], "should be a json path under .status");
    let selector = (!text(scale, "labelSelectorPath").is_empty()).then(|| {
        let detail = "should be a json path under either .spec or .status";
        check("labelSelectorPath", &[".spec.", ".status."], detail)
    });
    [spec, status, selector.flatten()].into_iter().flatten().collect()
}

pub(super) fn check_selectable(version: &Value, path: &str) -> Vec<FieldError> {
    let fields = items(version, "selectableFields");
    if fields.is_empty() {
        return Vec::new();
    }
    let schema = Schema::read(version.pointer("/schema/openAPIV3Schema").unwrap_or(&Value::Null));
    let mut errors = Vec::new();
    let mut seen: Vec<&str> = Vec::new();
    for (index, field) in fields.iter().enumerate() {
        let (value, path) = (text(field, "jsonPath"), format!("{path}[{index}].jsonPath"));
        if value.is_empty() {
            errors.push(FieldError::required(path, ""));
            continue;
        }
        let found = match find(value, &schema) {
            Ok(found) => found,
            Err(fault) => {
                let detail = format!("is an invalid path: {fault}");
                errors.push(FieldError::invalid(path, value, detail));
                continue;
            }
        };
        if value.starts_with(".metadata") {
            let detail = "must not point to fields in metadata";
            errors.push(FieldError::invalid(path.as_str(), value, detail));
        }
        if !matches!(found.kind, Type::String | Type::Boolean | Type::Integer) {
            let detail = "must point to a field of type string, boolean or integer. Enum string fields \
                          and strings with formats are allowed.";
            errors.push(FieldError::invalid(path.as_str(), value, detail));
        }
        if seen.contains(&value) {
            errors.push(FieldError::duplicate(path, value));
        } else {
            seen.push(value);
        }
    }
    errors.extend(checks::max_items(path, seen.len(), MAX_SELECTABLE));
    errors
}

/// The schema of a field by its path: names after dots, no brackets.
fn find<'s>(path: &str, schema: &'s Schema) -> Result<&'s Schema, String> {
    let unknown = || "does not refer to a valid field".to_owned();
    let names = path.strip_prefix('.').ok_or_else(|| {
        let end = path.find(['.', '[', ']']).unwrap_or(path.len());
        format!("expected [ or . but got: {}", &path[..end])
    })?;
    let mut here = schema;
    for name in names.split('.') {
        let (name, has_bracket) = match name.split_once('[') {
            Some((name, _)) => (name, true),
            None => (name, false),
        };
        here = match (here.property(name), &here.additional) {
            (Some(property), _) => property,
            (None, Additional::Values(values)) if here.properties.is_empty() => values,
            _ => return Err(unknown()),
        };
        if has_bracket {
            return Err("array notation is not allowed".to_owned());
        }
    }
    Ok(here)
}
