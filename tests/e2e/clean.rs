//! Cleanup after killed clusters: `coracle clean`, and the reaper of temporary ones. Needs root.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;
use serde_json::json;
use tests::{Answer, Cluster, Up, coracle, eventually, leftovers, run, shims, tag};

fn pod(name: &str) -> String {
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name},
        "spec": {
            "containers": [{
                "name": "main",
                "image": "coracle/hello:1",
                "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}],
            }],
            "volumes": [{"name": "scratch", "emptyDir": {"medium": "Memory"}}],
        },
    })
    .to_string()
}

pub fn run_pod(cluster: &Cluster) {
    cluster.kubectl_with(&["create", "-f", "-"], &pod("brief")).ok();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/brief", "--timeout=80s"]).ok();
}

#[test]
fn an_ephemeral_cluster_leaves_nothing_however_it_ends() {
    for (signals, message) in [
        (&[Signal::SIGKILL][..], ""),
        // Two of a kind may be delivered as one.
        (&[Signal::SIGTERM, Signal::SIGINT], "stopped at once"),
    ] {
        let mut cluster = Up::containers().ephemeral().start();
        let tag = tag(&cluster.data_dir).expect("a node with a pod network");
        run_pod(&cluster);
        assert!(leftovers(&cluster.data_dir, &tag).len() > 4);
        let log = cluster.end(signals).stderr;
        assert!(log.contains(message), "{log}");
        eventually("the end of its directory", || cluster.files() == 0);
        // The reaper, which has the directory on its command line, ends last.
        eventually("the end of everything", || leftovers(&cluster.data_dir, &tag).is_empty());
        assert!(!record(&tag).exists());
    }
}

#[test]
fn the_data_of_an_ephemeral_cluster_goes_without_a_node_too() {
    let mut cluster = Up::bare().ephemeral().start();
    assert_eq!(cluster.files(), 1);
    cluster.end(&[Signal::SIGKILL]);
    eventually("the end of its directory", || cluster.files() == 0);
}

#[test]
fn an_ephemeral_cluster_that_ends_during_its_start_leaves_nothing() {
    let shell = tests::Shell::new();
    shell.ok("mkdir tmp");
    // The moments before the reaper runs, and while a node builds its root.
    for (file, signal) in [("lock", "TERM"), ("nodes/*/root", "TERM"), ("nodes/*/root", "KILL")] {
        shell.ok(&format!(
            "TMPDIR=$PWD/tmp coracle up --ephemeral --isolated --secure-port 0 &>log &
            until compgen -G 'tmp/*/{file}' >/dev/null; do kill -0 $!; done
            kill -{signal} $!; wait $! || true"
        ));
        let what = format!("the end of its directory after {signal} at {file}");
        // The reaper has the directory on its command line.
        let left = r#"grep -sl "$PWD/tm[p]/" /proc/*/cmdline || true; ls -A tmp"#;
        eventually(&what, || shell.ok(left).is_empty());
    }
}

fn record(tag: &str) -> PathBuf {
    Path::new("/run/coracle/clusters").join(format!("{tag}.json"))
}

fn clean(args: &[&str]) -> Answer {
    run(coracle().arg("clean").args(args), "")
}

/// A cluster with a pod, killed. Returns its tag.
fn killed() -> (Cluster, String) {
    let mut cluster = Up::containers().start();
    cluster.kubectl_with(&["create", "-f", "-"], &pod("orphan")).ok();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/orphan", "--timeout=80s"]).ok();
    let tag = tag(&cluster.data_dir).expect("a node with a pod network");
    cluster.kill();
    assert_eq!(shims(&cluster.data_dir).len(), 1, "pods outlive their cluster");
    (cluster, tag)
}

/// Deletes a directory as a user does: mount points in it are busy and stay.
fn delete(directory: &Path) {
    run(Command::new("rm").arg("-rf").arg(directory), "");
    assert!(tag(directory).is_none());
}

#[test]
fn leftovers_of_a_deleted_cluster_are_removed_by_hand() {
    let (cluster, tag) = killed();
    delete(&cluster.data_dir);
    assert!(!leftovers(&cluster.data_dir, &tag).is_empty());
    // Another test's node may start at this moment and be first.
    let answer = clean(&[]);
    assert!(answer.succeeded(), "{answer:?}");
    assert_eq!(leftovers(&cluster.data_dir, &tag), [""; 0], "{answer:?}");
    assert!(!record(&tag).exists());
    delete(&cluster.data_dir);
    assert!(!cluster.data_dir.exists(), "nothing is in its way any more");
}

#[test]
fn leftovers_of_a_deleted_cluster_are_removed_by_the_next_start_of_a_node() {
    let (cluster, tag) = killed();
    delete(&cluster.data_dir);
    let _other = Up::containers().start();
    assert_eq!(leftovers(&cluster.data_dir, &tag), [""; 0]);
    delete(&cluster.data_dir);
}

#[test]
fn pods_of_a_killed_cluster_are_stopped_by_hand_and_its_data_is_kept() {
    let (mut cluster, tag) = killed();
    let directory = cluster.data_dir.to_str().expect("UTF-8").to_owned();
    // A cluster that can be started again is none of the dead ones.
    let answer = clean(&[]);
    assert!(answer.succeeded() && !answer.stdout.contains(&tag), "{answer:?}");
    assert!(answer.stderr.contains(&format!("clean --data-dir {directory}")), "{answer:?}");
    assert_eq!(shims(&cluster.data_dir).len(), 1);

    let removed = clean(&["--data-dir", &directory]).ok();
    for kind in ["pod shim", "mount", "network namespace", "cgroup", "interface"] {
        assert!(
            removed.lines().any(|line| line.starts_with(&format!("removed {kind} "))),
            "{removed}"
        );
    }
    assert_eq!(cluster.leftovers(), [""; 0]);
    assert_eq!(clean(&["--data-dir", &directory]).ok(), "nothing to remove\n");

    cluster.restart();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/orphan", "--timeout=80s"]).ok();
    let refusal = clean(&["--data-dir", &directory]).err();
    assert!(refusal.contains(&cluster.pid().to_string()), "{refusal}");
    assert_eq!(shims(&cluster.data_dir).len(), 1);
}

#[test]
fn only_directories_of_clusters_are_cleaned() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    fs::write(directory.path().join("letters.txt"), "dear").expect("writable");
    let path = directory.path().to_str().expect("UTF-8");
    assert!(clean(&["--data-dir", path]).err().contains(path));
    assert_eq!(fs::read_dir(directory.path()).expect("readable").count(), 1);
}
