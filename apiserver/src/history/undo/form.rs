//! The form in which an object returns, and its place in the order. Pure.

use objects::fields::{at_mut, flag, items, text};
use serde_json::Value;

use crate::history::api::Object;

pub(super) const DEFINITIONS: (&str, &str) = ("apiextensions.k8s.io", "customresourcedefinitions");

/// The ConfigMap with the cluster's CA, which every namespace gets.
pub(super) const AUTHORITY: &str = "kube-root-ca.crt";

pub(super) const OWN_KEY: &str =
    "the cluster has made this key, so it goes back only if you name it";

/// The order of writes. An object is there before the controllers that would otherwise make it anew, and before the
/// pods that use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Containers,
    /// A volume without its claim would be released.
    Claims,
    /// The Secret of a token would be deleted again without its account.
    Accounts,
    /// All that pods and their admission read, such as the defaults of a LimitRange.
    Inputs,
    Bindings,
    Revisions,
    Workloads,
    Custom,
    /// They would judge, count or change the objects that come back with them.
    Guards,
}

pub(super) fn is_container(object: &Object) -> bool {
    object.is("", "namespaces") || object.is(DEFINITIONS.0, DEFINITIONS.1)
}

pub(super) fn stage(object: &Object, is_custom: bool) -> Stage {
    match (&*object.group, &*object.resource) {
        _ if is_container(object) => Stage::Containers,
        _ if is_custom => Stage::Custom,
        ("", "persistentvolumeclaims") => Stage::Claims,
        ("", "serviceaccounts") => Stage::Accounts,
        ("rbac.authorization.k8s.io", "rolebindings" | "clusterrolebindings") => Stage::Bindings,
        ("apps", "replicasets" | "controllerrevisions") | ("batch", "jobs") => Stage::Revisions,
        ("apps" | "batch" | "autoscaling", _) | ("", "pods" | "replicationcontrollers") => {
            Stage::Workloads
        }
        ("", "resourcequotas") | ("admissionregistration.k8s.io" | "apiregistration.k8s.io", _) => {
            Stage::Guards
        }
        _ => Stage::Inputs,
    }
}

pub(super) fn has_controller(object: &Value) -> bool {
    items(object, "metadata.ownerReferences").iter().any(|owner| flag(owner, "controller"))
}

/// True for an object that a controller has made only because the former one was missing, and for a claim that
/// has no data yet.
pub(super) fn is_stand_in(object: &Object, present: &Value) -> bool {
    object.is("", "serviceaccounts") && object.name == "default"
        || object.is("", "persistentvolumeclaims") && text(present, "spec.volumeName").is_empty()
        || (object.is("apps", "replicasets") || object.is("apps", "controllerrevisions"))
            && has_controller(present)
}

/// True for a Secret that one of the cluster's components has created. The manager of the immutable field `type` tells
/// that for longer than the record of the creation does. The server's manifests, which are a user's, are applied instead.
pub(super) fn is_own_key(object: &Object, state: &Value) -> bool {
    let is_own_creation = |entry: &Value| {
        matches!(text(entry, "manager"), "coracle" | "kube-apiserver" | "kube-controller-manager")
            && entry["operation"] == "Update"
            && entry["fieldsV1"].get("f:type").is_some()
    };
    object.is("", "secrets")
        && object.namespace == "kube-system"
        && items(state, "metadata.managedFields").iter().any(is_own_creation)
}

/// True if there is a bound in Unix time, and an object's time lies before it.
pub(super) fn is_before(time: &str, bound: Option<i64>) -> bool {
    bound.is_some_and(|bound| {
        time.parse::<jiff::Timestamp>().unwrap_or_default().as_second() < bound
    })
}

pub(super) fn remove(object: &mut Value, parent: &str, names: &[&str]) {
    if let Some(Value::Object(parent)) = at_mut(object, parent) {
        parent.retain(|name, _| !names.contains(&name.as_str()));
    }
}

/// True if a client, and not the cluster, has chosen this field of the specification.
pub(super) fn is_pinned(object: &Value, field: &str) -> bool {
    let key = format!("f:{field}");
    let mut managers = items(object, "metadata.managedFields").iter();
    managers.any(|manager| manager["fieldsV1"]["f:spec"].get(&key).is_some())
}

/// Makes a former object fit to be created, and returns what a user should know about that.
pub(super) fn revive(object: &Object, is_custom: bool, former: &mut Value) -> Vec<String> {
    remove(
        former,
        "metadata",
        &["resourceVersion", "deletionTimestamp", "deletionGracePeriodSeconds"],
    );
    let has_ended = matches!(text(former, "status.phase"), "Succeeded" | "Failed");
    let mut notes = Vec::new();
    // Without its status a Job would run again, and an operator may keep there what it knows nowhere else.
    let mut keeps_status = is_custom || object.group == "batch";
    match (&*object.group, &*object.resource) {
        ("", "pods") => {
            remove(former, "spec", &["ephemeralContainers"]);
            keeps_status = has_ended;
            if !has_ended && !is_pinned(former, "nodeName") {
                remove(former, "spec", &["nodeName"]);
            }
        }
        // With this mark it would count as lost until its volume is back.
        ("", "persistentvolumeclaims") => {
            remove(former, "metadata.annotations", &["pv.kubernetes.io/bind-completed"]);
        }
        ("", "services") => keeps_status = !items(former, "status.loadBalancer.ingress").is_empty(),
        ("", "serviceaccounts") => {
            notes.push("any token that was issued for it is valid again".to_owned())
        }
        ("", "secrets") if text(former, "type").ends_with("token") => {
            notes.push("its token is valid again".to_owned());
        }
        _ => {}
    }
    if let Some(former) = former.as_object_mut().filter(|_| !keeps_status) {
        former.remove("status");
    }
    notes.extend(scratch_note(object, former).filter(|_| !has_ended));
    let finalizers = items(former, "metadata.finalizers").iter().filter_map(Value::as_str);
    let foreign = finalizers.filter(|name| !is_built_in(name));
    notes.extend(foreign.map(|name| {
        format!("what its finalizer {name} has removed outside the cluster stays removed")
    }));
    notes
}

