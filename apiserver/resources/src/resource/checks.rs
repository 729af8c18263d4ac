//! Checks that the strategies share, beside those of `objects::validation::values`.
//!
//! As there, a check of `field` takes the `path` of the object that has it, which is empty for the
//! whole object. A check of a value takes the value's own path.

use std::collections::BTreeSet;
use std::ops::RangeBounds;

use serde_json::Value;

use objects::fields::{at, items, map, text};
use objects::selector::validate_label_selector;
use objects::validation::names::{self, NameCheck};
use objects::validation::{FieldError, metadata, values};

/// Faults of a text that must have a form unless it is absent or empty.
pub fn form_if_set(object: &Value, field: &str, path: &str, check: NameCheck) -> Vec<FieldError> {
    match text(object, field) {
        "" => Vec::new(),
        given => values::form(join(path, field), given, check),
    }
}

/// Refuses a number that is set and outside `range`.
pub fn within(
    object: &Value,
    field: &str,
    path: &str,
    range: impl RangeBounds<i64>,
    detail: &str,
) -> Option<FieldError> {
    let value = at(object, field)?.as_i64()?;
    (!range.contains(&value)).then(|| FieldError::invalid(join(path, field), value, detail))
}

/// Faults of a LabelSelector that may be absent.
pub fn selector(object: &Value, field: &str, path: &str) -> Vec<FieldError> {
    let validate = |selector| validate_label_selector(selector, &join(path, field));
    at(object, field).map(validate).unwrap_or_default()
}

/// Faults of a map of labels that may be absent.
pub fn labels(object: &Value, field: &str, path: &str) -> Vec<FieldError> {
    let validate = |labels| metadata::validate_labels(labels, &join(path, field));
    map(object, field).map(validate).unwrap_or_default()
}

/// Faults of a map of annotations that may be absent.
pub fn annotations(object: &Value, field: &str, path: &str) -> Vec<FieldError> {
    let validate = |annotations| metadata::validate_annotations(annotations, &join(path, field));
    map(object, field).map(validate).unwrap_or_default()
}

/// Faults of the metadata of a claim's template, which has only labels and annotations.
pub fn template_metadata(template: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = annotations(template, "metadata.annotations", path);
    errors.extend(labels(template, "metadata.labels", path));
    for (field, value) in map(template, "metadata").into_iter().flatten() {
        if !value.is_null() && !matches!(field.as_str(), "labels" | "annotations") {
            errors.push(FieldError::forbidden(format!("{path}.metadata.{field}"), "cannot be set"));
        }
    }
    errors
}

/// Faults of the name of a Service.
pub fn service_name(name: &str) -> Vec<String> {
    match kubernetes::is_enabled("RelaxedServiceNameValidation") {
        true => names::dns1123_label(name),
        false => names::dns1035_label(name),
    }
}

/// Refuses a text that is none of `known`, even an empty one.
pub fn supported(path: impl Into<String>, value: &str, known: &[&str]) -> Option<FieldError> {
    (!known.contains(&value)).then(|| FieldError::not_supported(path, value, known))
}

/// Refuses a text that has been seen, and remembers it.
pub fn unique<'a>(
    seen: &mut BTreeSet<&'a str>,
    path: impl Into<String>,
    value: &'a str,
) -> Option<FieldError> {
    (!seen.insert(value)).then(|| FieldError::duplicate(path, value))
}

pub fn max_items(path: impl Into<String>, count: usize, limit: usize) -> Option<FieldError> {
    (count > limit).then(|| FieldError::too_many(path, count, limit))
}

pub fn max_bytes(path: impl Into<String>, value: &str, limit: usize) -> Option<FieldError> {
    (value.len() > limit).then(|| FieldError::too_long(path, limit))
}

/// Faults of a port, given by its number or its name.
pub fn port(path: &str, port: impl Into<Value>) -> Vec<FieldError> {
    let port: Value = port.into();
    let faults = match port.as_str() {
        Some(name) => names::port_name(name),
        None => names::port_number(port.as_i64().unwrap_or_default()),
    };
    faults.into_iter().map(|fault| FieldError::invalid(path, port.clone(), fault)).collect()
}

/// Refuses a port without a known protocol.
pub fn protocol(port: &Value, path: &str) -> Option<FieldError> {
    FieldError::one_of(&join(path, "protocol"), text(port, "protocol"), &["SCTP", "TCP", "UDP"])
}

/// Faults of the port of a service that the apiserver calls.
pub fn service_port(path: &str, port: i64) -> Vec<FieldError> {
    let invalid = |fault| FieldError::invalid(path, port, format!("port is not valid: {fault}"));
    names::port_number(port).into_iter().map(invalid).collect()
}

/// Faults of the name of a CSI driver: a subdomain of at most 63 bytes, upper case allowed.
pub fn csi_driver(path: &str, name: &str) -> Vec<FieldError> {
    const MAX_BYTES: usize = 63;
    if name.is_empty() {
        return vec![FieldError::required(path, "")];
    }
    let mut errors = Vec::from_iter(max_bytes(path, name, MAX_BYTES));
    errors.extend(FieldError::each(path, name, names::dns1123_subdomain(&name.to_lowercase())));
    errors
}

/// Refuses a bad lifetime of the service account token at `path`.
pub fn token_lifetime(path: &str, seconds: i64) -> Option<FieldError> {
    const SHORTEST: i64 = 600;
    const LONGEST: i64 = 1 << 32;
    let detail = match seconds {
        ..SHORTEST => "may not specify a duration less than 10 minutes",
        SHORTEST..=LONGEST => return None,
        _ => "may not specify a duration larger than 2^32 seconds",
    };
    Some(FieldError::invalid(format!("{path}.expirationSeconds"), seconds, detail))
}

/// The items of a list of texts.
pub fn texts<'a>(object: &'a Value, field: &str) -> Vec<&'a str> {
    items(object, field).iter().map(|item| text(item, "")).collect()
}

fn join(path: &str, field: &str) -> String {
    if path.is_empty() { field.to_owned() } else { format!("{path}.{field}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn driver_names_are_short_domains() {
        assert_eq!(csi_driver("name", "CSI.example.com"), []);
        assert_eq!(csi_driver("name", "").len(), 1);
        assert_eq!(csi_driver("name", &"a".repeat(64)).len(), 1);
        assert_eq!(csi_driver("name", "a b").len(), 1);
    }
}
