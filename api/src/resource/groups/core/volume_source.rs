//! Source of a PersistentVolume: exactly one of many, each with its own required fields.

use serde_json::Value;

use crate::resource::fields::{at, has, number, text};
use crate::validation::{FieldError, values};

/// Sources with the fields that they need, in upstream's order.
const SOURCES: [(&str, &[&str]); 22] = [
    ("hostPath", &["path"]),
    ("gcePersistentDisk", &["pdName"]),
    ("awsElasticBlockStore", &["volumeID"]),
    ("glusterfs", &["endpoints", "path"]),
    ("flocker", &[]),
    ("nfs", &["server", "path"]),
    ("rbd", &["image"]),
    ("quobyte", &["registry", "volume"]),
    ("cephfs", &[]),
    ("iscsi", &["targetPortal", "iqn"]),
    ("cinder", &["volumeID"]),
    ("fc", &[]),
    ("flexVolume", &["driver"]),
    ("azureFile", &["secretName", "shareName"]),
    ("vsphereVolume", &["volumePath"]),
    ("photonPersistentDisk", &["pdID"]),
    ("portworxVolume", &["volumeID"]),
    ("azureDisk", &["diskName", "diskURI"]),
    ("scaleIO", &["gateway", "system", "volumeName"]),
    ("local", &["path"]),
    ("storageos", &[]),
    ("csi", &["driver", "volumeHandle"]),
];

/// Validates the source in the spec of a volume.
pub fn validate(spec: &Value) -> Vec<FieldError> {
    let given: Vec<_> = SOURCES.iter().filter(|(kind, _)| has(spec, kind)).collect();
    if given.is_empty() {
        return vec![FieldError::required("spec", "must specify a volume type")];
    }
    let mut errors = Vec::new();
    for (index, (kind, needed)) in given.into_iter().enumerate() {
        let path = format!("spec.{kind}");
        let Some(source) = at(spec, kind) else { continue };
        if index > 0 {
            let detail = "may not specify more than 1 volume type";
            errors.push(FieldError::forbidden(path, detail));
            continue;
        }
        errors.extend(needed.iter().filter_map(|field| values::required(source, field, &path)));
        errors.extend(validate_one(source, kind, &path));
    }
    errors
}

fn validate_one(source: &Value, kind: &str, path: &str) -> Vec<FieldError> {
    let place = text(source, "path");
    let path_error = |detail: &str| FieldError::invalid(format!("{path}.path"), place, detail);
    let mut errors = Vec::new();
    let climbs = place.split('/').any(|part| part == "..");
    match kind {
        "nfs" if !place.is_empty() && !place.starts_with('/') => {
            errors.push(path_error("must be an absolute path"));
        }
        "hostPath" | "local" if climbs => errors.push(path_error("must not contain '..'")),
        "iscsi" if !(0..=255).contains(&number(source, "lun")) => {
            errors.push(FieldError::invalid(
                format!("{path}.lun"),
                number(source, "lun"),
                "must be between 0 and 255, inclusive",
            ));
        }
        _ => {}
    }
    if kind == "hostPath" {
        errors.extend(values::one_of(source, "type", path, &HOST_PATH_TYPES));
    }
    errors
}

const HOST_PATH_TYPES: [&str; 8] = [
    "",
    "BlockDevice",
    "CharDevice",
    "Directory",
    "DirectoryOrCreate",
    "File",
    "FileOrCreate",
    "Socket",
];

/// The fields of a spec that are its source.
pub fn fields() -> impl Iterator<Item = &'static str> {
    SOURCES.iter().map(|(kind, _)| *kind)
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
