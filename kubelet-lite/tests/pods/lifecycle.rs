//! Pod lifecycle with hollow containers.

use axum::response::Response;
use kubelet_lite::runtime::SandboxState;
use serde_json::{Value, json};

use crate::cluster::{Cluster, condition, pod_path};
use crate::recorder::Recorder;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_runs_and_is_deleted_in_full() {
    let cluster = Cluster::hollow().await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("web", json!({}), json!({})).await;
    let pod = cluster.until_phase("web", "Running").await;
    let status = &pod["status"];
    assert_eq!(status["podIP"], "10.77.0.2");
    assert_eq!(status["podIPs"], json!([{"ip": "10.77.0.2"}]));
    assert_eq!(status["hostIP"], "127.0.0.1");
    assert_eq!(status["qosClass"], "BestEffort");
    let container = &status["containerStatuses"][0];
    assert_eq!((&container["ready"], &container["started"]), (&json!(true), &json!(true)));
    assert_eq!(container["restartCount"], 0);
    assert!(container["containerID"].as_str().is_some_and(|id| id.starts_with("hollow://")));
    for kind in ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady"] {
        assert_eq!(condition(&pod, kind)["status"], "True", "{kind}");
    }
    let started = cluster.until_event("web", "Started").await;
    assert!(started.starts_with("Container simulated"), "{started}");

    cluster.remove_pod("web").await;
    cluster.until_runtime_is_empty().await;
    assert_eq!(cluster.until_event("web", "Killing").await, "Stopping container c");
    kubelet.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn containers_that_end_decide_the_phase_by_the_restart_policy() {
    let cluster = Cluster::hollow().await;
    let _kubelet = cluster.kubelet().await;
    let ends = |code: &str| json!({"coracle.dev/hollow-run-seconds": "0", "coracle.dev/hollow-exit-code": code});
    cluster.pod("good", ends("0"), json!({"restartPolicy": "OnFailure"})).await;
    cluster.pod("bad", ends("3"), json!({"restartPolicy": "Never"})).await;
    cluster.pod("loop", ends("1"), json!({})).await;

    let good = cluster.until_phase("good", "Succeeded").await;
    assert_eq!(condition(&good, "Ready")["reason"], "PodCompleted");
    let ended = &good["status"]["containerStatuses"][0]["state"]["terminated"];
    assert_eq!((&ended["reason"], &ended["exitCode"]), (&json!("Completed"), &json!(0)));

    let bad = cluster.until_phase("bad", "Failed").await;
    let ended = &bad["status"]["containerStatuses"][0]["state"]["terminated"];
    assert_eq!((&ended["reason"], &ended["exitCode"]), (&json!("Error"), &json!(3)));
    assert_eq!(bad["status"]["containerStatuses"][0]["restartCount"], 0);

    let looping = cluster.until_waiting("loop", "CrashLoopBackOff").await;
    let container = &looping["status"]["containerStatuses"][0];
    assert_eq!(
        (&looping["status"]["phase"], &container["restartCount"]),
        (&json!("Running"), &json!(1))
    );
    assert_eq!(container["lastState"]["terminated"]["exitCode"], 1);
    let message = container["state"]["waiting"]["message"].as_str().expect("a message");
    assert!(
        message.starts_with("back-off 10s restarting failed container=c pod=loop_default("),
        "{message}"
    );
    let event = cluster.until_event("loop", "BackOff").await;
    assert!(
        event.starts_with("Back-off restarting failed container c in pod loop_default("),
        "{event}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn init_containers_run_in_order_and_a_sidecar_stays() {
    let cluster = Cluster::hollow().await;
    let _kubelet = cluster.kubelet().await;
    // The annotation ends every container after a second, so the sidecar is restarted meanwhile.
    let spec = json!({
        "restartPolicy": "Never",
        "initContainers": [
            {"name": "first", "image": "i:1"},
            {"name": "side", "image": "i:1", "restartPolicy": "Always"},
            {"name": "second", "image": "i:1"}
        ]
    });
    cluster.pod("steps", json!({"coracle.dev/hollow-run-seconds": "1"}), spec).await;
    let waiting = cluster
        .until_pod("steps", "initialising", |pod| {
            pod["status"]["initContainerStatuses"][0]["state"]["running"].is_object()
        })
        .await;
    assert_eq!(condition(&waiting, "Initialized")["reason"], "ContainersNotInitialized");
    let state = &waiting["status"]["containerStatuses"][0]["state"];
    assert_eq!(state["waiting"]["reason"], "PodInitializing");
    let done = cluster.until_phase("steps", "Succeeded").await;
    let inits = done["status"]["initContainerStatuses"].as_array().expect("statuses");
    let ended = |at: usize, field: &str| {
        inits[at]["state"]["terminated"][field].as_str().unwrap_or_default().to_owned()
    };
    assert!(ended(0, "finishedAt") <= ended(2, "startedAt"), "{inits:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deadline_fails_the_pod() {
    let cluster = Cluster::hollow().await;
    let _kubelet = cluster.kubelet().await;
    cluster.pod("late", json!({}), json!({"activeDeadlineSeconds": 1})).await;
    let pod = cluster.until_phase("late", "Failed").await;
    assert_eq!(pod["status"]["reason"], "DeadlineExceeded");
    let message = "Pod was active on the node longer than the specified deadline";
    assert_eq!(pod["status"]["message"], message);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_that_would_change_the_node_fails_before_it_starts() {
    let cluster = Cluster::hollow().await;
    let _kubelet = cluster.kubelet().await;
    let sysctls = json!([{"name": "vm.swappiness", "value": "1"}]);
    cluster.pod("unsafe", json!({}), json!({"securityContext": {"sysctls": sysctls}})).await;
    let pod = cluster.until_phase("unsafe", "Failed").await;
    assert_eq!(pod["status"]["reason"], "SysctlForbidden");
    let message = "Pod was rejected: forbidden sysctl: \"vm.swappiness\" not allowlisted";
    assert_eq!(pod["status"]["message"], message);
    assert_eq!(cluster.until_event("unsafe", "SysctlForbidden").await, message);
    assert!(cluster.runtime.list_pod_sandboxes().await.expect("a list").is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_kubelet_that_comes_back_adopts_what_runs_and_ends_what_is_gone() {
    let cluster = Cluster::hollow().await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("stays", json!({}), json!({})).await;
    cluster.pod("goes", json!({}), json!({})).await;
    cluster.pod("ends", json!({}), json!({})).await;
    let before = cluster.until_phase("stays", "Running").await;
    cluster.until_phase("goes", "Running").await;
    cluster.until_phase("ends", "Running").await;
    kubelet.stop().await;
    cluster.delete(&pod_path("goes"), json!({"gracePeriodSeconds": 0})).await;
    cluster.delete(&pod_path("ends"), json!({})).await;
    assert_eq!(cluster.runtime.list_containers(None).await.expect("a list").len(), 3);

    let _kubelet = cluster.kubelet().await;
    cluster.until_pod("ends", "gone", Value::is_null).await;
    let only_one = |containers: &[kubelet_lite::runtime::Container]| containers.len() == 1;
    while !only_one(&cluster.runtime.list_containers(None).await.expect("a list")) {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
    let after = cluster.get(&pod_path("stays")).await.expect("there");
    assert_eq!(after["status"]["containerStatuses"], before["status"]["containerStatuses"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_whose_sandbox_is_lost_gets_another_and_counts_on() {
    let cluster = Cluster::with(std::sync::Arc::new(Recorder::new())).await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("web", json!({}), json!({})).await;
    cluster.until_phase("web", "Running").await;
    kubelet.stop().await;
    cluster.runtime.shutdown().await.expect("everything ends");
    let _kubelet = cluster.kubelet().await;
    let again = |pod: &Value| {
        let container = &pod["status"]["containerStatuses"][0];
        container["restartCount"] == 1 && container["state"]["running"].is_object()
    };
    let pod = cluster.until_pod("web", "running again", again).await;
    assert_eq!(pod["status"]["phase"], "Running");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_whose_host_port_is_taken_fails() {
    let cluster = Cluster::hollow().await;
    let _kubelet = cluster.kubelet().await;
    for (name, protocol, phase) in
        [("a", "TCP", "Running"), ("b", "UDP", "Running"), ("c", "TCP", "Failed")]
    {
        let port = json!({"containerPort": 80, "hostPort": 8080, "protocol": protocol});
        let spec = json!({"containers": [{"name": "c", "image": "i", "ports": [port]}]});
        cluster.pod(name, json!({}), spec).await;
        cluster.until_phase(name, phase).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_whose_worker_panics_gets_another() {
    let cluster = Cluster::with(std::sync::Arc::new(Recorder::new())).await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("panics", json!({}), json!({})).await;
    cluster.until_phase("panics", "Running").await;
    kubelet.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_kubelet_that_runs_again_has_workers_for_its_pods() {
    let cluster = Cluster::hollow().await;
    let mut kubelet = cluster.kubelet().await;
    cluster.pod("old", json!({}), json!({})).await;
    cluster.until_phase("old", "Running").await;
    kubelet.run_again().await;
    cluster.pod("new", json!({}), json!({})).await;
    cluster.until_phase("new", "Running").await;
    assert!(kubelet.node.pods.find("default", "new").is_some());
    cluster.remove_pod("old").await;
}

/// Makes the pods with the DNS policy `Default` undecodable in a list. The length of the body stays.
async fn damage_list(uri: http::Uri, response: Response) -> Response {
    const POLICY: &str = r#""dnsPolicy":"Default""#;
    if uri.path() != "/api/v1/pods" || uri.query().unwrap_or_default().contains("watch=true") {
        return response;
    }
    let (parts, body) = response.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX).await.expect("a list");
    let list = String::from_utf8_lossy(&body);
    assert!(list.contains(POLICY), "{list}");
    Response::from_parts(parts, list.replace(POLICY, r#""dnsPolicy":123456789"#).into())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_undecodable_pod_is_no_orphan_and_holds_up_no_other() {
    let cluster = Cluster::with(std::sync::Arc::new(Recorder::new())).await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("damaged", json!({}), json!({"dnsPolicy": "Default"})).await;
    cluster.until_phase("damaged", "Running").await;
    kubelet.stop().await;

    let router = cluster.server.router().layer(axum::middleware::map_response(damage_list));
    let kubelet = cluster.kubelet_with(|config| config.connector = client::connector(router)).await;
    // The search for orphans comes before the first event of the watch.
    cluster.pod("web", json!({}), json!({})).await;
    cluster.until_phase("web", "Running").await;
    cluster.remove_pod("web").await;
    let sandboxes = cluster.runtime.list_pod_sandboxes().await.expect("a list");
    let damaged = sandboxes.iter().find(|sandbox| sandbox.name == "damaged");
    assert_eq!(damaged.expect("the pod stays").state, SandboxState::Ready);
    kubelet.stop().await;
}
