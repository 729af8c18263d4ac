//! The objects of a backup as a copy in another namespace, which takes nothing from its original. Pure.
//!
//! UIDs are derived from the original's and the namespace, so a repeated restore completes the same copy.

use std::collections::HashMap;

use anyhow::{bail, ensure};
use apiserver::history::derived_uid;
use data_encoding::BASE64;
use objects::fields::{at_mut, entry, flag, items, items_mut, map, text};
use objects::local_volume::PREFIX;
use serde_json::Value;

use super::identity::{replace_strings, retain_fields};
use super::selection::{
    CLAIM, NAMESPACE, POD_SPECS, Selection, VOLUME, defines, group, is, is_ephemeral, owners,
};

/// Sources of a pod's volumes that belong to the pod or to its namespace.
const PRIVATE_SOURCES: [&str; 8] = [
    "configMap",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
];
/// Fields of a Service that reserve an address or a port outside the cluster, or are only valid with one.
const EXTERNAL_FIELDS: [&str; 7] = [
    "allocateLoadBalancerNodePorts",
    "externalIPs",
    "externalTrafficPolicy",
    "healthCheckNodePort",
    "loadBalancerClass",
    "loadBalancerIP",
    "loadBalancerSourceRanges",
];
/// Prefixes of the annotations by which tools would take the copy for the original.
const TRACKING: [&str; 4] = [
    "argocd.argoproj.io/",
    "external-dns.",
    "kubectl.kubernetes.io/last-applied-configuration",
    "meta.helm.sh/",
];

pub struct NamespaceCopy<'a> {
    pub from: &'a str,
    pub to: &'a str,
}

