//! Validation of volumes that are disks and shares elsewhere. Most are only defined: their drivers
//! are gone upstream too.

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, flag, has, items, map, number, text};
use objects::validation::{FieldError, names, values};

/// Texts and lists that a source must have, in upstream's order.
const REQUIRED: [(&str, &[&str]); 16] = [
    ("nfs", &["server", "path"]),
    ("iscsi", &["targetPortal", "iqn"]),
    ("gcePersistentDisk", &["pdName"]),
    ("awsElasticBlockStore", &["volumeID"]),
    ("glusterfs", &["endpoints", "path"]),
    ("rbd", &["monitors", "image"]),
    ("cinder", &["volumeID"]),
    ("cephfs", &["monitors"]),
    ("flexVolume", &["driver"]),
    ("azureFile", &["secretName", "shareName"]),
    ("azureDisk", &["diskName", "diskURI"]),
    ("vsphereVolume", &["volumePath"]),
    ("photonPersistentDisk", &["pdID"]),
    ("portworxVolume", &["volumeID"]),
    ("scaleIO", &["gateway", "system", "volumeName"]),
    ("storageos", &["volumeName"]),
];

/// Validates a source of this kind at `path`.
pub fn validate(kind: &str, source: &Value, path: &str) -> Vec<FieldError> {
    let is_absent =
        |field: &&&str| text(source, field).is_empty() && items(source, field).is_empty();
    let required = REQUIRED.iter().find(|(name, _)| *name == kind).map_or(&[][..], |row| row.1);
    let absent = required.iter().filter(is_absent);
    let absent = absent.map(|field| FieldError::required(format!("{path}.{field}"), ""));
    let mut errors: Vec<FieldError> = absent.collect();
    match kind {
        "nfs" if !text(source, "path").starts_with('/') => {
            let shown = text(source, "path");
            let detail = "must be an absolute path";
            errors.push(FieldError::invalid(format!("{path}.path"), shown, detail));
        }
        "iscsi" => errors.extend(validate_iscsi(source, path)),
        "fc" => errors.extend(validate_fibre_channel(source, path)),
        "gcePersistentDisk" | "awsElasticBlockStore" => {
            errors.extend(in_range(source, "partition", (0, 255), "between 1 and 255", path));
        }
        "flocker" => errors.extend(validate_flocker(source, path)),
        "quobyte" => {
            errors.extend(validate_registry(source, path));
            errors.extend(values::required(source, "volume", path));
        }
        "flexVolume" => errors.extend(validate_options(source, path)),
        "azureDisk" => errors.extend(validate_azure_disk(source, path)),
        "storageos" => {
            for field in ["volumeName", "volumeNamespace"] {
                errors.extend(checks::form_if_set(source, field, path, names::dns1123_label));
            }
        }
        _ => {}
    }
    if matches!(kind, "cinder" | "storageos")
        && let Some(secret) = at(source, "secretRef")
    {
        errors.extend(values::required(secret, "name", &format!("{path}.secretRef")));
    }
    errors
}

fn in_range(
    source: &Value,
    field: &str,
    (first, last): (i64, i64),
    shown: &str,
    path: &str,
) -> Option<FieldError> {
    let value = number(source, field);
    let detail = format!("must be {shown}, inclusive");
    (!(first..=last).contains(&value))
        .then(|| FieldError::invalid(format!("{path}.{field}"), value, detail))
}

fn validate_iscsi(source: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let name = text(source, "iqn");
    if !name.is_empty() {
        errors.extend(validate_iscsi_name(name, format!("{path}.iqn")));
    }
    errors.extend(in_range(source, "lun", (0, 255), "between 0 and 255", path));
    let asks = flag(source, "chapAuthDiscovery") || flag(source, "chapAuthSession");
    if asks && !has(source, "secretRef") {
        errors.push(FieldError::required(format!("{path}.secretRef"), ""));
    }
    if has(source, "initiatorName") {
        let initiator = text(source, "initiatorName");
        errors.extend(validate_iscsi_name(initiator, format!("{path}.initiatorname")));
    }
    errors
}

