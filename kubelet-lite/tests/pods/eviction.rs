//! Eviction for limits of local storage and for pressure.

use std::sync::Arc;
use std::time::Duration;

use kubelet_lite::Nodes;
use kubelet_lite::eviction::{Amount, Signal, Threshold};
use kubelet_lite::runtime::PodsUsage;
use serde_json::{Value, json};

use crate::cluster::{Cluster, condition, container};
use crate::recorder::Recorder;

async fn evicted(cluster: &Cluster, name: &str, part: &str) -> Value {
    let pod = cluster.until_phase(name, "Failed").await;
    assert_eq!(pod["status"]["reason"], "Evicted");
    assert!(pod["status"]["message"].to_string().contains(part), "{pod:#}");
    pod
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_limit_ends_its_pod_and_pressure_the_others() {
    let runtime = Arc::new(Recorder::new());
    let cluster = Cluster::with(runtime.clone()).await;
    let start = |thresholds| {
        cluster.kubelet_with(|config| {
            config.eviction.interval = Duration::from_millis(20);
            config.eviction.thresholds = thresholds;
        })
    };
    let kubelet = start(vec![]).await;
    for name in ["greedy", "modest"] {
        let spec = json!({"volumes": [{"name": "v", "emptyDir": {"sizeLimit": "8Ki"}}],
            "containers": [{"name": name, "image": "i:1", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}]});
        cluster.pod(name, json!({}), spec).await;
        cluster.until_phase(name, "Running").await;
    }
    let file = runtime.config("greedy").mounts[0].host_path.join("file");
    std::fs::write(&file, [1; 64 << 10]).expect("written");
    let pod = evicted(&cluster, "greedy", "Usage of EmptyDir volume").await;
    assert!(condition(&pod, "DisruptionTarget").is_null());
    cluster.until_pod("greedy", "without its files", |_| !file.exists()).await;
    let counted = crate::logs::ask(&Nodes::new(vec![kubelet.node.clone()]), "/metrics").await.1;
    assert!(
        counted.contains("kubelet_evictions{eviction_signal=\"emptydirfs.limit\"} 1\n"),
        "{counted}"
    );

    kubelet.stop().await;
    let _kubelet = start(vec![Threshold::hard(Signal::Disk, Amount::Absolute(1 << 60))]).await;
    let pod = evicted(&cluster, "modest", "low on resource: ephemeral-storage").await;
    assert_eq!(condition(&pod, "DisruptionTarget")["reason"], "TerminationByKubelet");
    let has_pressure = |node: &Value| condition(node, "DiskPressure")["status"] == "True";
    cluster.until("/api/v1/nodes/n1", "under pressure", has_pressure).await;
    cluster.pod("late", json!({}), json!({})).await;
    let pod = evicted(&cluster, "late", "The node had condition: [DiskPressure]").await;
    assert!(container(&pod).is_null(), "kubectl would show the container's reason: {pod:#}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_record_keeps_an_evicted_pod_from_running_on() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("p", json!({}), json!({})).await;
    let pod = cluster.until_phase("p", "Running").await;
    let record =
        kubelet.node.layout.eviction_record(pod["metadata"]["uid"].as_str().expect("a uid"));
    kubelet.stop().await;
    std::fs::write(record, "").expect("written");
    let _kubelet = cluster.kubelet().await;
    evicted(&cluster, "p", "low on resource: ephemeral-storage").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ended_pod_loses_its_containers_and_keeps_its_status() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("p", json!({}), json!({"restartPolicy": "Never"})).await;
    cluster.until_phase("p", "Running").await;
    let containers = async || cluster.runtime.list_containers(None).await.expect("a list");
    cluster.runtime.stop_container(&containers().await[0].id, 0).await.expect("stopped");
    kubelet.node.pods.find("default", "p").expect("known").wake();
    let has_ended =
        |pod: &Value| matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
    let before = cluster.until_pod("p", "ended", has_ended).await;
    kubelet.stop().await;
    let _kubelet = cluster
        .kubelet_with(|config| {
            config.eviction.interval = Duration::from_millis(20);
            config.eviction.thresholds =
                vec![Threshold::hard(Signal::Disk, Amount::Absolute(1 << 60))];
        })
        .await;
    let removed = async {
        while !containers().await.is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), removed).await.expect("the container is removed");
    let after = cluster.until_pod("p", "ended", has_ended).await;
    assert!(after["status"]["reason"].is_null(), "{after:#}");
    assert_eq!(container(&after)["state"], container(&before)["state"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pods_that_fill_their_cgroup_are_evicted_on_a_host_with_room() {
    for resource in ["memory", "pids"] {
        let runtime = Arc::new(Recorder::new());
        let cluster = Cluster::with(runtime.clone()).await;
        let start = cluster.kubelet_with(|config| {
            config.eviction.interval = Duration::from_millis(20);
            let hard = |signal| Threshold::hard(signal, Amount::Absolute(10));
            config.eviction.thresholds = vec![hard(Signal::Memory), hard(Signal::Pids)];
            config.reserved.memory_bytes = config.capacity.memory_bytes - 1000;
            config.reserved.pids = config.capacity.pids - 100;
            config.capacity.huge_pages.clear();
        });
        let _kubelet = start.await;
        cluster.pod("p", json!({}), json!({})).await;
        cluster.until_phase("p", "Running").await;
        let bounds = || runtime.bounds.lock().expect("not poisoned").clone();
        cluster.until_pod("p", "bounded", |_| bounds().is_some()).await;
        let limits = bounds().map(|limits| (limits.memory_limit_bytes, limits.pids_limit));
        assert_eq!(limits, Some((Some(1000), Some(100))));
        let (memory_bytes, tasks) = if resource == "memory" { (995, 1) } else { (1, 95) };
        *runtime.pods_usage.lock().expect("not poisoned") = Some(PodsUsage { memory_bytes, tasks });
        evicted(&cluster, "p", &format!("low on resource: {resource}")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_under_pressure_lets_a_pod_wait_for_its_next_measurement() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let start = cluster.kubelet_with(|config| {
        config.eviction.interval = Duration::from_secs(3600);
        config.eviction.thresholds = vec![Threshold::hard(Signal::Disk, Amount::Absolute(1 << 60))];
    });
    let _kubelet = start.await;
    let has_pressure = |node: &Value| condition(node, "DiskPressure")["status"] == "True";
    cluster.until("/api/v1/nodes/n1", "under pressure", has_pressure).await;
    cluster.pod("waits", json!({}), json!({})).await;
    cluster.pod("critical", json!({}), json!({"priorityClassName": "system-node-critical"})).await;
    cluster.until_phase("critical", "Running").await;
    cluster.until_phase("waits", "Pending").await;
    cluster.remove_pod("waits").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_without_a_pod_to_evict_hides_no_other_shortage() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let first = cluster.kubelet_with(|_| {}).await;
    cluster.pod("small", json!({}), json!({})).await;
    cluster.until_phase("small", "Running").await;
    first.stop().await;
    let start = cluster.kubelet_with(|config| {
        config.eviction.interval = Duration::from_millis(20);
        let [disk, pids] = [Signal::Disk, Signal::Pids]
            .map(|signal| Threshold::hard(signal, Amount::Absolute(1 << 60)));
        config.eviction.thresholds = vec![Threshold { spares_small_pods: true, ..disk }, pids];
    });
    let _kubelet = start.await;
    evicted(&cluster, "small", "low on resource: pids").await;
}
