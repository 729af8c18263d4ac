//! The objects that pods and persistent volumes refer to.

use objects::fields::{at, entry, has, items, map, text};
use serde_json::Value;

/// True if a pod needs this object of its namespace. A mirror pod needs none: a node could else
/// give itself access by making one.
pub fn pod_uses(pod: &Value, plural: &str, name: &str) -> bool {
    if entry(pod, "metadata.annotations", "kubernetes.io/config.mirror").is_some() {
        return false;
    }
    let names = |list, path| items(pod, list).iter().any(|item| text(item, path) == name);
    let mut volumes = items(pod, "spec.volumes").iter();
    match plural {
        "serviceaccounts" => text(pod, "spec.serviceAccountName") == name,
        "configmaps" => names("spec.volumes", "configMap.name") || reads(pod, "configMap", name),
        "secrets" => {
            let paths = ["secretName", "secretRef.name", "nodePublishSecretRef.name"];
            let mut sources =
                volumes.filter_map(Value::as_object).flat_map(|fields| fields.values());
            sources.any(|source| paths.iter().any(|path| text(source, path) == name))
                || names("spec.imagePullSecrets", "name")
                || reads(pod, "secret", name)
        }
        "persistentvolumeclaims" => {
            let generated =
                |volume| format!("{}-{}", text(pod, "metadata.name"), text(volume, "name"));
            names("spec.volumes", "persistentVolumeClaim.claimName")
                || volumes.any(|volume| has(volume, "ephemeral") && generated(volume) == name)
        }
        "resourceclaims" => {
            names("spec.resourceClaims", "resourceClaimName")
                || names("status.resourceClaimStatuses", "resourceClaimName")
                || text(pod, "status.extendedResourceClaimStatus.resourceClaimName") == name
        }
        _ => false,
    }
}

/// True if a projected volume or a container's environment has this `secret` or `configMap`.
fn reads(pod: &Value, kind: &str, name: &str) -> bool {
    let names = |parent: &str, list: &str, path: String| {
        let mut all = items(pod, parent).iter().flat_map(|parent| items(parent, list));
        all.any(|item| text(item, &path) == name)
    };
    names("spec.volumes", "projected.sources", format!("{kind}.name"))
        || ["spec.containers", "spec.initContainers", "spec.ephemeralContainers"].iter().any(
            |list| {
                names(list, "envFrom", format!("{kind}Ref.name"))
                    || names(list, "env", format!("valueFrom.{kind}KeyRef.name"))
            },
        )
}

/// True if a node needs this Secret to mount a persistent volume. Those of CSI controllers are not
/// for nodes.
pub fn volume_uses(volume: &Value, namespace: &str, name: &str) -> bool {
    let is_it = |its_namespace: &str, its_name: &str| {
        let of_claim = text(volume, "spec.claimRef.namespace");
        its_name == name
            && namespace == if its_namespace.is_empty() { of_claim } else { its_namespace }
    };
    let fields = ["secretRef", "nodePublishSecretRef", "nodeStageSecretRef", "nodeExpandSecretRef"];
    map(volume, "spec").into_iter().flatten().any(|(_, source)| {
        let mut references = fields.iter().filter_map(|field| at(source, field));
        is_it(text(source, "secretNamespace"), text(source, "secretName"))
            || references.any(|secret| is_it(text(secret, "namespace"), text(secret, "name")))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_uses_what_it_names_unless_it_is_a_mirror() {
        let it = json!({"name": "p-x"});
        for (plural, spec) in [
            ("secrets", json!({"imagePullSecrets": [it]})),
            ("secrets", json!({"volumes": [{"secret": {"secretName": "p-x"}}]})),
            ("secrets", json!({"volumes": [{"csi": {"nodePublishSecretRef": it}}]})),
            ("secrets", json!({"ephemeralContainers": [{"envFrom": [{"secretRef": it}]}]})),
            (
                "configmaps",
                json!({"containers": [{"env": [{"valueFrom": {"configMapKeyRef": it}}]}]}),
            ),
            ("configmaps", json!({"volumes": [{"projected": {"sources": [{"configMap": it}]}}]})),
            ("persistentvolumeclaims", json!({"volumes": [{"name": "x", "ephemeral": {"a": 1}}]})),
            ("resourceclaims", json!({"resourceClaims": [{"resourceClaimName": "p-x"}]})),
        ] {
            let mut pod = json!({"metadata": {"name": "p"}, "spec": spec});
            assert!(pod_uses(&pod, plural, "p-x") && !pod_uses(&pod, plural, "p"), "{spec}");
            assert_eq!(pod_uses(&pod, "secrets", "p-x"), plural == "secrets", "{spec}");
            pod["metadata"]["annotations"] = json!({"kubernetes.io/config.mirror": ""});
            assert!(!pod_uses(&pod, plural, "p-x"), "{spec}");
        }
    }
}
