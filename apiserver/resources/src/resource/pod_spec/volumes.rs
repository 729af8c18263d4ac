//! Validation of volumes.

use std::collections::BTreeMap;

use serde_json::Value;

use super::paths::indexed;
use super::security::validate_id;
use super::{containers, ephemeral, files, network_volumes, projected};
use crate::resource::checks;
use objects::amounts::quantity;
use objects::fields::{at, has, items, text};
use objects::validation::{FieldError, names, values};

/// Sources in upstream's order. The first one is used; what is wrong with more than one names the
/// field in the second column, which upstream spells in its own way.
const SOURCES: [(&str, &str); 30] = [
    ("emptyDir", "emptyDir"),
    ("hostPath", "hostPath"),
    ("gitRepo", "gitRepo"),
    ("gcePersistentDisk", "gcePersistentDisk"),
    ("awsElasticBlockStore", "awsElasticBlockStore"),
    ("secret", "secret"),
    ("nfs", "nfs"),
    ("iscsi", "iscsi"),
    ("glusterfs", "glusterfs"),
    ("flocker", "flocker"),
    ("persistentVolumeClaim", "persistentVolumeClaim"),
    ("rbd", "rbd"),
    ("cinder", "cinder"),
    ("cephfs", "cephFS"),
    ("quobyte", "quobyte"),
    ("downwardAPI", "downwarAPI"),
    ("fc", "fc"),
    ("flexVolume", "flexVolume"),
    ("configMap", "configMap"),
    ("azureFile", "azureFile"),
    ("vsphereVolume", "vsphereVolume"),
    ("photonPersistentDisk", "photonPersistentDisk"),
    ("portworxVolume", "portworxVolume"),
    ("azureDisk", "azureDisk"),
    ("storageos", "storageos"),
    ("projected", "projected"),
    ("scaleIO", "scaleIO"),
    ("csi", "csi"),
    ("ephemeral", "ephemeral"),
    ("image", "image"),
];
pub const HOST_PATH_TYPES: [&str; 8] = [
    "",
    "BlockDevice",
    "CharDevice",
    "Directory",
    "DirectoryOrCreate",
    "File",
    "FileOrCreate",
    "Socket",
];

/// The valid volumes by name, and the errors of the others. `pod` is the pod's name, empty in a
/// template.
pub(super) fn validate<'a>(
    spec: &'a Value,
    pod: &str,
    path: &str,
) -> (BTreeMap<&'a str, &'a Value>, Vec<FieldError>) {
    let (mut volumes, mut errors) = (BTreeMap::new(), Vec::new());
    let list = items(spec, "volumes");
    for (index, volume) in list.iter().enumerate() {
        let here = indexed(path, "volumes", index);
        let name = text(volume, "name");
        let mut faults = validate_source(volume, pod, &here);
        faults.extend(values::required_form(volume, "name", &here, names::dns1123_label));
        if volumes.contains_key(name) {
            faults.push(FieldError::duplicate(format!("{here}.name"), name));
        }
        if faults.is_empty() {
            volumes.insert(name, volume);
        }
        errors.extend(faults);
        let claim = text(volume, "persistentVolumeClaim.claimName");
        let is_made = |other: &Value| {
            has(other, "ephemeral") && claim == format!("{pod}-{}", text(other, "name"))
        };
        if !pod.is_empty() && !claim.is_empty() && list.iter().any(is_made) {
            let detail = "must not reference a PVC that gets created for an ephemeral volume";
            let path = format!("{here}.persistentVolumeClaim.claimName");
            errors.push(FieldError::invalid(path, claim, detail));
        }
    }
    (volumes, errors)
}

fn validate_source(volume: &Value, pod: &str, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let given = SOURCES.iter().filter_map(|source| Some((source, at(volume, source.0)?)));
    let mut count = 0;
    for ((kind, spelled), source) in given {
        count += 1;
        if count > 1 {
            let detail = "may not specify more than 1 volume type";
            errors.push(FieldError::forbidden(format!("{path}.{spelled}"), detail));
        } else if *kind == "ephemeral" {
            errors.extend(ephemeral::validate(source, text(volume, "name"), pod, path));
        } else {
            errors.extend(validate_one(kind, source, &format!("{path}.{kind}")));
        }
    }
    errors.extend(network_volumes::validate_initiator(volume, path));
    if count == 0 {
        errors.push(FieldError::required(path, "must specify a volume type"));
    }
    errors
}

fn validate_one(kind: &str, source: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    match kind {
        "emptyDir" => {
            let limit = at(source, "sizeLimit").and_then(quantity);
            if limit.is_some_and(|limit| limit.is_negative()) {
                let detail = "SizeLimit field must be a valid resource quantity";
                errors.push(FieldError::forbidden(format!("{path}.sizeLimit"), detail));
            }
            errors.extend(files::validate_directory_mode(source, path));
        }
        "hostPath" => errors.extend(validate_host_path(source, path)),
        "gitRepo" => {
            errors.extend(values::required(source, "repository", path));
            let directory = text(source, "directory");
            errors.extend(validate_descending(directory, &format!("{path}.directory")));
        }
        "configMap" | "secret" => {
            let name = if kind == "secret" { "secretName" } else { "name" };
            errors.extend(values::required(source, name, path));
            errors.extend(files::validate_defaults(source, path));
            errors.extend(files::validate_keys(source, path));
        }
        "persistentVolumeClaim" => errors.extend(values::required(source, "claimName", path)),
        "projected" => errors.extend(projected::validate(source, path)),
        "downwardAPI" => {
            errors.extend(files::validate_defaults(source, path));
            for item in items(source, "items") {
                errors.extend(files::validate_fact(item, path));
            }
        }
        "csi" => errors.extend(validate_csi(source, path)),
        "image" => {
            errors.extend(values::required(source, "reference", path));
            errors.extend(containers::validate_pull_policy(source, "pullPolicy", path));
        }
        _ => errors.extend(network_volumes::validate(kind, source, path)),
    }
    errors
}