impl NamespaceCopy<'_> {
    /// Rewrites the selection, and returns the notes for the user. PersistentVolumes only follow their claims' UIDs:
    /// the caller must renew or drop each of them.
    pub fn apply(&self, selection: &mut Selection) -> anyhow::Result<Vec<String>> {
        let Selection { objects, containers, operated } = selection;
        for workload in operated {
            self.to.clone_into(&mut workload.namespace);
        }
        let is_whole = objects.iter().any(|object| is(object, NAMESPACE));
        let mut notes = Vec::new();
        for object in std::mem::take(objects) {
            let is_named = !is_whole && objects.is_empty();
            let is_custom = containers.values().any(|it| defines(it, &object));
            let reason = omission(&object).or((is_custom && !is_named).then_some(
                "its operator might act on the original's resources (--object copies it)",
            ));
            let title = title(&object);
            ensure!(
                !is_named || !text(&object, "metadata.namespace").is_empty(),
                "{title} is in no namespace, so --to-namespace does not apply"
            );
            match reason {
                Some(reason) if is_named => bail!("{title} cannot be copied, because {reason}"),
                _ if is_derived(&object) && !is_named => {}
                Some(reason) => notes.push(format!("{title} is left out, because {reason}")),
                None => objects.push(object),
            }
        }
        let namespace = containers.remove(&format!("/api/v1/namespaces/{}", self.from));
        containers.retain(|_, definition| objects.iter().any(|it| defines(definition, it)));
        let uids: HashMap<_, _> = (objects.iter().chain(&namespace))
            .map(|object| text(object, "metadata.uid"))
            .map(|uid| (uid.to_owned(), derived_uid(&format!("{uid}/{}", self.to))))
            .collect();
        if let Some(mut namespace) = namespace {
            self.rewrite(&mut namespace, &uids);
            containers.insert(format!("/api/v1/namespaces/{}", self.to), namespace);
        }
        for object in objects {
            let is_orphan = (is(object, CLAIM) || group(object) == "apps")
                && owners(object).any(|uid| !uids.contains_key(uid));
            let orphan = is_orphan.then_some("is copied without its owner");
            let change = self.rewrite(object, &uids);
            let ports = release_host_ports(object).then_some("has no host ports in the copy");
            let link = (self.names_original(object))
                .then_some("names a Service of the original namespace, which the copy may call");
            let all = [orphan, change, ports, link].into_iter().flatten();
            notes.extend(all.map(|note| format!("{} {note}", title(object))));
        }
        Ok(notes)
    }

    /// Returns a note if the copy behaves differently.
    fn rewrite(&self, object: &mut Value, uids: &HashMap<String, String>) -> Option<&'static str> {
        if let Some(Value::Array(owners)) = at_mut(object, "metadata.ownerReferences") {
            owners.retain(|owner| uids.contains_key(text(owner, "uid")));
        }
        // A Job also has its UID in its selector and its labels.
        replace_strings(object, uids);
        if let Some(namespace) = at_mut(object, "metadata.namespace") {
            *namespace = self.to.into();
        }
        let is_service = is(object, "Service");
        // Load balancers and DNS controllers take addresses and names from a Service's annotations.
        retain_fields(object, "metadata.annotations", &|key| {
            !is_service && !TRACKING.iter().any(|prefix| key.starts_with(prefix))
        });
        if map(object, "metadata.annotations").is_some_and(|all| all.is_empty()) {
            retain_fields(object, "metadata", &|field| field != "annotations");
        }
        match (group(object), text(object, "kind")) {
            ("", NAMESPACE) => {
                // Policies of other namespaces grant access by these labels.
                retain_fields(object, "metadata.labels", &|key| key.starts_with("pod-security."));
                object["metadata"]["name"] = self.to.into();
                object["metadata"]["labels"]["kubernetes.io/metadata.name"] = self.to.into();
            }
            // No volume has this name. Unless the claim gets one with files, the plan reports it as empty.
            ("", CLAIM) if !text(object, "spec.volumeName").is_empty() => {
                let name = format!("{PREFIX}{}", text(object, "metadata.uid"));
                object["spec"]["volumeName"] = name.into();
            }
            ("", "Service") => return make_internal(object),
            ("rbac.authorization.k8s.io", "RoleBinding") => {
                items_mut(object, "subjects").iter_mut().for_each(|it| self.move_subject(it));
            }
            ("networking.k8s.io", "NetworkPolicy") => self.move_peers(object),
            ("batch", "CronJob" | "Job") if !has_finished(object) => {
                object.as_object_mut()?.remove("status");
                object["spec"]["suspend"] = true.into();
                return Some("is suspended in the copy");
            }
            // The server reads from the status whether a workload was ready or had finished.
            ("", "Pod" | "ReplicationController" | VOLUME) | ("apps" | "batch", _) => {}
            // An operator's status may name the resources of the original.
            _ => drop(object.as_object_mut()?.remove("status")),
        }
        None
    }

    fn move_subject(&self, subject: &mut Value) {
        if subject["namespace"] == self.from {
            subject["namespace"] = self.to.into();
        }
        let mut parts: Vec<_> = text(subject, "name").split(':').collect();
        if let ["system", "serviceaccount" | "serviceaccounts", namespace, ..] = parts[..]
            && namespace == self.from
        {
            parts[2] = self.to;
            let name = parts.join(":");
            subject["name"] = name.into();
        }
    }

    fn move_peers(&self, policy: &mut Value) {
        let names = HashMap::from([(self.from.to_owned(), self.to.to_owned())]);
        for (rules, peers) in [("spec.ingress", "from"), ("spec.egress", "to")] {
            let peers = items_mut(policy, rules).iter_mut().flat_map(|rule| items_mut(rule, peers));
            for selector in peers.filter_map(|peer| peer.get_mut("namespaceSelector")) {
                replace_strings(selector, &names);
            }
        }
    }

    fn names_original(&self, object: &Value) -> bool {
        let domain = format!(".{}.svc", self.from);
        let encoded = map(object, "data").into_iter().flat_map(|data| data.values());
        let mut decoded = encoded.filter_map(|it| BASE64.decode(it.as_str()?.as_bytes()).ok());
        object.to_string().contains(&domain)
            || decoded.any(|bytes| String::from_utf8_lossy(&bytes).contains(&domain))
    }
}

