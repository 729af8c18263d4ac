//! The mounts of a cluster without root, which only its pods' namespace has: `subPath`, Secrets, and the program.

use std::fs;

use nix::sys::statvfs::{FsFlags, statvfs};
use serde_json::json;
use tests::{Cluster, as_nobody, eventually, give_to_nobody, run, sharing_users_with, shims};

use super::rootless::{Installed, prepare_host};

fn create(cluster: &Cluster, name: &str, host_path: &str) {
    let pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name},
        "spec": {
            "containers": [{
                "name": "main",
                "image": "coracle/hello:1",
                "volumeMounts": [
                    {"name": "secret", "mountPath": "/secret"},
                    {"name": "secret", "mountPath": "/single", "subPath": "key"},
                    {"name": "host", "mountPath": "/place", "subPath": "place"},
                ],
            }],
            "volumes": [
                {"name": "secret", "secret": {"secretName": "s"}},
                {"name": "host", "hostPath": {"path": host_path}},
            ],
        },
    });
    cluster.kubectl_with(&["create", "-f", "-"], &pod.to_string()).ok();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod", name, "--timeout=80s"]).ok();
}

fn read(cluster: &Cluster, pod: &str, path: &str) -> String {
    cluster.kubectl(&["exec", pod, "--", "cat", path]).ok()
}

fn assert_secret_in_memory(cluster: &Cluster, pod: &str) {
    let table = read(cluster, pod, "/proc/self/mountinfo");
    let is_tmpfs = |line: &str| line.contains(" /secret ro") && line.contains(" - tmpfs ");
    assert!(table.lines().any(is_tmpfs), "{table}");
    let uid = cluster.field(&["pod", pod], "{.metadata.uid}");
    let beneath = format!("kubelet/pods/{uid}/volumes/kubernetes.io~secret/secret");
    assert_eq!(fs::read_dir(cluster.data_dir.join(beneath)).expect("there").count(), 0);
}

/// True if the process runs from a read-only mount, or from a sealed copy.
fn has_sealed_program(pid: i32) -> bool {
    let program = format!("/proc/{pid}/exe");
    fs::read_link(&program).expect("it runs").to_string_lossy().starts_with("/memfd:")
        || statvfs(program.as_str()).expect("it runs").flags().contains(FsFlags::ST_RDONLY)
}

#[test]
fn mounts_without_root_outlive_a_crash_and_go_with_clean() {
    prepare_host();
    let host = tempfile::tempdir().expect("a temporary directory can be made");
    give_to_nobody(host.path());
    let marker = host.path().join("place/marker");
    fs::create_dir(host.path().join("place")).expect("writable");
    fs::write(&marker, "kept").expect("writable");
    let host_path = host.path().to_str().expect("UTF-8");
    let installed = Installed::new();
    let mut cluster = installed.up().start();
    cluster.kubectl(&["create", "secret", "generic", "s", "--from-literal=key=first"]).ok();
    create(&cluster, "early", host_path);
    assert_eq!(read(&cluster, "early", "/place/marker"), "kept");
    assert_secret_in_memory(&cluster, "early");

    cluster.kill();
    cluster.restart();
    cluster.kubectl(&["patch", "secret", "s", "-p", r#"{"stringData": {"key": "second"}}"#]).ok();
    eventually("the update in the adopted pod", || {
        cluster.kubectl(&["exec", "early", "--", "cat", "/secret/key"]).stdout == "second"
    });
    assert_eq!(read(&cluster, "early", "/single"), "first", "its container has not started again");
    create(&cluster, "late", host_path);
    assert_eq!(read(&cluster, "late", "/single"), "second");
    assert_secret_in_memory(&cluster, "late");

    eventually("one shim for each pod", || shims(&cluster.data_dir).len() == 2);
    let running = shims(&cluster.data_dir);
    assert!(running.iter().all(|shim| has_sealed_program(*shim)));

    let processes = sharing_users_with(running[0]);
    cluster.kill();
    let directory = cluster.data_dir.to_str().expect("UTF-8");
    let removed = installed.clean(&["--data-dir", directory]).ok();
    for kind in ["/volume-subpaths/", "/kubernetes.io~secret/"] {
        let is_named = |line: &str| line.starts_with("removed mount ") && line.contains(kind);
        assert!(removed.lines().any(is_named), "{kind}: {removed}");
    }
    eventually("the end of all processes", || processes().is_empty());
    run(as_nobody("rm").args(["-rf", directory]), "").ok();
    assert!(marker.exists());
}
