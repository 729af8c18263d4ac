//! Source of a PersistentVolume: exactly one of many, each with its own required fields.

use serde_json::Value;

use crate::resource::checks;
use crate::resource::pod_spec::{HOST_PATH_TYPES, validate_network_volume, validate_no_steps_up};
use objects::fields::{at, has, text};
use objects::validation::{FieldError, names, values};

/// In upstream's order.
const SOURCES: [&str; 22] = [
    "hostPath",
    "gcePersistentDisk",
    "awsElasticBlockStore",
    "glusterfs",
    "flocker",
    "nfs",
    "rbd",
    "quobyte",
    "cephfs",
    "iscsi",
    "cinder",
    "fc",
    "flexVolume",
    "azureFile",
    "vsphereVolume",
    "photonPersistentDisk",
    "portworxVolume",
    "azureDisk",
    "scaleIO",
    "local",
    "storageos",
    "csi",
];

/// Validates the source in the spec of a volume.
pub fn validate(spec: &Value) -> Vec<FieldError> {
    let given: Vec<_> = fields().filter(|kind| has(spec, kind)).collect();
    if given.is_empty() {
        return vec![FieldError::required("spec", "must specify a volume type")];
    }
    let mut errors = Vec::new();
    for (index, kind) in given.into_iter().enumerate() {
        let path = format!("spec.{kind}");
        let Some(source) = at(spec, kind) else { continue };
        if index > 0 {
            let detail = "may not specify more than 1 volume type";
            errors.push(FieldError::forbidden(path, detail));
            continue;
        }
        errors.extend(validate_one(source, kind, &path));
    }
    errors
}

fn validate_one(source: &Value, kind: &str, path: &str) -> Vec<FieldError> {
    match kind {
        "csi" => validate_csi(source, path),
        "hostPath" | "local" => {
            let mut errors = Vec::from_iter(values::required(source, "path", path));
            errors.extend(validate_no_steps_up(text(source, "path"), &format!("{path}.path")));
            errors.extend(values::one_of(source, "type", path, &HOST_PATH_TYPES));
            errors
        }
        _ => validate_network_volume(kind, source, path),
    }
}

fn validate_csi(source: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = checks::csi_driver(&format!("{path}.driver"), text(source, "driver"));
    errors.extend(values::required(source, "volumeHandle", path));
    for step in ["controllerPublish", "controllerExpand", "nodePublish", "nodeExpand"] {
        let Some(secret) = at(source, &format!("{step}SecretRef")) else { continue };
        let path = format!("{path}.{step}SecretRef");
        errors.extend(values::required_form(secret, "name", &path, names::dns1123_subdomain));
        errors.extend(values::required_form(secret, "namespace", &path, names::dns1123_label));
    }
    errors
}

/// The fields of a spec that are its source.
pub fn fields() -> impl Iterator<Item = &'static str> {
    SOURCES.into_iter()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn one_whole_source_is_needed() {
        let texts = |spec: Value| -> Vec<String> {
            validate(&spec).iter().map(ToString::to_string).collect()
        };
        assert!(texts(json!({"hostPath": {"path": "/a", "type": ""}})).is_empty());
        assert_eq!(texts(json!({})), ["spec: Required value: must specify a volume type"]);
        assert_eq!(
            texts(json!({"hostPath": {"path": "/a"}, "nfs": {"server": "s", "path": "/"}})),
            ["spec.nfs: Forbidden: may not specify more than 1 volume type"]
        );
        assert_eq!(
            texts(json!({"csi": {"driver": "a"}})),
            ["spec.csi.volumeHandle: Required value"]
        );
        assert_eq!(texts(json!({"nfs": {"server": "s", "path": "x"}})).len(), 1);
    }
}