fn title(object: &Value) -> String {
    format!("{} {}", text(object, "kind"), text(object, "metadata.name"))
}

/// True for an object that the copy's controllers make for themselves.
fn is_derived(object: &Value) -> bool {
    let managers = ["endpoints.kubernetes.io/managed-by", "endpointslice.kubernetes.io/managed-by"];
    let owners = items(object, "metadata.ownerReferences");
    let is_pods_claim = |owner: &Value| owner["kind"] == "Pod" && object["kind"] == "ResourceClaim";
    managers.iter().any(|key| entry(object, "metadata.labels", key).is_some())
        || is_ephemeral(object)
        || owners.iter().any(|it| is_pods_claim(it) || is(object, "Pod") && flag(it, "controller"))
}

fn has_finished(job: &Value) -> bool {
    items(job, "status.conditions")
        .iter()
        .any(|it| matches!(text(it, "type"), "Complete" | "Failed") && it["status"] == "True")
}

/// The reason why no copy of this object is safe beside the original.
fn omission(object: &Value) -> Option<&'static str> {
    let specs = || POD_SPECS.iter().filter_map(|at| object.pointer(at));
    match (group(object), text(object, "kind")) {
        ("networking.k8s.io", "Ingress") | ("gateway.networking.k8s.io", _) => {
            Some("it would take the original's requests")
        }
        ("", "Endpoints") | ("discovery.k8s.io", _) => Some("it leads to the original's backends"),
        ("", "Secret") if object["type"] == "kubernetes.io/service-account-token" => {
            Some("its token is that of the original's account")
        }
        ("helm.cattle.io", _) => Some("it would manage the original's release"),
        ("", "Secret" | "ConfigMap") if object["metadata"]["labels"]["owner"] == "helm" => {
            Some("Helm would change the original's objects through it")
        }
        _ if specs().any(|spec| flag(spec, "hostNetwork")) => {
            Some("it would take the original's ports on the host")
        }
        _ if specs().any(writes_shared_storage) => {
            Some("it would write to storage that the original mounts without a claim")
        }
        _ => None,
    }
}

fn writes_shared_storage(spec: &Value) -> bool {
    let containers = items(spec, "containers").iter().chain(items(spec, "initContainers"));
    let mut mounts = containers.flat_map(|container| items(container, "volumeMounts"));
    let is_shared = |volume: &Value| PRIVATE_SOURCES.iter().all(|it| volume.get(it).is_none());
    mounts.any(|mount| {
        !flag(mount, "readOnly")
            && items(spec, "volumes").iter().any(|it| it["name"] == mount["name"] && is_shared(it))
    })
}

/// True if the workload had any.
fn release_host_ports(workload: &mut Value) -> bool {
    let mut had_any = false;
    for at in POD_SPECS {
        let Some(spec) = workload.pointer_mut(at) else { continue };
        for list in ["containers", "initContainers"] {
            let ports = items_mut(spec, list).iter_mut().flat_map(|it| items_mut(it, "ports"));
            for port in ports.filter_map(Value::as_object_mut) {
                had_any |= port.remove("hostPort").is_some();
            }
        }
    }
    had_any
}

