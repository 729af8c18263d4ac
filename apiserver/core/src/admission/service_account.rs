//! ServiceAccount: every pod runs as a service account of its namespace.
//! Its token is mounted into every container, unless the pod or the account opts out.

use objects::fields::{at, entry, items, items_mut, text};
use rand::seq::IndexedRandom;
use resources::Status;
use serde_json::{Value, json};

use super::node_restriction::MIRROR_ANNOTATION;
use super::{Lister, Request};

const DEFAULT_ACCOUNT: &str = "default";
const VOLUME_PREFIX: &str = "kube-api-access-";
const MAX_VOLUME_NAME: usize = 63;
const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// An hour, and the odd seconds by which upstream knows the tokens of this volume.
const TOKEN_SECONDS: i64 = 3607;

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let Some(pod) = request.created("", "pods") else { return Ok(()) };
    if entry(pod, "metadata.annotations", MIRROR_ANNOTATION).is_some() {
        // Mirror pods of static pods have no service account.
        if !text(pod, "spec.serviceAccountName").is_empty() {
            return Err(request.forbid("a mirror pod may not reference service accounts"));
        }
        // Its node could read whatever it refers to.
        if let Some(field) = reference_in(&pod["spec"]) {
            return Err(
                request.forbid(&format!("a mirror pod may not reference objects, as {field} does"))
            );
        }
        return Ok(());
    }
    let name = match text(pod, "spec.serviceAccountName") {
        "" => DEFAULT_ACCOUNT.to_owned(),
        name => name.to_owned(),
    };
    let namespace = request.namespace;
    let Some(account) = lister.get_shared("serviceaccounts", namespace, &name) else {
        return Err(request.forbid(&format!(
            "error looking up service account {namespace}/{name}: serviceaccount \"{name}\" not \
             found"
        )));
    };
    let Some(spec) = request.spec_mut() else { return Ok(()) };
    spec.insert("serviceAccountName".into(), name.clone().into());
    spec.insert("serviceAccount".into(), name.into());
    let secrets = items(&account, "imagePullSecrets");
    let has_own = spec
        .get("imagePullSecrets")
        .and_then(|own| own.as_array())
        .is_some_and(|own| !own.is_empty());
    if !secrets.is_empty() && !has_own {
        spec.insert("imagePullSecrets".into(), secrets.to_vec().into());
    }
    let field = "automountServiceAccountToken";
    let wish =
        spec.get(field).and_then(Value::as_bool).or(at(&account, field).and_then(Value::as_bool));
    if let Some(pod) = request.object.as_deref_mut().filter(|_| wish != Some(false)) {
        mount_token(&mut pod["spec"]);
    }
    Ok(())
}

/// The first field of a pod's spec that names another object.
fn reference_in(value: &Value) -> Option<&'static str> {
    const FIELDS: &str = "azureFile clusterTrustBundle configMap configMapKeyRef configMapRef csi ephemeral \
        imagePullSecrets persistentVolumeClaim podCertificate resourceClaims secret secretKeyRef \
        secretRef serviceAccountToken";
    match value {
        Value::Array(list) => list.iter().find_map(reference_in),
        Value::Object(fields) => FIELDS
            .split(' ')
            .find(|name| value[name].is_object() || !items(value, name).is_empty())
            .or_else(|| fields.values().find_map(reference_in)),
        _ => None,
    }
}

/// Idempotent. A container's own mount at the token's path wins.
fn mount_token(spec: &mut Value) {
    let mut names = items(spec, "volumes").iter().map(|volume| text(volume, "name"));
    // Every container repeats the name, and validation refuses a longer one only afterwards.
    let existing = names
        .find(|name| name.starts_with(VOLUME_PREFIX) && name.len() <= MAX_VOLUME_NAME)
        .map(str::to_owned);
    let name = existing.clone().unwrap_or_else(volume_name);
    let mut is_mounted = false;
    for list in ["initContainers", "containers"] {
        for container in items_mut(spec, list) {
            let mounts = items(container, "volumeMounts");
            if !mounts.iter().any(|mount| text(mount, "mountPath") == MOUNT_PATH) {
                let mount = json!({"name": name, "readOnly": true, "mountPath": MOUNT_PATH});
                push(container, "volumeMounts", mount);
                is_mounted = true;
            }
        }
    }
    if is_mounted && existing.is_none() {
        push(spec, "volumes", token_volume(&name));
    }
}

