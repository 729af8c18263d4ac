//! The files and series by which log shippers and Prometheus follow a node. Needs root.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use tests::{Cluster, Containerd, Up, coracle, eventually, isolate_run, run};

use super::streams::sh;

/// Starts a cluster with a `/var/log` of its own, and a pod `web` with a limit, a probe and a small claim.
/// The thread must have mounts of its own.
fn start(up: Up) -> Cluster {
    run(Command::new("mount").args(["-t", "tmpfs", "log", "/var/log"]), "").ok();
    let cluster = up.env("CORACLE_POD_LOGS_DIR", "/var/log/pods").start();
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "4Ki"}}}});
    let container = json!({"name": "c", "image": "coracle/hello:1",
        "resources": {"limits": {"cpu": "1", "memory": "64Mi"}, "requests": {"cpu": "1m"}},
        "readinessProbe": {"httpGet": {"port": 8080}, "periodSeconds": 1},
        "volumeMounts": [{"name": "v", "mountPath": "/v"}]});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": {
        "terminationGracePeriodSeconds": 1, "containers": [container],
        "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}});
    for object in [claim, pod] {
        cluster.kubectl_with(&["create", "-f", "-"], &object.to_string()).ok();
    }
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod", "web", "--timeout=80s"]).ok();
    cluster
}

fn page(cluster: &Cluster, path: &str) -> String {
    let node = cluster.field(&["nodes"], "{.items[0].metadata.name}");
    cluster.kubectl(&["get", "--raw", &format!("/api/v1/nodes/{node}/proxy{path}")]).ok()
}

/// The value of the first sample of a series whose labels contain `labels`.
fn value(page: &str, series: &str, labels: &str) -> Option<f64> {
    let is_it =
        |line: &&str| line.split(['{', ' ']).next() == Some(series) && line.contains(labels);
    page.lines().find(is_it)?.rsplit(' ').next()?.parse().ok()
}

fn entries() -> usize {
    let count = |directory| fs::read_dir(directory).expect("made at the start").count();
    count("/var/log/pods") + count("/var/log/containers")
}

fn has_files_and_series(cluster: &Cluster) {
    let id = cluster.field(&["pod", "web"], "{.status.containerStatuses[0].containerID}");
    let id = id.split_once("://").expect("a container's id").1;
    let uid = cluster.field(&["pod", "web"], "{.metadata.uid}");
    let link = format!("/containers/web_default_c-{id}.log");
    let file = fs::canonicalize(format!("/var/log{link}")).expect("a link to a file");
    assert_eq!(file, Path::new(&format!("/var/log/pods/default_web_{uid}/c/0.log")));
    let line = "stdout F web listens on port 8080";
    eventually("the log is served", || page(cluster, &format!("/logs{link}")).contains(line));
    assert!(page(cluster, "/logs/").contains("<a href=\"pods/\">pods/</a>"));

    let cadvisor = page(cluster, "/metrics/cadvisor");
    let own = format!("name=\"{id}\",namespace=\"default\",pod=\"web\"");
    let limit = value(&cadvisor, "container_spec_memory_limit_bytes", &own);
    assert_eq!(limit, Some(f64::from(64 << 20)), "{cadvisor}");
    sh(cluster, "web", "seq 5000 >/v/file").ok();
    let (metrics, probes) = (page(cluster, "/metrics"), page(cluster, "/metrics/probes"));
    for (page, series, labels) in [
        (&cadvisor, "container_memory_rss", &*own),
        (&cadvisor, "container_memory_rss", "id=\"/\""),
        (&cadvisor, "container_cpu_cfs_periods_total", &*own),
        (&cadvisor, "container_network_receive_bytes_total", "pod=\"web\",interface=\"eth0\""),
        (&metrics, "kubelet_pod_start_duration_seconds_count", ""),
        (&metrics, "kubelet_runtime_operations_total", "start_container"),
        (&metrics, "kubelet_cgroup_manager_duration_seconds_count", "create"),
        (&metrics, "kubelet_certificate_manager_server_ttl_seconds", ""),
        (&metrics, "storage_operation_duration_seconds_count", "local-volume"),
        (&metrics, "volume_manager_total_volumes", "local-volume\",state=\"actual"),
        (&probes, "prober_probe_total", "result=\"successful\""),
    ] {
        assert!(value(page, series, labels) > Some(0.0), "{series} {labels}:\n{page}");
    }
    let claim = "persistentvolumeclaim=\"data\"";
    let space = ["capacity", "available"]
        .map(|name| value(&metrics, &format!("kubelet_volume_stats_{name}_bytes"), claim));
    assert_eq!(space, [Some(4096.0), Some(0.0)], "{metrics}");
}

#[test]
fn the_built_in_runtime_has_them_and_clean_takes_the_files_back() {
    isolate_run();
    let mut cluster = start(Up::containers());
    has_files_and_series(&cluster);
    cluster.kill();
    assert_eq!(entries(), 2);
    run(coracle().args(["clean", "--data-dir"]).arg(&cluster.data_dir), "").ok();
    assert_eq!(entries(), 0);
    cluster.restart();
    eventually("the pod runs again", || entries() == 2);
    let pod = fs::read_dir("/var/log/pods").expect("there").next().expect("one").expect("readable");
    assert!(pod.path().join("c/0.log").is_file());
    cluster.stop();
    assert_eq!(entries(), 0);
}

#[test]
fn a_cri_runtime_has_them_and_they_go_with_the_pod() {
    let containerd = Containerd::start();
    let cluster = start(containerd.up());
    has_files_and_series(&cluster);
    eventually("a relist is counted", || {
        let metrics = page(&cluster, "/metrics");
        value(&metrics, "kubelet_pleg_relist_duration_seconds_count", "") > Some(0.0)
    });
    cluster.kubectl(&["delete", "pod", "web"]).ok();
    eventually("the files are gone", || entries() == 0);
    assert!(!page(&cluster, "/metrics/probes").contains("web"));
}
