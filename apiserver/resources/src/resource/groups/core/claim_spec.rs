//! Spec of a PersistentVolumeClaim, also in the claim templates of StatefulSets.

use base::order::Order;
use serde_json::{Value, json};

use crate::resource::checks;
use objects::amounts::amount;
use objects::fields::{at, items, same_at, text};
use objects::quantity::Quantity;
use objects::validation::{FieldError, names, values};

pub const ACCESS_MODES: [&str; 4] =
    ["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];
pub const VOLUME_MODES: [&str; 2] = ["Block", "Filesystem"];

/// Validates the spec at `path`.
pub fn validate(spec: &Value, path: &str) -> Vec<FieldError> {
    let modes: Vec<&str> = items(spec, "accessModes").iter().filter_map(Value::as_str).collect();
    let modes_path = format!("{path}.accessModes");
    let mut errors = Vec::new();
    if modes.is_empty() {
        let detail = "at least 1 access mode is required";
        errors.push(FieldError::required(&modes_path, detail));
    }
    errors.extend(checks::selector(spec, "selector", path));
    errors.extend(validate_modes(&modes, &modes_path));
    if modes.contains(&"ReadWriteOncePod") && modes.iter().any(|mode| *mode != "ReadWriteOncePod") {
        let detail = "may not use ReadWriteOncePod with other access modes";
        errors.push(FieldError::forbidden(modes_path, detail));
    }
    errors.extend(validate_size(spec, path));
    for field in ["storageClassName", "volumeAttributesClassName"] {
        errors.extend(checks::form_if_set(spec, field, path, names::dns1123_subdomain));
    }
    errors.extend(values::one_of(spec, "volumeMode", path, &VOLUME_MODES));
    errors.extend(validate_sources(spec, path));
    errors
}

pub fn validate_modes(modes: &[&str], path: &str) -> Vec<FieldError> {
    modes
        .iter()
        .filter(|mode| !ACCESS_MODES.contains(mode))
        .map(|mode| FieldError::not_supported(path, *mode, &ACCESS_MODES))
        .collect()
}

fn validate_size(spec: &Value, path: &str) -> Option<FieldError> {
    let path = format!("{path}.resources[storage]");
    match amount(spec, "resources.requests", "storage") {
        None => Some(FieldError::required(path, "")),
        Some(size) if size <= Quantity::ZERO => {
            Some(FieldError::invalid(path, size.to_string(), "must be greater than zero"))
        }
        Some(_) => None,
    }
}

fn validate_sources(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for field in ["dataSource", "dataSourceRef"] {
        let Some(source) = at(spec, field) else { continue };
        let here = format!("{path}.{field}");
        errors.extend(values::required(source, "name", &here));
        errors.extend(values::required(source, "kind", &here));
        let (group, kind) = (text(source, "apiGroup"), text(source, "kind"));
        if group.is_empty() && !matches!(kind, "" | "PersistentVolumeClaim") {
            let detail = "must be 'PersistentVolumeClaim' when referencing the default apiGroup";
            errors.push(FieldError::invalid(&here, kind, detail));
        }
        errors.extend(checks::form_if_set(source, "apiGroup", &here, names::dns1123_subdomain));
    }
    if at(spec, "dataSource").is_some() && at(spec, "dataSourceRef").is_some() {
        let same = |field: &str| {
            text(spec, &format!("dataSource.{field}"))
                == text(spec, &format!("dataSourceRef.{field}"))
        };
        if !text(spec, "dataSourceRef.namespace").is_empty() {
            let detail = "may not be specified when dataSourceRef.namespace is specified";
            errors.push(FieldError::invalid(path, json!({}), detail));
        } else if !["apiGroup", "kind", "name"].into_iter().all(same) {
            errors.push(FieldError::invalid(path, json!({}), "must match dataSourceRef"));
        }
    }
    errors
}

/// Drops a `dataSource` of a kind that it cannot name, and fills in the one of `dataSource` and
/// `dataSourceRef` that is absent.
pub fn align_sources(spec: &mut Value) {
    let is_known = matches!(
        (text(spec, "dataSource.apiGroup"), text(spec, "dataSource.kind")),
        ("", "PersistentVolumeClaim") | ("snapshot.storage.k8s.io", "VolumeSnapshot")
    );
    let (source, reference) = (at(spec, "dataSource").cloned(), at(spec, "dataSourceRef").cloned());
    let has_namespace = !text(spec, "dataSourceRef.namespace").is_empty();
    let Some(spec) = spec.as_object_mut() else { return };
    match (source.filter(|_| is_known || reference.is_some()), reference) {
        (Some(source), None) => {
            spec.insert("dataSourceRef".to_owned(), source);
        }
        (None, Some(mut reference)) if !has_namespace => {
            if let Some(reference) = reference.as_object_mut() {
                reference.remove("namespace");
            }
            spec.insert("dataSource".to_owned(), reference);
        }
        (None, _) => {
            spec.remove("dataSource");
        }
        (Some(_), Some(_)) => {}
    }
}

/// Fields of the spec that differ and may not, with their old and new values.
pub fn changed(spec: &Value, old: &Value, may_change: &[&str]) -> Vec<String> {
    let fields = |spec: &Value| -> Vec<String> {
        spec.as_object().into_iter().flat_map(|spec| spec.keys().cloned()).collect()
    };
    let mut all = fields(spec);
    all.extend(fields(old));
    all.order();
    all.dedup();
    let null = Value::Null;
    all.iter()
        .filter(|field| !may_change.contains(&field.as_str()) && !same_at(spec, old, field))
        .map(|field| {
            let (before, now) = (at(old, field).unwrap_or(&null), at(spec, field).unwrap_or(&null));
            format!("  spec.{field}: {before} -> {now}")
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(spec: Value) -> Vec<String> {
        validate(&spec, "spec").iter().map(ToString::to_string).collect()
    }

    #[test]
    fn modes_and_size_are_required() {
        assert_eq!(
            texts(json!({})),
            [
                "spec.accessModes: Required value: at least 1 access mode is required",
                "spec.resources[storage]: Required value",
            ]
        );
        let size = |size: &str| {
            texts(json!({"accessModes": ["ReadWriteOnce"],
                "resources": {"requests": {"storage": size}}}))
        };
        assert!(size("1Gi").is_empty());
        assert_eq!(size("0").len(), 1);
    }

    #[test]
    fn both_sources_are_the_same() {
        let mut spec = json!({"dataSource": {"kind": "PersistentVolumeClaim", "name": "a"}});
        align_sources(&mut spec);
        assert_eq!(spec["dataSourceRef"], spec["dataSource"]);
        let mut other = json!({"dataSource": {"kind": "Pod", "name": "a"}});
        align_sources(&mut other);
        assert_eq!(other, json!({}));
        spec["dataSource"]["name"] = json!("b");
        assert!(texts(spec).iter().any(|text| text.ends_with("must match dataSourceRef")));
    }
}