/// The note on the files that have gone with the pods of a workload.
fn scratch_note(object: &Object, former: &Value) -> Option<String> {
    let volumes = match (&*object.group, &*object.resource) {
        ("", "pods") => items(former, "spec.volumes"),
        // The note of its Deployment says it.
        ("apps", "replicasets") => return None,
        _ => items(former, "spec.template.spec.volumes"),
    };
    let scratch = volumes.iter().filter(|volume| volume.get("emptyDir").is_some());
    let names: Vec<&str> = scratch.map(|volume| text(volume, "name")).collect();
    (!names.is_empty())
        .then(|| format!("the files of its emptyDir {} do not return", names.join(", ")))
}

pub(super) fn is_built_in(finalizer: &str) -> bool {
    ["kubernetes.io/", "coracle.io/", "batch.kubernetes.io/"]
        .iter()
        .any(|it| finalizer.starts_with(it))
        || finalizer.ends_with(".k8s.io")
}

/// Lets a claim ask for a new volume.
pub(super) fn unbind(claim: &mut Value) {
    remove(claim, "spec", &["volumeName"]);
    // A provisioner that is named acts at once, without waiting for the pod's node.
    let marks = [
        "pv.kubernetes.io/bound-by-controller",
        "volume.kubernetes.io/selected-node",
        "volume.kubernetes.io/storage-provisioner",
        "volume.beta.kubernetes.io/storage-provisioner",
    ];
    remove(claim, "metadata.annotations", &marks);
}

/// The cluster IPs and the node ports of a Service.
pub(super) fn addresses(service: &Value) -> impl Iterator<Item = &Value> {
    let ips = items(service, "spec.clusterIPs").iter().filter(|address| *address != "None");
    let ports = items(service, "spec.ports").iter().filter_map(|port| port.get("nodePort"));
    ips.chain(ports).chain(service["spec"].get("healthCheckNodePort"))
}

/// Lets a Service ask for another address or port in place of this one.
pub(super) fn give_up(service: &mut Value, taken: &Value) {
    if taken.is_string() {
        return remove(service, "spec", &["clusterIP", "clusterIPs"]);
    }
    if service["spec"]["healthCheckNodePort"] == *taken {
        remove(service, "spec", &["healthCheckNodePort"]);
    }
    let ports = objects::fields::items_mut(service, "spec.ports").iter_mut();
    for port in ports.filter_map(Value::as_object_mut) {
        port.retain(|name, value| name != "nodePort" || value != taken);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn revived(group: &str, resource: &str, mut former: Value) -> (Value, Vec<String>) {
        let object = Object { group: group.into(), resource: resource.into(), ..Object::default() };
        let notes = revive(&object, group == "example.com", &mut former);
        (former, notes)
    }

    #[test]
    fn the_status_returns_where_work_would_be_done_again_without_it() {
        for (group, resource, phase, is_kept) in [
            ("batch", "jobs", "", true),
            ("example.com", "widgets", "", true),
            ("", "pods", "Succeeded", true),
            ("", "pods", "Running", false),
            ("apps", "deployments", "", false),
        ] {
            let former = json!({"spec": {"nodeName": "a"}, "status": {"phase": phase}});
            let (object, _) = revived(group, resource, former);
            assert_eq!(object.get("status").is_some(), is_kept, "{resource} {phase}");
            assert_eq!(object["spec"].get("nodeName").is_none(), phase == "Running");
        }
    }

    #[test]
    fn the_defaults_of_pods_return_before_all_that_makes_pods() {
        let limits = Object { resource: "limitranges".into(), ..Object::default() };
        assert!(stage(&limits, false) < Stage::Revisions);
    }

    #[test]
    fn the_files_of_an_empty_dir_get_one_note() {
        let pod = json!({"spec": {"volumes": [{"name": "cache", "emptyDir": {}}, {"name": "keys", "secret": {}}]}});
        let workload = json!({"spec": {"template": pod}});
        let note = ["the files of its emptyDir cache do not return"];
        assert_eq!(revived("", "pods", pod).1, note);
        assert_eq!(revived("apps", "deployments", workload.clone()).1, note);
        assert!(revived("apps", "replicasets", workload).1.is_empty());
    }

    #[test]
    fn only_foreign_finalizers_get_a_note() {
        let finalizers = ["kubernetes.io/pvc-protection", "example.com/bucket"];
        let (_, notes) = revived("", "configmaps", json!({"metadata": {"finalizers": finalizers}}));
        assert_eq!(
            notes,
            ["what its finalizer example.com/bucket has removed outside the cluster stays removed"]
        );
    }

    #[test]
    fn a_service_gives_up_only_what_is_taken() {
        let ports = json!([{"nodePort": 1}, {"nodePort": 2}]);
        let mut service = json!({"spec": {"clusterIP": "a", "clusterIPs": ["a"], "ports": ports}});
        give_up(&mut service, &json!(1));
        assert_eq!(Vec::from_iter(addresses(&service)), [&json!("a"), &json!(2)]);
        give_up(&mut service, &json!("a"));
        assert_eq!(service, json!({"spec": {"ports": [{}, {"nodePort": 2}]}}));
    }
}
