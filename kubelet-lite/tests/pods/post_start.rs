//! postStart hooks: a container counts as started only after its hook has succeeded.

use std::sync::Arc;

use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

use crate::cluster::{Cluster, condition, container};
use crate::recorder::Recorder;

/// The target of a hook or a probe, which lasts until the test answers its request.
struct Server(TcpListener);

impl Server {
    async fn new() -> Self {
        Self(TcpListener::bind("127.0.0.1:0").await.expect("a port"))
    }

    fn handler(&self) -> Value {
        let port = self.0.local_addr().expect("an address").port();
        json!({"httpGet": {"host": "127.0.0.1", "port": port}})
    }

    fn container(&self) -> Value {
        json!({"name": "hooked", "image": "i:1", "lifecycle": {"postStart": self.handler()}})
    }

    async fn request(&self) -> TcpStream {
        let (stream, _) = self.0.accept().await.expect("a request");
        stream.readable().await.expect("its first bytes");
        stream
    }

    fn has_no_request(self) -> bool {
        self.0.into_std().expect("a listener that does not block").accept().is_err()
    }
}

async fn answer(request: &mut TcpStream) {
    request.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await.expect("answered");
}

async fn cluster() -> Cluster {
    Cluster::with(Arc::new(Recorder::new())).await
}

/// Waits for the status that shows this run of the container at `pointer`, and checks that it waits for its hook.
async fn until_in_hook(cluster: &Cluster, pointer: &str, restart_count: u32) -> Value {
    let shows_run = |pod: &Value| {
        pod.pointer(pointer).is_some_and(|status| {
            status["containerID"].is_string() && status["restartCount"] == restart_count
        })
    };
    let pod = cluster.until_pod("p", "in its hook", shows_run).await;
    let status = pod.pointer(pointer).expect("waited for");
    assert_eq!(status["state"]["waiting"]["message"], "its postStart hook has not ended");
    assert_eq!([&status["started"], &status["ready"]], [false, false]);
    assert_eq!(condition(&pod, "Ready")["status"], "False");
    pod
}

async fn until_ready(cluster: &Cluster) -> Value {
    cluster.until_pod("p", "ready", |pod| condition(pod, "Ready")["status"] == "True").await
}

const MAIN: &str = "/status/containerStatuses/0";
const SIDECAR: &str = "/status/initContainerStatuses/0";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_container_waits_for_its_hook_at_each_start() {
    let cluster = cluster().await;
    let kubelet = cluster.kubelet().await;
    let hook = Server::new().await;
    cluster.pod("p", json!({}), json!({"containers": [hook.container()]})).await;
    let mut request = hook.request().await;
    assert_eq!(until_in_hook(&cluster, MAIN, 0).await["status"]["phase"], "Pending");
    answer(&mut request).await;
    assert_eq!(container(&until_ready(&cluster).await)["started"], true);

    let running = cluster.runtime.list_containers(None).await.expect("a list");
    cluster.runtime.stop_container(&running[0].id, 0).await.expect("stopped");
    kubelet.node.pods.find("default", "p").expect("known").wake(); // This runtime sends no events.
    let mut request = hook.request().await;
    assert_eq!(until_in_hook(&cluster, MAIN, 1).await["status"]["phase"], "Running");
    answer(&mut request).await;
    until_ready(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_container_is_not_probed_during_its_hook_and_can_be_deleted() {
    let cluster = cluster().await;
    let _kubelet = cluster.kubelet().await;
    let hook = Server::new().await;
    let probe = Server::new().await;
    let mut probed = hook.container();
    probed["livenessProbe"] = probe.handler();
    probed["readinessProbe"] = probe.handler();
    cluster.pod("p", json!({}), json!({"containers": [probed]})).await;
    let _request = hook.request().await;
    until_in_hook(&cluster, MAIN, 0).await;
    cluster.remove_pod("p").await;
    cluster.until_runtime_is_empty().await;
    assert!(probe.has_no_request());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sidecars_hook_holds_up_the_initialisation() {
    let cluster = cluster().await;
    let _kubelet = cluster.kubelet().await;
    let hook = Server::new().await;
    let mut sidecar = hook.container();
    sidecar["restartPolicy"] = json!("Always");
    cluster.pod("p", json!({}), json!({"initContainers": [sidecar]})).await;
    let mut request = hook.request().await;
    let pod = until_in_hook(&cluster, SIDECAR, 0).await;
    assert_eq!(condition(&pod, "Initialized")["status"], "False");
    assert_eq!(cluster.runtime.list_containers(None).await.expect("a list").len(), 1);
    answer(&mut request).await;
    until_ready(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_container_whose_hook_fails_is_stopped() {
    let cluster = cluster().await;
    let _kubelet = cluster.kubelet().await;
    let hook = Server::new().await;
    let spec = json!({"restartPolicy": "Never", "containers": [hook.container()]});
    cluster.pod("p", json!({}), spec).await;
    let request = hook.request().await;
    until_in_hook(&cluster, MAIN, 0).await;
    drop(request);
    drop(hook);
    cluster.until_event("p", "FailedPostStartHook").await;
    let has_ended = |pod: &Value| container(pod)["state"]["terminated"].is_object();
    cluster.until_pod("p", "ended", has_ended).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_next_kubelet_repeats_only_a_hook_that_has_not_ended() {
    let cluster = cluster().await;
    let kubelet = cluster.kubelet().await;
    let hook = Server::new().await;
    cluster.pod("p", json!({}), json!({"containers": [hook.container()]})).await;
    let _interrupted = hook.request().await;
    kubelet.stop().await;

    let kubelet = cluster.kubelet().await;
    let mut repeated = hook.request().await;
    until_in_hook(&cluster, MAIN, 0).await;
    answer(&mut repeated).await;
    until_ready(&cluster).await;
    kubelet.stop().await;

    // The start of an added container proves that the worker has adopted the pod.
    let _kubelet = cluster.kubelet().await;
    let path = crate::cluster::pod_path("p") + "/ephemeralcontainers";
    let added = json!({"spec": {"ephemeralContainers": [{"name": "debug", "image": "i:1"}]}});
    let kind = kubelet_lite::rest::PatchKind::Strategic;
    let request = kubelet_lite::rest::patch_request(&path, kind, &added).expect("a request");
    cluster.admin.request_text(request).await.expect("added");
    let is_adopted = |pod: &Value| {
        pod["status"]["ephemeralContainerStatuses"][0]["state"]["running"].is_object()
    };
    assert_eq!(container(&cluster.until_pod("p", "adopted", is_adopted).await)["ready"], true);
    assert!(hook.has_no_request());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_simulated_container_waits_for_a_hook_that_sleeps() {
    let cluster = Cluster::hollow().await;
    let _kubelet = cluster.kubelet().await;
    let hooked = |hook: Value| {
        json!({"terminationGracePeriodSeconds": 3600,
            "containers": [{"name": "c", "image": "i:1", "lifecycle": {"postStart": hook}}]})
    };
    cluster.pod("p", json!({}), hooked(json!({"sleep": {"seconds": 3000}}))).await;
    until_in_hook(&cluster, MAIN, 0).await;
    cluster.remove_pod("p").await;
    cluster.pod("p", json!({}), hooked(json!({"exec": {"command": ["any"]}}))).await;
    until_ready(&cluster).await;
}
