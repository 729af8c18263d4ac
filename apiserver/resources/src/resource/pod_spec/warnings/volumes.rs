//! Warnings about volumes: of types that are gone, and with files that hide each other.

use serde_json::Value;

use super::super::paths::indexed;
use super::{fraction, paths};
use objects::fields::{at, has, items};

/// Types that are deprecated, with the name that upstream shows.
const OLD_TYPES: [(&str, &str, &str); 9] = [
    (
        "photonPersistentDisk",
        "photonPersistentDisk",
        "deprecated in v1.11, non-functional in v1.16+",
    ),
    ("gitRepo", "gitRepo", "deprecated in v1.11, and disabled by default in v1.33+"),
    ("scaleIO", "scaleIO", "deprecated in v1.16, non-functional in v1.22+"),
    ("flocker", "flocker", "deprecated in v1.22, non-functional in v1.25+"),
    ("storageos", "storageOS", "deprecated in v1.22, non-functional in v1.25+"),
    ("quobyte", "quobyte", "deprecated in v1.22, non-functional in v1.25+"),
    ("glusterfs", "glusterfs", "deprecated in v1.25, non-functional in v1.26+"),
    ("cephfs", "cephfs", CEPH),
    ("rbd", "rbd", CEPH),
];
const CEPH: &str = "deprecated in v1.28, non-functional in v1.31+";

pub(super) fn warnings(spec: &Value, path: &str) -> Vec<String> {
    let volumes = items(spec, "volumes");
    let mut warnings = Vec::new();
    for (index, volume) in volumes.iter().enumerate() {
        let path = indexed(path, "volumes", index);
        warnings.extend(volume_type_warnings(volume, &path));
        if let Some(claim) = at(volume, "ephemeral.volumeClaimTemplate.spec") {
            warnings.extend(claim_warnings(
                claim,
                &format!("{path}.ephemeral.volumeClaimTemplate.spec"),
            ));
        }
    }
    warnings.extend(volumes.iter().flat_map(paths::warnings));
    warnings
}

/// Warnings about the type of a pod's volume, or of a PersistentVolume's spec.
pub fn volume_type_warnings(volume: &Value, path: &str) -> Vec<String> {
    let used = OLD_TYPES.into_iter().filter(|(field, ..)| has(volume, field));
    used.map(|(_, shown, text)| format!("{path}.{shown}: {text}")).collect()
}

/// Warnings about the spec of a PersistentVolumeClaim or of its template.
pub fn claim_warnings(spec: &Value, path: &str) -> Vec<String> {
    let bounds = ["resources.requests", "resources.limits"];
    bounds.into_iter().filter_map(|bound| fraction(spec, bound, "storage", path)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn old_types_and_fractions() {
        let spec = json!({"volumes": [
            {"name": "a", "emptyDir": {}},
            {"name": "b", "storageos": {}},
            {"name": "c", "rbd": {}},
            {"name": "d", "ephemeral": {"volumeClaimTemplate": {"spec": {
                "resources": {"requests": {"storage": "1500m"}}}}}}]});
        assert_eq!(
            warnings(&spec, "s"),
            [
                "s.volumes[1].storageOS: deprecated in v1.22, non-functional in v1.25+",
                "s.volumes[2].rbd: deprecated in v1.28, non-functional in v1.31+",
                "s.volumes[3].ephemeral.volumeClaimTemplate.spec.resources.requests[storage]: \
                 fractional byte value \"1500m\" is invalid, must be an integer",
            ]
        );
    }
}
