//! Scopes, which narrow a quota to some pods or volume claims.

use serde_json::Value;

use super::usage::VOLUME_CLAIMS;
use crate::fields::{has, items, text};
use crate::qos::class as qos_class;

const ATTRIBUTES_CLASSES: [&str; 3] = [
    "spec.volumeAttributesClassName",
    "status.currentVolumeAttributesClassName",
    "status.modifyVolumeStatus.targetVolumeAttributesClassName",
];

/// True if the object is in all scopes of the quota.
pub fn in_scope(quota: &Value, resource: &str, object: &Value) -> bool {
    let plain = items(quota, "spec.scopes").iter().map(|name| (text(name, ""), &Value::Null));
    let selected = items(quota, "spec.scopeSelector.matchExpressions").iter();
    let selected = selected.map(|requirement| (text(requirement, "scopeName"), requirement));
    plain.chain(selected).all(|(scope, requirement)| match (resource, scope) {
        ("pods", "Terminating") => has_deadline(object),
        ("pods", "NotTerminating") => !has_deadline(object),
        ("pods", "BestEffort") => qos_class(object) == "BestEffort",
        ("pods", "NotBestEffort") => qos_class(object) != "BestEffort",
        ("pods", "PriorityClass") => selects(requirement, object, &["spec.priorityClassName"]),
        ("pods", "CrossNamespacePodAffinity") => crosses_namespaces(object),
        (VOLUME_CLAIMS, "VolumeAttributesClass") => {
            selects(requirement, object, &ATTRIBUTES_CLASSES)
        }
        _ => false,
    })
}

pub(super) fn has_deadline(pod: &Value) -> bool {
    has(pod, "spec.activeDeadlineSeconds")
}

/// True if one of the classes at `paths` meets the requirement. No operator means `Exists`.
fn selects(requirement: &Value, object: &Value, paths: &[&str]) -> bool {
    let classes: Vec<&str> =
        paths.iter().map(|path| text(object, path)).filter(|class| !class.is_empty()).collect();
    let is_listed = |class: &&str| items(requirement, "values").iter().any(|value| value == class);
    match text(requirement, "operator") {
        "In" => classes.iter().any(is_listed),
        "NotIn" => classes.is_empty() || !classes.iter().all(is_listed),
        "DoesNotExist" => classes.is_empty(),
        _ => !classes.is_empty(),
    }
}

fn crosses_namespaces(pod: &Value) -> bool {
    ["podAffinity", "podAntiAffinity"].into_iter().any(|kind| {
        let affinity = &pod["spec"]["affinity"][kind];
        let preferred = items(affinity, "preferredDuringSchedulingIgnoredDuringExecution");
        items(affinity, "requiredDuringSchedulingIgnoredDuringExecution")
            .iter()
            .chain(preferred.iter().map(|weighted| &weighted["podAffinityTerm"]))
            .any(|term| has(term, "namespaceSelector") || !items(term, "namespaces").is_empty())
    })
}
