//! Credentials of private images.

use std::sync::Arc;

use kubelet_lite::pod::credentials::{ProviderConfig, Providers};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::recorder::Recorder;

async fn secret(cluster: &Cluster, name: &str, password: &str) {
    let entry = json!({"username": "u", "password": password});
    let config = json!({"auths": {"https://index.docker.io/v1/": entry}}).to_string();
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
        "type": "kubernetes.io/dockerconfigjson", "stringData": {".dockerconfigjson": config}});
    cluster.create("/api/v1/namespaces/default/secrets", &secret).await;
}

fn spec(secrets: &[&str]) -> Value {
    let secrets: Vec<Value> = secrets.iter().map(|name| json!({"name": name})).collect();
    let container = json!({"name": "c", "image": "private:1", "imagePullPolicy": "IfNotPresent"});
    json!({"imagePullSecrets": secrets, "containers": [container]})
}

fn is_denied(pod: &Value) -> bool {
    let waiting = &pod["status"]["containerStatuses"][0]["state"]["waiting"];
    waiting["message"].as_str().is_some_and(|message| message.contains("access denied"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_private_image_runs_for_pods_with_its_secret_alone() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let kubelet = cluster.kubelet().await;
    secret(&cluster, "wrong", "wrong").await;
    secret(&cluster, "right", "right").await;

    cluster.pod("first", json!({}), spec(&["wrong", "gone", "right"])).await;
    cluster.until_phase("first", "Running").await;
    let missing = cluster.until_event("first", "FailedToRetrieveImagePullSecret").await;
    assert!(missing.contains("(gone)"), "{missing}");

    // The image is on the node now, and stays private after a restart of the kubelet.
    kubelet.stop().await;
    let kubelet = cluster.kubelet().await;
    for (name, secrets) in [("without", &[][..]), ("denied", &["wrong"][..])] {
        cluster.pod(name, json!({}), spec(secrets)).await;
        cluster.until_pod(name, "denied", is_denied).await;
    }
    cluster.pod("second", json!({}), spec(&["right"])).await;
    cluster.until_phase("second", "Running").await;
    let message = cluster.until_event("second", "Pulled").await;
    assert!(message.contains("already present on machine"), "{message}");
    kubelet.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_image_that_the_nodes_login_pulled_is_for_all_pods() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let kubelet = cluster.kubelet().await;
    let file = cluster.files().join("config.json");
    let config = json!({"auths": {"docker.io": {"username": "u", "password": "right"}}});
    std::fs::write(&file, config.to_string()).expect("written");
    secret(&cluster, "wrong", "wrong").await;
    cluster.pod("first", json!({}), spec(&["wrong"])).await;
    cluster.until_phase("first", "Running").await;

    std::fs::remove_file(file).expect("removed");
    cluster.pod("second", json!({}), spec(&[])).await;
    let message = cluster.until_event("second", "Pulled").await;
    assert!(message.contains("already present on machine"), "{message}");
    kubelet.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_image_that_a_service_accounts_token_pulled_is_for_its_pods_alone() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let version = "credentialprovider.kubelet.k8s.io/v1";
    let answer = json!({"apiVersion": version, "kind": "CredentialProviderResponse",
        "cacheKeyType": "Global", "auth": {"docker.io": {"username": "u", "password": "right"}}});
    let script = format!("grep '\"role\":\"reader\"' | grep -q 'Token\":\"ey' && echo '{answer}'");
    let token = json!({"serviceAccountTokenAudience": "registry", "requireServiceAccount": true,
        "cacheType": "ServiceAccount", "optionalServiceAccountAnnotationKeys": ["role"]});
    let config = json!({"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig",
        "providers": [{"name": "sh", "args": ["-c", script], "matchImages": ["docker.io"],
            "defaultCacheDuration": "1h", "apiVersion": version, "tokenAttributes": token}]});
    let file = cluster.files().join("providers.json");
    std::fs::write(&file, config.to_string()).expect("written");
    let providers = Providers::new(&ProviderConfig::read(&file).expect("valid"), "/bin".as_ref());
    let kubelet = cluster.kubelet_with(|node| node.policy.credentials.providers = providers).await;
    let (rbac, named) = ("rbac.authorization.k8s.io", json!({"name": "audience"}));
    let rule = json!({"apiGroups": [""], "resources": ["registry"],
        "verbs": ["request-serviceaccounts-token-audience"]});
    let role = json!({"apiVersion": format!("{rbac}/v1"), "kind": "ClusterRole",
        "metadata": named, "rules": [rule]});
    cluster.create(&format!("/apis/{rbac}/v1/clusterroles"), &role).await;
    let binding = json!({"apiVersion": format!("{rbac}/v1"), "kind": "ClusterRoleBinding",
        "metadata": named, "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "audience"},
        "subjects": [{"apiGroup": rbac, "kind": "Group", "name": "system:nodes"}]});
    cluster.create(&format!("/apis/{rbac}/v1/clusterrolebindings"), &binding).await;
    for name in ["reader", "other"] {
        let account = json!({"apiVersion": "v1", "kind": "ServiceAccount",
            "metadata": {"name": name, "annotations": {"role": name}}});
        cluster.create("/api/v1/namespaces/default/serviceaccounts", &account).await;
    }
    let running_as = |account: &str| {
        let mut spec = spec(&[]);
        (spec["serviceAccountName"], spec["automountServiceAccountToken"]) =
            (account.into(), false.into());
        spec
    };
    cluster.pod("first", json!({}), running_as("reader")).await;
    cluster.until_phase("first", "Running").await;
    cluster.pod("denied", json!({}), running_as("other")).await;
    cluster.until_pod("denied", "denied", is_denied).await;
    cluster.pod("second", json!({}), running_as("reader")).await;
    let message = cluster.until_event("second", "Pulled").await;
    assert!(message.contains("already present on machine"), "{message}");
    kubelet.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_has_its_address_while_its_image_is_pulled() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let _kubelet = cluster.kubelet().await;
    let spec = json!({"containers": [{"name": "c", "image": "missing-for-ever:1"}]});
    cluster.pod("p", json!({}), spec).await;
    cluster.until_pod("p", "with an address", |pod| pod["status"]["podIP"].is_string()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_stays_ready_when_it_gets_an_image_that_the_node_has() {
    use kubelet_lite::rest::{PatchKind, patch_request};

    use crate::cluster::{condition, container, pod_path};

    let recorder = Arc::new(Recorder::new());
    let cluster = Cluster::with(recorder.clone()).await;
    let _kubelet = cluster.kubelet().await;
    let is_ready = |pod: &serde_json::Value| condition(pod, "Ready")["status"] == "True";
    let spec = |image: &str| json!({"containers": [{"name": "c", "image": image}]});
    cluster.pod("other", json!({}), spec("i:2")).await;
    cluster.until_pod("other", "ready", is_ready).await;
    cluster.pod("p", json!({}), spec("i:1")).await;
    let ready = cluster.until_pod("p", "ready", is_ready).await;
    let patch = patch_request(&pod_path("p"), PatchKind::Strategic, &json!({"spec": spec("i:2")}));
    cluster.admin.request_text(patch.expect("a request")).await.expect("patched");
    cluster.until_pod("p", "replaced", |pod| container(pod)["restartCount"] == 1).await;
    let version = ready["metadata"]["resourceVersion"].as_str().expect("a version");
    let watch = format!(
        "/api/v1/namespaces/default/pods?watch=1&timeoutSeconds=1&resourceVersion={version}"
    );
    let events = cluster.text(&watch).await.expect("the changes");
    assert!(!events.contains("ContainersNotReady"), "{events}");

    secret(&cluster, "right", "right").await;
    for (name, image) in [("earlier", "private:2"), ("pulls", "private:1")] {
        let container = json!({"name": "c", "image": image, "imagePullPolicy": "Always"});
        let spec = json!({"imagePullSecrets": [{"name": "right"}], "containers": [container]});
        cluster.pod(name, json!({}), spec).await;
        cluster.until_pod(name, "ready", is_ready).await;
    }
    let slow_registry = recorder.registry.lock().await;
    let patch = json!({"spec": spec("private:2")});
    let patch = patch_request(&pod_path("pulls"), PatchKind::Strategic, &patch);
    cluster.admin.request_text(patch.expect("a request")).await.expect("patched");
    cluster.until_pod("pulls", "unready during the pull", |pod| !is_ready(pod)).await;
    drop(slow_registry);
    cluster.until_pod("pulls", "replaced", |pod| container(pod)["restartCount"] == 1).await;
}