fn make_internal(service: &mut Value) -> Option<&'static str> {
    let has_node_ports = matches!(text(service, "spec.type"), "LoadBalancer" | "NodePort");
    let is_external = has_node_ports || !items(service, "spec.externalIPs").is_empty();
    let is_headless = text(service, "spec.clusterIP") == "None";
    retain_fields(service, "spec", &|field| {
        !EXTERNAL_FIELDS.contains(&field) && (is_headless || !field.starts_with("clusterIP"))
    });
    retain_fields(service, "metadata", &|field| field != "finalizers");
    for port in items_mut(service, "spec.ports").iter_mut().filter_map(Value::as_object_mut) {
        port.remove("nodePort");
    }
    if has_node_ports {
        service["spec"]["type"] = "ClusterIP".into();
    }
    service.as_object_mut()?.remove("status");
    is_external.then_some("has only a cluster IP in the copy")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn copied(version: &str, kind: &str, mut object: Value) -> anyhow::Result<Value> {
        object["apiVersion"] = version.into();
        object["kind"] = kind.into();
        object["metadata"] = json!({"name": "x", "namespace": "shop", "uid": "old"});
        let mut selection = Selection { objects: vec![object], ..Selection::default() };
        NamespaceCopy { from: "shop", to: "copy" }.apply(&mut selection)?;
        Ok(selection.objects.remove(0))
    }

    #[test]
    fn a_copy_keeps_nothing_of_the_original() -> anyhow::Result<()> {
        let service = json!({"type": "LoadBalancer", "clusterIP": "old-a", "externalIPs": ["old-b"],
            "ports": [{"nodePort": "old-c"}]});
        let subjects = json!([{"namespace": "shop"}, {"name": "system:serviceaccounts:shop"}]);
        for (version, kind, object) in [
            ("v1", "Service", json!({"spec": service, "status": "old-d"})),
            ("v1", CLAIM, json!({"spec": {"volumeName": "pvc-old"}})),
            ("v1", "Pod", json!({"spec": {"containers": [{"ports": [{"hostPort": "old-a"}]}]}})),
            ("batch/v1", "Job", json!({"spec": {"selector": {"matchLabels": {"uid": "old"}}}})),
            ("rbac.authorization.k8s.io/v1", "RoleBinding", json!({"subjects": subjects})),
        ] {
            let copy = copied(version, kind, object)?.to_string();
            assert!(["old", "shop", "LoadBalancer"].iter().all(|it| !copy.contains(it)), "{copy}");
        }
        Ok(())
    }

    #[test]
    fn the_claim_of_an_operators_database_is_copied_and_the_user_is_told() -> anyhow::Result<()> {
        let objects = vec![
            json!({"apiVersion": "v1", "kind": CLAIM,
                "metadata": {"name": "db-1", "uid": "a", "ownerReferences": [{"uid": "b"}]}}),
            json!({"apiVersion": "x.io/v1", "kind": "Db", "metadata": {"name": "db", "uid": "b"}}),
            json!({"apiVersion": "v1", "kind": NAMESPACE, "metadata": {"uid": "c"}}),
        ];
        let definition = json!({"spec": {"group": "x.io", "names": {"kind": "Db"}}});
        let mut selection = Selection {
            objects,
            containers: [(String::new(), definition)].into(),
            ..Selection::default()
        };
        let notes = NamespaceCopy { from: "shop", to: "copy" }.apply(&mut selection)?;
        assert!(is(&selection.objects[0], CLAIM));
        assert_eq!(owners(&selection.objects[0]).count(), 0);
        assert!(notes[0].starts_with("Db db is left out"), "{notes:?}");
        assert_eq!(notes[1], "PersistentVolumeClaim db-1 is copied without its owner");
        Ok(())
    }

    #[test]
    fn an_object_that_would_share_with_the_original_is_refused() {
        let pod = |is_read_only: bool| {
            json!({"spec": {"volumes": [{"name": "v", "hostPath": {}}],
                "containers": [{"volumeMounts": [{"name": "v", "readOnly": is_read_only}]}]}})
        };
        for (version, kind, object, is_copied) in [
            ("networking.k8s.io/v1", "Ingress", json!({}), false),
            ("gateway.networking.k8s.io/v1", "HTTPRoute", json!({}), false),
            ("v1", "Secret", json!({"type": "kubernetes.io/service-account-token"}), false),
            ("v1", "Pod", json!({"spec": {"hostNetwork": true}}), false),
            ("v1", "Pod", pod(false), false),
            ("v1", "Pod", pod(true), true),
        ] {
            assert_eq!(copied(version, kind, object).is_ok(), is_copied, "{kind}");
        }
    }
}
