//! Hollow pods that are truthful, follow rules, and are restored from their statuses.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use base::clock::Clock;
use kubelet_lite::Nodes;
use kubelet_lite::hollow::{Hollow, Rules};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Running, condition, container, pod_path};
use crate::logs::ask;

const HOUR: Duration = Duration::from_secs(3600);

struct Stage {
    cluster: Cluster,
    kubelet: Running,
    rules: Rules,
    clock: Clock,
}

impl Stage {
    async fn with(first: Value) -> Self {
        let (rules, clock) = (Rules::default(), Clock::adjustable(jiff::SignedDuration::ZERO));
        let hollow = Hollow::with_clock(Ipv4Addr::new(10, 77, 0, 0), 24, clock.clone());
        let cluster = Cluster::with(Arc::new(hollow.with_rules(rules.clone()))).await;
        let kubelet = cluster.kubelet_with(|config| config.clock = clock.clone()).await;
        let stage = Self { cluster, kubelet, rules, clock };
        stage.set(first);
        stage
    }

    fn set(&self, rules: Value) {
        self.rules.set(serde_json::from_value(rules).expect("good rules"));
    }

    async fn pod(&self, name: &str, spec: Value) {
        self.cluster.pod(name, json!({}), spec).await;
    }

    async fn until_ready(&self, name: &str, status: &str) -> Value {
        let holds = |pod: &Value| {
            condition(pod, "Ready")["status"] == status && pod["status"]["phase"] == "Running"
        };
        self.cluster.until_pod(name, status, holds).await
    }