fn volume_name() -> String {
    let letters = (0..5).filter_map(|_| b"bcdfghjklmnpqrstvwxz2456789".choose(&mut rand::rng()));
    VOLUME_PREFIX.chars().chain(letters.map(|letter| char::from(*letter))).collect()
}

fn token_volume(name: &str) -> Value {
    let namespace = json!({"apiVersion": "v1", "fieldPath": "metadata.namespace"});
    json!({"name": name, "projected": {"defaultMode": 0o644, "sources": [
        {"serviceAccountToken": {"expirationSeconds": TOKEN_SECONDS, "path": "token"}},
        {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [{"path": "namespace", "fieldRef": namespace}]}},
    ]}})
}

fn push(object: &mut Value, list: &str, item: Value) {
    match object.as_object_mut().map(|fields| fields.entry(list).or_insert(Value::Null)) {
        Some(Value::Array(items)) => items.push(item),
        Some(absent) => *absent = json!([item]),
        None => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::{Case, World};

    #[test]
    fn accounts() {
        let world = World::default().namespace("default", "Active").with(
            "serviceaccounts",
            "default",
            "default",
            json!({"imagePullSecrets": [{"name": "s"}]}),
        );
        let admitted = Case::pod(json!({})).run(&world).expect("admitted");
        assert_eq!(admitted["spec"]["serviceAccountName"], "default");
        assert_eq!(admitted["spec"]["serviceAccount"], "default");
        assert_eq!(admitted["spec"]["imagePullSecrets"], json!([{"name": "s"}]));
        let own =
            Case::pod(json!({"imagePullSecrets": [{"name": "o"}]})).run(&world).expect("admitted");
        assert_eq!(own["spec"]["imagePullSecrets"], json!([{"name": "o"}]));
        assert_eq!(
            Case::pod(json!({"serviceAccountName": "x"})).outcome(&world),
            "403 pods \"p\" is forbidden: error looking up service account default/x: \
             serviceaccount \"x\" not found"
        );
    }

    #[test]
    fn the_token_is_mounted_unless_pod_or_account_opts_out() {
        for (of_account, of_pod, is_mounted) in [
            (None, None, true),
            (Some(false), None, false),
            (Some(false), Some(true), true),
            (Some(true), Some(false), false),
        ] {
            let account = json!({"automountServiceAccountToken": of_account});
            let world = World::default().namespace("default", "Active");
            let world = world.with("serviceaccounts", "default", "default", account);
            let spec = json!({"automountServiceAccountToken": of_pod, "containers": [{}]});
            let spec = Case::pod(spec).run(&world).expect("admitted")["spec"].take();
            let name = &spec["volumes"][0]["name"];
            assert_eq!(name.is_string(), is_mounted, "{of_account:?} {of_pod:?}");
            assert_eq!(&spec["containers"][0]["volumeMounts"][0]["name"], name);
            assert_eq!(Case::pod(spec.clone()).run(&world).expect("admitted")["spec"], spec);
        }
    }

    #[test]
    fn mirror_pods_have_none() {
        let world = World::default().namespace("default", "Active");
        let mut mirror = json!({"metadata": {"name": "p",
            "annotations": {"kubernetes.io/config.mirror": "x"}}, "spec": {}});
        let admitted = Case::new("", "pods").object(mirror.clone()).run(&world).expect("admitted");
        assert_eq!(admitted["spec"].get("serviceAccountName"), None);
        mirror["spec"] = json!({"containers": [{"envFrom": [{"secretRef": {"name": "s"}}]}]});
        assert!(
            Case::new("", "pods").object(mirror).outcome(&world).ends_with("as secretRef does")
        );
    }
}
