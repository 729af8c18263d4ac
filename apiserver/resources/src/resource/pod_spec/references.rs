//! References to fields of the pod and to resources of its containers, in environment variables
//! and in files.

use serde_json::Value;

use objects::amounts::quantity;
use objects::fields::{at, text, text_or};
use objects::validation::{FieldError, names, values};

/// Fields that a version 1 reference can name; not each is allowed in each place.
const FIELDS: [&str; 14] = [
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.restartPolicy",
    "spec.schedulerName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.phase",
    "status.podIP",
    "status.podIPs",
];

const RESOURCES: [&str; 6] = [
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];

const BYTE_DIVISORS: [&str; 13] =
    ["1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"];

/// Validates the `fieldRef` at `path`; `allowed` are the fields without a key, sorted.
pub(super) fn validate_field(reference: &Value, allowed: &[&str], path: &str) -> Vec<FieldError> {
    let field = text(reference, "fieldPath");
    let here = format!("{path}.fieldPath");
    if field.is_empty() {
        return vec![FieldError::required(here, "")];
    }
    let refuse = |cause: String| {
        vec![FieldError::invalid(&here, field, format!("error converting fieldPath: {cause}"))]
    };
    let version = text_or(reference, "apiVersion", "v1");
    if version != "v1" {
        return refuse(format!("unsupported pod version: {version}"));
    }
    match split_key(field) {
        Some(("metadata.annotations", key)) => {
            let key = key.to_lowercase();
            values::form(path, &key, names::qualified_name)
        }
        Some(("metadata.labels", key)) => values::form(path, key, names::qualified_name),
        Some(_) => refuse(format!("field label does not support subscript: {field}")),
        None => {
            // The older name of the field.
            let field = if field == "spec.host" { "spec.nodeName" } else { field };
            if !FIELDS.contains(&field) {
                refuse(format!("field label not supported: {field}"))
            } else if !allowed.contains(&field) {
                vec![FieldError::not_supported(here, field, allowed)]
            } else {
                Vec::new()
            }
        }
    }
}

/// `metadata.labels['app']` is the label `app`.
fn split_key(field: &str) -> Option<(&str, &str)> {
    field.strip_suffix("']")?.split_once("['").filter(|(map, _)| !map.is_empty())
}

/// Validates the `resourceFieldRef` at `path`; in a volume it must name the container.
pub(super) fn validate_resource(reference: &Value, is_volume: bool, path: &str) -> Vec<FieldError> {
    let resource = text(reference, "resource");
    let has_pages = ["limits.hugepages-", "requests.hugepages-"]
        .iter()
        .any(|start| resource.starts_with(start));
    let mut errors = Vec::new();
    if is_volume && text(reference, "containerName").is_empty() {
        errors.push(FieldError::required(format!("{path}.containerName"), ""));
    } else if resource.is_empty() {
        errors.push(FieldError::required(format!("{path}.resource"), ""));
    } else if !has_pages {
        errors.extend(values::one_of(reference, "resource", path, &RESOURCES));
    }
    errors.extend(validate_divisor(reference, resource, path));
    errors
}

fn validate_divisor(reference: &Value, resource: &str, path: &str) -> Option<FieldError> {
    let divisor =
        at(reference, "divisor").and_then(quantity).filter(|divisor| !divisor.is_zero())?;
    let (_, name) = resource.split_once('.')?;
    let (known, what): (&[&str], &str) = match name {
        "cpu" => (&["1m", "1"], "cpu"),
        "memory" => (&BYTE_DIVISORS, "memory"),
        "ephemeral-storage" => (&BYTE_DIVISORS, "local ephemeral storage"),
        name if name.starts_with("hugepages-") => (&BYTE_DIVISORS, "hugepages"),
        _ => return None,
    };
    if known.contains(&divisor.to_string().as_str()) {
        return None;
    }
    let list = if name == "cpu" { "1m and 1".to_owned() } else { known.join(", ") };
    let detail = format!("only divisor's values {list} are supported with the {what} resource");
    Some(FieldError::invalid(format!("{path}.divisor"), resource, detail))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn fields() {
        let check = |field: &str| {
            let reference = json!({"apiVersion": "v1", "fieldPath": field});
            aggregate(&validate_field(&reference, &["metadata.name", "spec.nodeName"], "r"))
        };
        for (field, wanted) in [
            ("metadata.name", "[]"),
            ("spec.host", "[]"),
            ("metadata.labels['example.com/App']", "[]"),
            ("metadata.annotations['UP/x']", "[]"),
            ("", "r.fieldPath: Required value"),
            (
                "metadata.owner",
                "r.fieldPath: Invalid value: \"metadata.owner\": error converting fieldPath: field \
                 label not supported: metadata.owner",
            ),
            (
                "spec.nodeName['a']",
                "r.fieldPath: Invalid value: \"spec.nodeName['a']\": error converting fieldPath: \
                 field label does not support subscript: spec.nodeName['a']",
            ),
            (
                "status.phase",
                "r.fieldPath: Unsupported value: \"status.phase\": supported values: \
                 \"metadata.name\", \"spec.nodeName\"",
            ),
        ] {
            assert_eq!(check(field), wanted, "{field}");
        }
        let old = json!({"apiVersion": "v2", "fieldPath": "metadata.name"});
        assert!(
            aggregate(&validate_field(&old, &[], "r")).ends_with("unsupported pod version: v2")
        );
    }

    #[test]
    fn resources() {
        let check = |resource: &str, divisor: &str| {
            let reference = json!({"resource": resource, "divisor": divisor});
            aggregate(&validate_resource(&reference, false, "r"))
        };
        for (resource, divisor, wanted) in [
            ("limits.cpu", "1m", "[]"),
            ("requests.hugepages-2Mi", "1Mi", "[]"),
            ("limits.memory", "0", "[]"),
            ("", "0", "r.resource: Required value"),
            (
                "limits.cpu",
                "2",
                "r.divisor: Invalid value: \"limits.cpu\": only divisor's values 1m and 1 are \
                 supported with the cpu resource",
            ),
            (
                "limits.memory",
                "1m",
                "r.divisor: Invalid value: \"limits.memory\": only divisor's values 1, 1k, 1M, 1G, \
                 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei are supported with the memory resource",
            ),
        ] {
            assert_eq!(check(resource, divisor), wanted);
        }
        let unnamed = json!({"resource": "limits.cpu"});
        assert_eq!(
            aggregate(&validate_resource(&unnamed, true, "r")),
            "r.containerName: Required value"
        );
    }
}