    async fn ask(&self, path: &str) -> String {
        ask(&Nodes::new(vec![self.kubelet.node.clone()]), path).await.1
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_waits_for_what_it_refers_to() {
    let stage = Stage::with(json!([])).await;
    let cluster = &stage.cluster;
    let mounts = json!({"volumes": [{"name": "v", "secret": {"secretName": "s"}}]});
    let variable = json!({"name": "A", "valueFrom": {"secretKeyRef": {"name": "s", "key": "b"}}});
    stage.pod("mounts", mounts).await;
    stage.pod("key", json!({"containers": [{"name": "c", "image": "i", "env": [variable]}]})).await;
    stage.pod("image", json!({"containers": [{"name": "c", "image": "Upper"}]})).await;
    let claim = json!({"name": "v", "persistentVolumeClaim": {"claimName": "data"}});
    stage.pod("claim", json!({"volumes": [claim]})).await;

    cluster.until_waiting("mounts", "ContainerCreating").await;
    let message = "MountVolume.SetUp failed for volume \"v\" : secret \"s\" not found";
    assert_eq!(cluster.until_event("mounts", "FailedMount").await, message);
    assert!(cluster.until_event("mounts", "Simulated").await.contains("ignoreMissing"));
    assert!(cluster.until_event("claim", "FailedMount").await.contains("\"data\""));
    cluster.until_waiting("image", "InvalidImageName").await;

    let secret = json!({"metadata": {"name": "s"}, "stringData": {"a": "1"}});
    cluster.create("/api/v1/namespaces/default/secrets", &secret).await;
    cluster.until_phase("mounts", "Running").await;
    let lacks_key = |pod: &Value| {
        container(pod)["state"]["waiting"]["message"] == "couldn't find key b in Secret default/s"
    };
    cluster.until_pod("key", "without its key", lacks_key).await;
    stage.set(json!([{"ignoreMissing": true}]));
    cluster.until_phase("key", "Running").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rules_hold_up_a_start_and_a_stop() {
    let stage = Stage::with(json!([
        {"name": "late", "startAfter": "30m", "readyAfter": "30m"},
        {"name": "pull", "pullError": "not found", "stopAfter": "30m"},
    ]))
    .await;
    let cluster = &stage.cluster;
    stage.pod("late", json!({})).await;
    stage.pod("pull", json!({"terminationGracePeriodSeconds": 7200})).await;
    cluster.until_waiting("late", "ContainerCreating").await;
    assert!(cluster.until_event("pull", "Pulling").await.contains("hello:1"));
    stage.clock.advance(HOUR);
    stage.until_ready("late", "False").await;
    stage.clock.advance(HOUR);
    stage.until_ready("late", "True").await;
    cluster.until_waiting("pull", "ImagePullBackOff").await;

    stage.set(json!([{"stopAfter": "30m"}]));
    stage.until_ready("pull", "True").await;
    cluster.delete(&pod_path("pull"), json!({})).await;
    cluster.until_event("pull", "Killing").await;
    stage.set(json!([{"stopAfter": "30m", "ready": false}]));
    stage.until_ready("pull", "False").await;
    stage.set(json!([]));
    cluster.until_pod("pull", "gone", Value::is_null).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rules_act_on_running_pods() {
    let stage = Stage::with(json!([])).await;
    let cluster = &stage.cluster;
    stage.pod("web", json!({})).await;
    stage.pod("job", json!({"restartPolicy": "Never"})).await;
    stage.until_ready("web", "True").await;
    stage.until_ready("job", "True").await;
    stage.clock.advance(HOUR);
    assert!(cluster.until_event("job", "Simulated").await.contains("exit: {code: 0}"));

    stage.set(json!([
        {"name": "web", "ready": false, "cpu": "250m", "logs": ["one", "two"]},
        {"name": "job", "exit": {"code": 3, "message": "no database"}},
    ]));
    stage.until_ready("web", "False").await;
    assert_eq!(stage.ask("/containerLogs/default/web/c").await, "one\ntwo\n");
    let summary: Value = serde_json::from_str(&stage.ask("/stats/summary").await).expect("JSON");
    assert_eq!(summary["node"]["cpu"]["usageNanoCores"], 250_000_000);
    let failed = cluster.until_phase("job", "Failed").await;
    assert_eq!(container(&failed)["state"]["terminated"]["message"], "no database");

    stage.set(json!([{"oomKill": {"times": 1}}]));
    let again = stage.until_ready("web", "True").await;
    assert_eq!(container(&again)["restartCount"], 1);
    assert_eq!(container(&again)["lastState"]["terminated"]["reason"], "OOMKilled");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_helm_hook_succeeds_and_a_bad_annotation_gets_an_event() {
    let cluster = Cluster::hollow().await;
    let _kubelet = cluster.kubelet().await;
    cluster.pod("hook", json!({"helm.sh/hook": "test"}), json!({"restartPolicy": "Never"})).await;
    cluster.pod("bad", json!({"coracle.io/hollow-run-seconds": "1s"}), json!({})).await;
    cluster.until_phase("hook", "Succeeded").await;
    assert!(cluster.until_event("bad", "InvalidAnnotation").await.contains("\"1s\""));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_kubelet_that_starts_changes_no_status_of_its_pods() {
    let stage = Stage::with(json!([
        {"name": "crashed", "exit": {"code": 1, "times": 1}},
        {"name": "done", "exit": {"message": "fine"}},
    ]))
    .await;
    let probed = json!({
        "initContainers": [{"name": "setup", "image": "i"}],
        "containers": [{"name": "c", "image": "i", "readinessProbe": {"tcpSocket": {"port": 1}}}],
    });
    stage.pod("done", json!({"restartPolicy": "Never"})).await;
    stage.pod("crashed", json!({})).await;
    stage.pod("probed", probed).await;
    let before = [
        stage.cluster.until_phase("done", "Succeeded").await,
        stage.until_ready("crashed", "True").await,
        stage.until_ready("probed", "True").await,
    ];
    let Stage { cluster, kubelet, rules, .. } = stage;
    kubelet.stop().await;
    rules.set(Vec::new());
    cluster.runtime.shutdown().await.expect("everything ends");
    cluster.pod("a-new-one", json!({}), json!({})).await;

    let _kubelet = cluster.kubelet().await;
    let new = cluster.until_phase("a-new-one", "Running").await;
    cluster.remove_pod("a-new-one").await;
    for pod in &before {
        let path = pod_path(pod["metadata"]["name"].as_str().expect("a name"));
        assert_eq!(cluster.get(&path).await.as_ref(), Some(pod));
    }
    assert!(before[1..].iter().all(|pod| pod["status"]["podIP"] != new["status"]["podIP"]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_quiet_pod_is_packed_and_still_takes_room_and_changes() {
    let cluster = Cluster::hollow().await;
    let kubelet = cluster.kubelet_with(|config| config.capacity.milli_cpu = 1000).await;
    let spec = json!({"containers": [{
        "name": "c", "image": "i", "resources": {"requests": {"cpu": "600m"}},
        "readinessProbe": {"tcpSocket": {"port": 80}},
    }]});
    cluster.pod("first", json!({}), spec.clone()).await;
    let is_packed =
        || kubelet.node.pods.find("default", "first").is_some_and(|one| one.is_packed());
    let is_quiet = |pod: &Value| condition(pod, "Ready")["status"] == "True" && is_packed();
    cluster.until_pod("first", "ready and packed", is_quiet).await;

    cluster.pod("second", json!({}), spec).await;
    assert_eq!(cluster.until_phase("second", "Failed").await["status"]["reason"], "OutOfcpu");
    assert!(is_packed());
    cluster.remove_pod("first").await;
}
