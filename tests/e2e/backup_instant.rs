//! Backups of volumes that pods write to. Needs root.

use std::process::Command;

use serde_json::{Value, json};
use tests::{Cluster, Containerd, Shell, Up, as_nobody, built, eventually, give_to_nobody, run};

use crate::backup_volumes::{start, start_pod};
use crate::pod_network::{Joined, kubectl};
use crate::rootless::{Installed, prepare_host};

/// At any instant, the first journal has as many records as the second, or one more.
const LEDGER: &str = "seq 300000 >/a/table; touch /b/ready; while true; do echo >>/a/journal; echo >>/b/journal; done";
/// Writes to the first claim too, so that a backup has to pause both pods.
const CLERK: &str = "while true; do echo >/a/next; mv /a/next /a/last; done";

fn create(cluster: &Cluster, object: &Value) {
    cluster.kubectl_with(&["create", "-f-"], &object.to_string()).ok();
}

fn claim(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
}

/// A pod that has each claim at the directory of that name.
fn start_writer(cluster: &Cluster, name: &str, claims: &[&str], script: &str) {
    let volumes: Vec<Value> = claims
        .iter()
        .map(|claim| json!({"name": claim, "persistentVolumeClaim": {"claimName": claim}}))
        .collect();
    let mounts: Vec<Value> = claims
        .iter()
        .map(|claim| json!({"name": claim, "mountPath": format!("/{claim}")}))
        .collect();
    let container = json!({"name": "c", "image": "coracle/hello:1", "command": ["sh", "-c", script], "volumeMounts": mounts});
    let spec =
        json!({"containers": [container], "volumes": volumes, "terminationGracePeriodSeconds": 0});
    create(
        cluster,
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}),
    );
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod", name, "--timeout=80s"]).ok();
}

/// `shell` gives a shell of the cluster's owner, and `binary` is within that user's reach.
fn back_up_a_ledger(cluster: &Cluster, binary: &std::path::Path, shell: fn() -> Command) {
    let home = tempfile::tempdir().expect("a temporary directory");
    give_to_nobody(home.path());
    for name in ["a", "b"] {
        create(cluster, &claim(name));
    }
    start_writer(cluster, "ledger", &["a", "b"], LEDGER);
    start_writer(cluster, "clerk", &["a"], CLERK);
    eventually("the first record", || kubectl(cluster, "exec ledger -- ls /b/journal").succeeded());
    let [first, second] =
        ["a", "b"].map(|name| cluster.field(&["pvc", name], "{.spec.volumeName}"));
    let script = format!(
        "$0 backup file >&2; for name in {first} {second}; do tar xOf file --wildcards \"*/$name/journal\" | wc -c; done"
    );
    let mut former = 0;
    for _ in 0..3 {
        let mut command = shell();
        command.args(["-ec", &script]).arg(binary).current_dir(home.path());
        let printed =
            run(command.env("HOME", home.path()).env("CORACLE_DATA_DIR", &cluster.data_dir), "")
                .ok();
        let lengths: Vec<u64> =
            printed.lines().map(|line| line.parse().expect("a number")).collect();
        assert!((lengths[1]..=lengths[1] + 1).contains(&lengths[0]), "{lengths:?}");
        assert!(lengths[0] > former, "the pod stays paused");
        former = lengths[0];
    }
    kubectl(cluster, "delete pod ledger clerk").ok();
}

#[test]
fn the_volumes_of_a_pod_are_saved_as_of_one_instant() {
    tests::isolate_run();
    back_up_a_ledger(&Up::containers().start(), &built("coracle"), || Command::new("sh"));
}

#[test]
fn the_pods_of_another_node_are_paused_too() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = start(&shell);
    let mut second = Joined::new(&cluster);
    second.start();
    kubectl(&cluster, "cordon -l kubernetes.io/hostname!=second").ok();
    back_up_a_ledger(&cluster, &built("coracle"), || Command::new("sh"));
}

#[test]
fn pods_in_containerd_are_paused_too() {
    let containerd = Containerd::start();
    back_up_a_ledger(&containerd.up().start(), &built("coracle"), || Command::new("sh"));
}

#[test]
fn pods_without_a_cgroup_are_paused_too() {
    prepare_host();
    let installed = Installed::new();
    back_up_a_ledger(&installed.up().start(), &installed.binary(), || as_nobody("sh"));
}