fn validate_host_path(source: &Value, path: &str) -> Vec<FieldError> {
    if let Some(error) = values::required(source, "path", path) {
        return vec![error];
    }
    let steps_up = validate_no_steps_up(text(source, "path"), &format!("{path}.path"));
    steps_up.into_iter().chain(values::one_of(source, "type", path, &HOST_PATH_TYPES)).collect()
}

fn validate_csi(source: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = checks::csi_driver(&format!("{path}.driver"), text(source, "driver"));
    if let Some(secret) = at(source, "nodePublishSecretRef") {
        match text(secret, "name") {
            "" => {
                let path = format!("{path}.nodePublishSecretRef.name");
                errors.push(FieldError::required(path, ""));
            }
            // Upstream's path.
            name => {
                errors.extend(values::form(format!("{path}.name"), name, names::dns1123_subdomain));
            }
        }
    }
    errors
}

/// Refuses `..` in a path.
pub fn validate_no_steps_up(value: &str, path: &str) -> Option<FieldError> {
    let steps_up = value.split('/').any(|part| part == "..");
    steps_up.then(|| FieldError::invalid(path, value, "must not contain '..'"))
}

/// Validates a relative path that does not leave its directory.
pub(super) fn validate_descending(value: &str, path: &str) -> Vec<FieldError> {
    let is_absolute = value.starts_with('/');
    let absolute = is_absolute.then(|| FieldError::invalid(path, value, "must be a relative path"));
    absolute.into_iter().chain(validate_no_steps_up(value, path)).collect()
}

/// Validates the id of the user who owns the files of a volume.
pub(super) fn validate_user(holder: &Value, field: &str, path: &str) -> Option<FieldError> {
    validate_id(at(holder, field), &format!("{path}.{field}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(volumes: Value) -> String {
        let spec = json!({ "volumes": volumes });
        aggregate(&validate(&spec, "web", "s").1).replace("s.volumes[0]", "v")
    }

    #[test]
    fn one_source() {
        for (volume, wanted) in [
            (json!({"name": "a", "emptyDir": {}}), "[]"),
            (json!({"emptyDir": {}}), "v.name: Required value"),
            (json!({"name": "a"}), "v: Required value: must specify a volume type"),
            (
                json!({"name": "a", "emptyDir": {}, "hostPath": {"path": "/"}}),
                "v.hostPath: Forbidden: may not specify more than 1 volume type",
            ),
        ] {
            assert_eq!(check(json!([volume])), wanted);
        }
        assert_eq!(
            check(json!([{"name": "a", "emptyDir": {}}, {"name": "a", "emptyDir": {}}])),
            "s.volumes[1].name: Duplicate value: \"a\""
        );
    }

    #[test]
    fn sources() {
        for (source, wanted) in [
            (
                json!({"configMap": {"items": [{"key": "k", "path": "../x"}]}}),
                "[v.configMap.name: Required value, v.configMap.items[0].path: Invalid value: \
                 \"../x\": must not contain '..']",
            ),
            (
                json!({"secret": {"secretName": "s", "defaultMode": 1000}}),
                "v.secret.defaultMode: Invalid value: 1000: must be a number between 0 and 0777 \
                 (octal), both inclusive",
            ),
            (
                json!({"hostPath": {"path": "/a/../b", "type": "Dir"}}),
                "[v.hostPath.path: Invalid value: \"/a/../b\": must not contain '..', \
                 v.hostPath.type: Unsupported value: \"Dir\": supported values: \"\", \
                 \"BlockDevice\", \"CharDevice\", \"Directory\", \"DirectoryOrCreate\", \"File\", \
                 \"FileOrCreate\", \"Socket\"]",
            ),
            (
                json!({"emptyDir": {"sizeLimit": "-1"}}),
                "v.emptyDir.sizeLimit: Forbidden: SizeLimit field must be a valid resource quantity",
            ),
            (json!({"csi": {}}), "v.csi.driver: Required value"),
            (json!({"image": {"pullPolicy": "Always"}}), "v.image.reference: Required value"),
        ] {
            let mut volume = source;
            volume["name"] = json!("a");
            assert_eq!(check(json!([volume])), wanted);
        }
    }

    #[test]
    fn claims_of_the_pod_are_its_own() {
        let template = json!({"spec": {"accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Gi"}}}});
        let ephemeral = json!({"name": "a", "ephemeral": {"volumeClaimTemplate": template}});
        assert_eq!(check(json!([ephemeral])), "[]");
        assert_eq!(
            check(
                json!([ephemeral, {"name": "b", "persistentVolumeClaim": {"claimName": "web-a"}}])
            ),
            "s.volumes[1].persistentVolumeClaim.claimName: Invalid value: \"web-a\": must not \
             reference a PVC that gets created for an ephemeral volume"
        );
        let mut named = ephemeral;
        named["ephemeral"]["volumeClaimTemplate"]["metadata"] = json!({"name": "x"});
        assert_eq!(
            check(json!([named])),
            "v.ephemeral.volumeClaimTemplate.metadata.name: Forbidden: cannot be set"
        );
    }
}
