//! Guards against pods: their paths, their files, their secrets and their end.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use kubelet_lite::layout::Layout;
use kubelet_lite::rest::{self, PatchKind};
use kubelet_lite::runtime::Mount;
use kubelet_lite::runtime::host::mounts::{mounts_below, unmount};
use kubelet_lite::volume::setup::unmount_all;
use serde_json::{Value, json};

use crate::cluster::{Cluster, container, pod_path};
use crate::recorder::Recorder;

const SECRETS: &str = "/api/v1/namespaces/default/secrets";

async fn start() -> (Arc<Recorder>, Cluster) {
    let recorder = Arc::new(Recorder::new());
    (recorder.clone(), Cluster::with(recorder).await)
}

fn mount(recorder: &Recorder, container: &str, path: &str) -> Mount {
    let mut mounts = recorder.config(container).mounts.into_iter();
    mounts.find(|mount| mount.container_path == Path::new(path)).expect("a mount")
}

fn is_tmpfs(path: &Path) -> bool {
    let path = path.canonicalize().expect("there");
    let kind = nix::sys::statfs::statfs(&path).expect("there").filesystem_type();
    kind == nix::sys::statfs::TMPFS_MAGIC && mounts_below(&path).expect("a table").contains(&path)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sub_path_that_becomes_a_link_shows_nothing_outside_its_volume() {
    tests::require_root();
    let (recorder, cluster) = start().await;
    let _kubelet = cluster.kubelet().await;
    let host = tempfile::tempdir().expect("a directory");
    let at = |name: &str| host.path().join(name);
    for place in ["outside", "volume/place"] {
        fs::create_dir_all(at(place)).expect("made");
        fs::write(at(place).join("marker"), place).expect("written");
    }
    let spec = json!({
        "volumes": [{"name": "v", "hostPath": {"path": at("volume")}}],
        "containers": [{"name": "c", "image": "i:1",
            "volumeMounts": [{"name": "v", "mountPath": "/v", "subPath": "place"}]}]});
    cluster.pod("early", json!({}), spec.clone()).await;
    cluster.until_phase("early", "Running").await;

    fs::rename(at("volume/place"), at("volume/moved")).expect("moved");
    symlink(at("outside"), at("volume/place")).expect("linked");
    let source = mount(&recorder, "c", "/v").host_path;
    assert_eq!(fs::read_to_string(source.join("marker")).expect("a file"), "volume/place");
    cluster.pod("late", json!({}), spec).await;
    let message = cluster.until_event("late", "Failed").await;
    assert_eq!(message, r#"Error: subPath "place": a link leads out of the volume"#);

    cluster.remove_pod("early").await;
    assert!(!source.exists());
    assert!(at("volume/moved/marker").exists(), "nothing is removed through the mount");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_hosts_file_and_the_termination_log_count_as_ephemeral_storage() {
    let (recorder, cluster) = start().await;
    let interval = Duration::from_millis(20);
    let _kubelet = cluster.kubelet_with(|config| config.eviction.interval = interval).await;
    for (name, file) in [("hosts", "/etc/hosts"), ("message", "/dev/termination-log")] {
        let resources = json!({"limits": {"ephemeral-storage": "256Ki"}});
        let spec = json!({"containers": [{"name": name, "image": "i:1", "resources": resources}]});
        cluster.pod(name, json!({}), spec).await;
        cluster.until_phase(name, "Running").await;
        fs::write(mount(&recorder, name, file).host_path, vec![b'x'; 1 << 20]).expect("written");
        assert_eq!(cluster.until_phase(name, "Failed").await["status"]["reason"], "Evicted");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sandbox_gets_the_nodes_limit_of_processes() {
    let (recorder, cluster) = start().await;
    let _kubelet = cluster.kubelet_with(|config| config.policy.pod_pids_limit = Some(9)).await;
    cluster.pod("p", json!({}), json!({})).await;
    cluster.until_phase("p", "Running").await;
    assert_eq!(*recorder.pids_limit.lock().expect("not poisoned"), Some(9));
}

/// Runs a pod with a volume of each kind that may hold secrets. Returns their directories.
async fn pod_with_secrets(recorder: &Recorder, cluster: &Cluster) -> [PathBuf; 3] {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"},
        "data": {"file": "Zmlyc3Q="}});
    cluster.create(SECRETS, &secret).await;
    let name = json!({"path": "file", "fieldRef": {"fieldPath": "metadata.name"}});
    let mounts = ["a", "b", "c"].map(|name| json!({"name": name, "mountPath": format!("/{name}")}));
    let spec = json!({
        "volumes": [
            {"name": "a", "secret": {"secretName": "s"}},
            {"name": "b", "projected": {"sources": [{"serviceAccountToken": {"path": "file"}}]}},
            {"name": "c", "downwardAPI": {"items": [name]}}
        ],
        "containers": [{"name": "c", "image": "i:1", "volumeMounts": mounts}]});
    cluster.pod("p", json!({}), spec).await;
    cluster.until_phase("p", "Running").await;
    ["/a", "/b", "/c"].map(|path| {
        let mount = mount(recorder, "c", path);
        assert!(mount.readonly, "the writer trusts the links in {path}");
        mount.host_path
    })
}

async fn until_restarted(cluster: &Cluster) {
    let runs_again = |pod: &Value| {
        container(pod)["restartCount"] == 1 && container(pod)["state"]["running"].is_object()
    };
    cluster.until_pod("p", "running again", runs_again).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn secrets_lie_in_memory_and_come_back_after_a_reboot() {
    tests::require_root();
    let (recorder, cluster) = start().await;
    let kubelet = cluster.kubelet().await;
    let volumes = pod_with_secrets(&recorder, &cluster).await;
    kubelet.stop().await;
    cluster.runtime.shutdown().await.expect("everything ends");
    unmount_all(&Layout::new(cluster.files())).await.expect("unmounted");
    for volume in &volumes {
        assert_eq!(fs::read_dir(volume).expect("there").count(), 0, "{}", volume.display());
    }

    let _kubelet = cluster.kubelet().await;
    until_restarted(&cluster).await;
    assert!(volumes.iter().all(|volume| is_tmpfs(volume) && volume.join("file").is_file()));
    assert_eq!(recorder.config("c").security.run_as_user, None, "the image's user stays");
    cluster.remove_pod("p").await;
    assert!(volumes.iter().all(|volume| !volume.exists()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_secret_on_disk_is_kept_up_to_date_until_the_next_sandbox() {
    tests::require_root();
    let (recorder, cluster) = start().await;
    let kubelet = cluster.kubelet().await;
    let [volume, ..] = pod_with_secrets(&recorder, &cluster).await;
    kubelet.stop().await;
    // As an earlier release has left it.
    unmount(&volume).expect("unmounted");
    fs::create_dir(volume.join("..old")).expect("made");
    symlink("..old", volume.join("..data")).expect("linked");

    let kubelet = cluster.kubelet().await;
    let (path, change) = (format!("{SECRETS}/s"), json!({"data": {"file": "c2Vjb25k"}}));
    rest::patch::<Value>(&cluster.admin, &path, PatchKind::Merge, &change).await.expect("patched");
    let is_updated = || fs::read(volume.join("file")).is_ok_and(|found| found == b"second");
    cluster.until_pod("p", "updated", |_| is_updated()).await;
    assert!(!is_tmpfs(&volume), "the container would not see a new mount");

    kubelet.stop().await;
    cluster.runtime.shutdown().await.expect("everything ends");
    let kubelet = cluster.kubelet().await;
    until_restarted(&cluster).await;
    assert!(is_tmpfs(&volume) && is_updated());
    kubelet.stop().await;
    unmount(&volume).expect("unmounted");
    assert_eq!(fs::read_dir(&volume).expect("there").count(), 0, "nothing stays beneath");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_force_deleted_pod_ends_whatever_its_own_grace_period() {
    let (_, cluster) = start().await;
    let kubelet = cluster.kubelet().await;
    let hook = json!({"preStop": {"sleep": {"seconds": 3000}}});
    for name in ["running", "terminating", "hooked", "missed"] {
        let lifecycle = if name == "hooked" { hook.clone() } else { json!({}) };
        let spec = json!({"terminationGracePeriodSeconds": 3600,
            "containers": [{"name": "stubborn", "image": "i:1", "lifecycle": lifecycle}]});
        cluster.pod(name, json!({}), spec).await;
        cluster.until_phase(name, "Running").await;
    }
    for name in ["terminating", "hooked"] {
        cluster.delete(&pod_path(name), json!({})).await;
        cluster.until_event(name, "Killing").await;
    }
    let force = json!({"gracePeriodSeconds": 0});
    for name in ["running", "terminating", "hooked"] {
        cluster.delete(&pod_path(name), force.clone()).await;
    }
    cluster.until_pod("missed", "the only one", |_| kubelet.node.pods.len() == 1).await;

    kubelet.stop().await;
    cluster.delete(&pod_path("missed"), force).await;
    let _kubelet = cluster.kubelet().await;
    cluster.until_runtime_is_empty().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sidecars_get_only_the_rest_of_the_grace_period() {
    let (_, cluster) = start().await;
    let _kubelet = cluster.kubelet().await;
    let spec = json!({
        "terminationGracePeriodSeconds": 3,
        "initContainers": [{"name": "stubborn", "image": "i:1", "restartPolicy": "Always"}],
        "containers": [{"name": "c", "image": "i:1",
            "lifecycle": {"preStop": {"sleep": {"seconds": 3}}}}]});
    cluster.pod("p", json!({}), spec).await;
    cluster.until_phase("p", "Running").await;
    cluster.remove_pod("p").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pull_without_end_does_not_put_the_deadline_off() {
    let (_, cluster) = start().await;
    let _kubelet = cluster.kubelet().await;
    let containers =
        json!([{"name": "a", "image": "i:1"}, {"name": "b", "image": "missing-for-ever:1"}]);
    let spec = json!({"activeDeadlineSeconds": 2, "containers": containers});
    cluster.pod("p", json!({}), spec).await;
    assert_eq!(cluster.until_phase("p", "Failed").await["status"]["reason"], "DeadlineExceeded");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_git_repository_is_never_cloned() {
    let (_, cluster) = start().await;
    let _kubelet = cluster.kubelet().await;
    let volume = json!({"name": "v", "gitRepo": {"repository": cluster.files().join("none")}});
    cluster.pod("p", json!({}), json!({"volumes": [volume]})).await;
    let message = cluster.until_event("p", "FailedMount").await;
    assert!(message.contains("gitRepo is not supported"), "{message}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_of_pods_that_neither_api_nor_runtime_knows_are_removed() {
    let (_, cluster) = start().await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("p", json!({}), json!({})).await;
    let pod = cluster.until_phase("p", "Running").await;
    kubelet.stop().await;
    let own = format!("logs/pods/default_p_{}", pod["metadata"]["uid"].as_str().expect("a uid"));
    let own = cluster.files().join(own);
    let left = ["logs/pods/default_a_1", "pods/2", "logs/pods/default_b_3", "pods/3"];
    let left = left.map(|path| cluster.files().join(path));
    for directory in left.iter().chain([&own]) {
        fs::create_dir_all(directory).expect("created");
    }

    let _kubelet = cluster.kubelet().await;
    cluster.until_pod("p", "alone", |_| !left.iter().any(|path| path.exists())).await;
    assert!(own.is_dir());
}
