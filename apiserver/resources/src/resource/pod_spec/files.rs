//! Validation of files that volumes are made of: keys of ConfigMaps and Secrets, and facts about
//! the pod.

use serde_json::Value;

use super::references;
use super::volumes::{validate_descending, validate_user};
use crate::resource::checks;
use objects::fields::{at, text};
use objects::validation::{FieldError, values};

/// Fields without a key that a file can hold.
const FIELDS: [&str; 5] = [
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
];

/// Validates `items` of the source at `path`.
pub(super) fn validate_keys(source: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (item, here) in values::each(source, "items", path) {
        errors.extend(values::required(item, "key", &here));
        errors.extend(values::required(item, "path", &here));
        errors.extend(validate_place(text(item, "path"), &format!("{here}.path")));
        errors.extend(validate_mode(item, "mode", &here));
        errors.extend(validate_user(item, "user", &here));
    }
    errors
}

/// Validates mode and owner of files that have none of their own.
pub(super) fn validate_defaults(source: &Value, path: &str) -> Vec<FieldError> {
    let mode = validate_mode(source, "defaultMode", path);
    mode.into_iter().chain(validate_user(source, "defaultUser", path)).collect()
}

fn validate_mode(holder: &Value, field: &str, path: &str) -> Option<FieldError> {
    let detail = "must be a number between 0 and 0777 (octal), both inclusive";
    checks::within(holder, field, path, 0..=0o777, detail)
}

/// Validates the mode of an empty directory, which can also have the sticky bit.
pub(super) fn validate_directory_mode(source: &Value, path: &str) -> Option<FieldError> {
    let detail = "must be a number between 0 and 01777 (octal), both inclusive";
    checks::within(source, "mode", path, 0..=0o1777, detail)
}

/// Validates where a file is in its volume. Names with two dots first are those of the kubelet.
pub(super) fn validate_place(value: &str, path: &str) -> Vec<FieldError> {
    let mut errors = validate_descending(value, path);
    if value.starts_with("..") && !value.starts_with("../") {
        errors.push(FieldError::invalid(path, value, "must not start with '..'"));
    }
    errors
}

/// Validates one file with a field or a resource of the pod. Upstream's paths name no index.
pub(super) fn validate_fact(item: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::from_iter(values::required(item, "path", path));
    errors.extend(validate_place(text(item, "path"), &format!("{path}.path")));
    match (at(item, "fieldRef"), at(item, "resourceFieldRef")) {
        (Some(field), resource) => {
            let here = format!("{path}.fieldRef");
            errors.extend(references::validate_field(field, &FIELDS, &here));
            if resource.is_some() {
                let detail = "fieldRef and resourceFieldRef can not be specified simultaneously";
                errors.push(FieldError::invalid(path, "resource", detail));
            }
        }
        (None, Some(resource)) => {
            let here = format!("{path}.resourceFieldRef");
            errors.extend(references::validate_resource(resource, true, &here));
        }
        (None, None) => {
            let detail = "one of fieldRef and resourceFieldRef is required";
            errors.push(FieldError::required(path, detail));
        }
    }
    errors.extend(validate_mode(item, "mode", path));
    errors.extend(validate_user(item, "user", path));
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn places() {
        for (place, wanted) in [
            ("a/b", "[]"),
            ("/a", "p: Invalid value: \"/a\": must be a relative path"),
            ("a/../b", "p: Invalid value: \"a/../b\": must not contain '..'"),
            ("../b", "p: Invalid value: \"../b\": must not contain '..'"),
            ("..b", "p: Invalid value: \"..b\": must not start with '..'"),
        ] {
            assert_eq!(aggregate(&validate_place(place, "p")), wanted);
        }
    }

    #[test]
    fn facts() {
        for (fact, wanted) in [
            (json!({"path": "l", "fieldRef": {"fieldPath": "metadata.labels"}}), "[]"),
            (
                json!({}),
                "[v.path: Required value, v: Required value: one of fieldRef and resourceFieldRef \
                 is required]",
            ),
            (
                json!({"path": "n", "fieldRef": {"fieldPath": "spec.nodeName"}}),
                "v.fieldRef.fieldPath: Unsupported value: \"spec.nodeName\": supported values: \
                 \"metadata.annotations\", \"metadata.labels\", \"metadata.name\", \
                 \"metadata.namespace\", \"metadata.uid\"",
            ),
            (
                json!({"path": "c", "resourceFieldRef": {"resource": "limits.cpu"}, "mode": -1}),
                "[v.resourceFieldRef.containerName: Required value, v.mode: Invalid value: -1: \
                 must be a number between 0 and 0777 (octal), both inclusive]",
            ),
        ] {
            assert_eq!(aggregate(&validate_fact(&fact, "v")), wanted);
        }
    }
}