/// `iqn.2001-04.com.example:disk1`, `eui.` with 16 letters and digits, or `naa.` with 32.
fn validate_iscsi_name(name: &str, path: String) -> Option<FieldError> {
    let has_length = |id: &str, length| {
        id.len() == length && id.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    let is_valid = match name.get(..3) {
        Some("iqn") => name.strip_prefix("iqn.").is_some_and(is_qualified),
        Some("eui") => name.get(4..).is_some_and(|id| has_length(id, 16)),
        Some("naa") => name.get(4..).is_some_and(|id| has_length(id, 32)),
        _ => {
            let detail = "must be valid format starting with iqn, eui, or naa";
            return Some(FieldError::invalid(path, name, detail));
        }
    };
    (!is_valid).then(|| FieldError::invalid(path, name, "must be valid format"))
}

/// A month, a reversed domain and a name: `2001-04.com.example:disk1`.
fn is_qualified(name: &str) -> bool {
    let Some((date, rest)) = name.split_once('.') else { return false };
    let Some((domain, disk)) = rest.split_once(':') else { return false };
    let is_date = date.len() == 7
        && date.bytes().enumerate().all(|(index, byte)| match index {
            4 => byte == b'-',
            _ => byte.is_ascii_digit(),
        });
    let in_domain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.');
    let in_disk = |letter: char| !letter.is_whitespace() && !",;*&$|".contains(letter);
    is_date
        && !domain.is_empty()
        && domain.bytes().all(in_domain)
        && !disk.is_empty()
        && disk.chars().all(in_disk)
}

/// With an initiator of its own, the volume's name and its portal are one name on the node.
pub(super) fn validate_initiator(volume: &Value, path: &str) -> Option<FieldError> {
    const MAX_BYTES: usize = 64;
    let name = text(volume, "name");
    let length = name.len() + 1 + text(volume, "iscsi.targetPortal").len();
    let detail = "Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters \
                  if iscsi.initiatorName is specified.";
    (has(volume, "iscsi.initiatorName") && length > MAX_BYTES)
        .then(|| FieldError::invalid(format!("{path}.name"), name, detail))
}

fn validate_fibre_channel(source: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (targets, ids) = (items(source, "targetWWNs"), items(source, "wwids"));
    let path_of_targets = format!("{path}.targetWWNs");
    if targets.is_empty() && ids.is_empty() {
        let detail = "must specify either targetWWNs or wwids, but not both";
        errors.push(FieldError::required(path_of_targets, detail));
    } else if !targets.is_empty() && !ids.is_empty() {
        let detail = "targetWWNs and wwids can not be specified simultaneously";
        errors.push(FieldError::invalid(path_of_targets, targets.to_vec(), detail));
    }
    if !targets.is_empty() && !has(source, "lun") {
        let detail = "lun is required if targetWWNs is specified";
        errors.push(FieldError::required(format!("{path}.lun"), detail));
    } else if !targets.is_empty() {
        errors.extend(in_range(source, "lun", (0, 255), "between 0 and 255", path));
    }
    errors
}

fn validate_flocker(source: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (name, uuid) = (text(source, "datasetName"), text(source, "datasetUUID"));
    if name.is_empty() && uuid.is_empty() {
        let detail = "one of datasetName and datasetUUID is required";
        errors.push(FieldError::required(path, detail));
    } else if !name.is_empty() && !uuid.is_empty() {
        let detail = "datasetName and datasetUUID can not be specified simultaneously";
        errors.push(FieldError::invalid(path, "resource", detail));
    }
    if name.contains('/') {
        let path = format!("{path}.datasetName");
        errors.push(FieldError::invalid(path, name, "must not contain '/'"));
    }
    errors
}

fn validate_registry(source: &Value, path: &str) -> Vec<FieldError> {
    const MAX_TENANT_BYTES: usize = 64;
    let detail = "must be a host:port pair or multiple pairs separated by commas";
    let (registry, here) = (text(source, "registry"), format!("{path}.registry"));
    if registry.is_empty() {
        return vec![FieldError::required(here, detail)];
    }
    if text(source, "tenant").len() > MAX_TENANT_BYTES {
        let detail = "must be a UUID and may not exceed a length of 64 characters";
        return vec![FieldError::required(format!("{path}.tenant"), detail)];
    }
    let is_pair = |pair: &str| {
        pair.rsplit_once(':').is_some_and(|(host, _)| {
            !host.contains(':') || (host.starts_with('[') && host.ends_with(']'))
        })
    };
    let faulty = registry.split(',').filter(|pair| !is_pair(pair));
    faulty.map(|_| FieldError::invalid(&here, registry, detail)).collect()
}

fn validate_options(source: &Value, path: &str) -> Vec<FieldError> {
    let is_reserved = |key: &&String| {
        let domain = key.split_once('/').map_or(key.as_str(), |(domain, _)| domain);
        let domain = format!(".{}", domain.to_lowercase());
        domain.ends_with(".kubernetes.io") || domain.ends_with(".k8s.io")
    };
    let keys = map(source, "options").into_iter().flat_map(|options| options.keys());
    keys.filter(is_reserved)
        .map(|key| {
            let detail = "kubernetes.io and k8s.io namespaces are reserved";
            FieldError::invalid(format!("{path}.options[{key}]"), key.as_str(), detail)
        })
        .collect()
}

fn validate_azure_disk(source: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let modes = ["None", "ReadOnly", "ReadWrite"];
    errors.extend(values::one_of(source, "cachingMode", path, &modes));
    errors.extend(values::one_of(source, "kind", path, &["Dedicated", "Managed", "Shared"]));
    if has(source, "kind") {
        let (start, form) = match text(source, "kind") {
            "Managed" => (
                "/subscriptions/",
                "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}",
            ),
            _ => (
                "https://",
                "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd",
            ),
        };
        let uri = text(source, "diskURI");
        if !uri.starts_with(start) {
            errors.push(FieldError::not_supported(format!("{path}.diskURI"), uri, &[form]));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn sources() {
        for (kind, source, wanted) in [
            ("nfs", json!({"server": "s", "path": "/a"}), "[]"),
            (
                "nfs",
                json!({}),
                "[v.server: Required value, v.path: Required value, v.path: Invalid value: \"\": \
                 must be an absolute path]",
            ),
            ("rbd", json!({"monitors": ["a"]}), "v.image: Required value"),
            (
                "iscsi",
                json!({"targetPortal": "a", "iqn": "disk", "lun": 300}),
                "[v.iqn: Invalid value: \"disk\": must be valid format starting with iqn, eui, or \
                 naa, v.lun: Invalid value: 300: must be between 0 and 255, inclusive]",
            ),
            (
                "fc",
                json!({"targetWWNs": ["a"]}),
                "v.lun: Required value: lun is required if targetWWNs is specified",
            ),
            ("quobyte", json!({"volume": "v", "registry": "a:1,[::1]:2"}), "[]"),
            (
                "flexVolume",
                json!({"driver": "d", "options": {"fs.k8s.io/a": "b"}}),
                "v.options[fs.k8s.io/a]: Invalid value: \"fs.k8s.io/a\": kubernetes.io and k8s.io \
                 namespaces are reserved",
            ),
            (
                "cinder",
                json!({"volumeID": "v", "secretRef": {}}),
                "v.secretRef.name: Required value",
            ),
        ] {
            assert_eq!(aggregate(&validate(kind, &source, "v")), wanted, "{kind}");
        }
    }

    #[test]
    fn iscsi_names() {
        for (name, is_valid) in [
            ("iqn.2001-04.com.example:storage.disk1", true),
            ("eui.0123456789abcdef", true),
            ("iqn.2001-04.com.example", false),
            ("naa.1", false),
        ] {
            assert_eq!(validate_iscsi_name(name, String::new()).is_none(), is_valid, "{name}");
        }
    }
}
