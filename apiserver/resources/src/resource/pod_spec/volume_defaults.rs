//! Defaults of volumes.

use serde_json::{Value, json};

use super::defaults::default_text;
use super::image::default_pull_policy;
use objects::fields::{has, items_mut, set_default, text};

const DEFAULT_MODE: i64 = 0o644;
const TOKEN_SECONDS: i64 = 3600;

/// Texts of volume sources, where an empty one counts as absent.
const TEXTS: [(&str, &str, &str); 6] = [
    ("iscsi", "iscsiInterface", "default"),
    ("rbd", "pool", "rbd"),
    ("rbd", "user", "admin"),
    ("rbd", "keyring", "/etc/ceph/keyring"),
    ("scaleIO", "storageMode", "ThinProvisioned"),
    ("scaleIO", "fsType", "xfs"),
];

pub(super) fn default_volume(volume: &mut Value) {
    let has_source = volume.as_object().is_some_and(|volume| {
        volume.iter().any(|(field, value)| field != "name" && !value.is_null())
    });
    if !has_source {
        set_default(volume, "", "emptyDir", json!({}));
    }
    for source in ["configMap", "secret", "downwardAPI", "projected"] {
        set_default(volume, source, "defaultMode", DEFAULT_MODE);
    }
    set_default(volume, "hostPath", "type", "");
    set_default(volume, "ephemeral.volumeClaimTemplate.spec", "volumeMode", "Filesystem");
    if has(volume, "image") {
        let policy = default_pull_policy(text(volume, "image.reference"));
        default_text(volume, "image", "pullPolicy", policy);
    }
    for (source, field, value) in TEXTS {
        default_text(volume, source, field, value);
    }
    let azure = [
        ("cachingMode", json!("ReadWrite")),
        ("fsType", json!("ext4")),
        ("readOnly", json!(false)),
        ("kind", json!("Shared")),
    ];
    for (field, value) in azure {
        set_default(volume, "azureDisk", field, value);
    }
    default_facts(volume);
    for source in items_mut(volume, "projected.sources") {
        default_facts(source);
        set_default(source, "serviceAccountToken", "expirationSeconds", TOKEN_SECONDS);
    }
}

/// Files with facts about the pod.
fn default_facts(holder: &mut Value) {
    for item in items_mut(holder, "downwardAPI.items") {
        default_text(item, "fieldRef", "apiVersion", "v1");
        set_default(item, "resourceFieldRef", "divisor", "0");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes() {
        for (mut volume, wanted) in [
            (json!({"name": "a"}), json!({"name": "a", "emptyDir": {}})),
            (
                json!({"configMap": {"name": "c"}}),
                json!({"configMap": {"name": "c", "defaultMode": 420}}),
            ),
            (json!({"hostPath": {"path": "/x"}}), json!({"hostPath": {"path": "/x", "type": ""}})),
            (
                json!({"image": {"reference": "a:1"}}),
                json!({"image": {"reference": "a:1", "pullPolicy": "IfNotPresent"}}),
            ),
            (
                json!({"iscsi": {"iscsiInterface": ""}}),
                json!({"iscsi": {"iscsiInterface": "default"}}),
            ),
            (
                json!({"projected": {"sources": [
                    {"serviceAccountToken": {"path": "t"}},
                    {"downwardAPI": {"items": [{"fieldRef": {"fieldPath": "metadata.name"}}]}}]}}),
                json!({"projected": {"defaultMode": 420, "sources": [
                    {"serviceAccountToken": {"path": "t", "expirationSeconds": 3600}},
                    {"downwardAPI": {"items": [
                        {"fieldRef": {"fieldPath": "metadata.name", "apiVersion": "v1"}}]}}]}}),
            ),
        ] {
            default_volume(&mut volume);
            assert_eq!(volume, wanted);
            default_volume(&mut volume);
            assert_eq!(volume, wanted, "defaulting twice changes nothing");
        }
    }
}