#[test]
fn a_paused_pod_runs_again_whichever_process_is_killed() {
    let shell = Shell::new().with_data_dir("data");
    let mut cluster = start(&shell);
    // A file in memory is compared in each pause, so a large hole makes that long.
    shell.ok("mkdir -p data/volumes; mount -t tmpfs -o mode=700 disk data/volumes");
    create(&cluster, &claim("a"));
    start_writer(&cluster, "ledger", &["a"], "while true; do echo >>/a/journal; sleep 1; done");
    shell.ok("cd data/volumes/pvc-*; truncate -s 2G hole");
    let uid = cluster.field(&["pod", "ledger"], "{.metadata.uid}");
    let is_paused = format!(
        "grep -qs 'FROZEN\\|frozen 1' $(find /sys/fs/cgroup -path '*{uid}*' -name freezer.state -o -path '*{uid}*' -name cgroup.events) /dev/null"
    );
    let length = || shell.ok("cat data/volumes/pvc-*/journal | wc -c");
    for victims in ["$backup", "$node", "$(pgrep -P $node -f janitor) $node"] {
        // The node stands still while the test looks, and the backup is repeated if the pause had ended before.
        let interrupt = format!(
            "node={}; coracle backup - >/dev/null 2>&1 & backup=$!
            until ls data/kubelet/paused/* >/dev/null 2>&1; do kill -0 $backup; done; sleep 0.05
            kill -STOP $node; trap 'kill -CONT $node || true; kill $backup || true' EXIT
            {is_paused}; kill -KILL {victims}",
            cluster.pid()
        );
        eventually("a kill during the pause", || shell.run(&interrupt).succeeded());
        if victims.contains("janitor") {
            shell.ok(&is_paused);
            cluster.kill();
            cluster.restart();
        }
        let before = length();
        eventually("the next record", || length() != before);
        if victims == "$node" {
            cluster.kill();
            cluster.restart();
            eventually("the pod's adoption", || {
                kubectl(&cluster, "exec ledger -- true").succeeded()
            });
        }
        eventually("the end of the note", || !shell.home().join("data/kubelet/paused").exists());
    }
    assert_eq!(
        cluster.field(&["pod", "ledger"], "{.status.containerStatuses[0].restartCount}"),
        "0"
    );
    shell.ok("umount -l data/volumes");
}

#[test]
fn a_volume_that_the_host_writes_to_makes_a_backup_incomplete() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = start(&shell);
    let volume = format!("data/volumes/{}", start_pod(&cluster, "db", json!({})));
    // The reading of so many files leaves the writer time, however busy the host is.
    shell.refuses(
        &format!(
            "(cd {volume}; seq 5000 | xargs touch; while true; do echo >>0; done) >/dev/null 2>&1 & trap 'kill $!' EXIT
            until test -e {volume}/0; do sleep 0.1; done; coracle backup file"
        ),
        "is not saved as of one instant",
    );
    shell.ok(&format!("tar tf file {volume}/5000"));
}

#[test]
fn a_host_path_comes_back_and_a_claim_that_is_left_out_stays() {
    let shell = Shell::new().with_data_dir("data");
    let mut cluster = start(&shell);
    let spec = json!({"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "storageClassName": "own",
        "hostPath": {"path": shell.home().join("srv/rows"), "type": "DirectoryOrCreate"}});
    create(
        &cluster,
        &json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "own"}, "spec": spec}),
    );
    let mut own = claim("a");
    own["spec"]["storageClassName"] = "own".into();
    create(&cluster, &own);
    start_writer(&cluster, "db", &["a"], "sleep 600");
    let cache = format!("data/volumes/{}", start_pod(&cluster, "cache", json!({})));
    start_pod(&cluster, "other", json!({}));
    kubectl(&cluster, "annotate pvc cache coracle.io/backup=false").ok();
    let listed = shell.ok(&format!(
        "echo saved >srv/rows/file; touch {cache}/later; coracle backup file >&2; tar tf file"
    ));
    assert!(!listed.contains(&cache), "{listed}");

    shell.ok("rm -r srv; coracle restore file --volumes --no-wait");
    assert_eq!(shell.ok("cat srv/rows/file"), "saved");
    cluster.stop().ok();
    shell.ok(&format!("rm -r srv; coracle restore file --force; test -e {cache}/later; test ! -e data/volumes/pv_*"));
    assert_eq!(shell.ok("cat srv/rows/file"), "saved");
}

#[test]
fn a_place_without_room_for_a_volume_gets_all_else() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = start(&shell);
    let volume = start_pod(&cluster, "db", json!({}));
    shell.ok("mkdir small; mount -t tmpfs -o size=20m disk small; coracle backup --repository small/series");
    shell.ok(&format!("head -c 30M /dev/urandom >data/volumes/{volume}/rows"));
    for place in ["small/file", "--repository small/series"] {
        shell.refuses(&format!("coracle backup {place}"), "has too little room");
    }
    shell.ok("tar tf small/file store.db; coracle backup ls --repository small/series | grep incomplete; umount small");
}
