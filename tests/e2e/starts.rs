//! Starts on a host that has changed: a cluster that has run starts without its inputs, and never pretends.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use serde_json::{Value, json};
use tests::{Cluster, Content, Shell, Up, eventually, run, until, write_oci};

/// The reasons of the problems of `coracle status` that are about manifests and images.
fn faults(cluster: &Cluster) -> Vec<String> {
    let mut status = tests::coracle();
    let told = run(status.args(["status", "-o", "json", "--data-dir"]).arg(&cluster.data_dir), "");
    let report: Value = serde_json::from_str(&told.stdout).expect("JSON");
    let problems = report["problems"].as_array().expect("a list").iter();
    let reasons = problems.filter_map(|problem| problem["reason"].as_str().map(str::to_owned));
    reasons.filter(|reason| reason.starts_with("Manifest") || reason == "ImageNotLoaded").collect()
}

fn await_faults(cluster: &Cluster, expected: &[&str]) {
    until("the faults", || match faults(cluster) {
        found if found == expected => Ok(()),
        found => Err(found),
    });
}

fn write_map(folder: &Path, name: &str, value: &str) {
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name},
        "immutable": name == "fixed", "data": {"k": value},
    });
    fs::write(folder.join(format!("{name}.yaml")), map.to_string()).expect("written");
}

#[test]
fn only_a_first_start_fails_on_a_manifest_and_later_ones_follow_the_files() {
    let [folder, home] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    let (folder, data_dir) = (folder.path(), home.path().join("data"));
    let up = Up::bare().arg(format!("--apply={}", folder.display()));
    write_map(folder, "Capital", "1");
    for _ in 0..2 {
        assert!(run(&mut up.command(&data_dir), "").err().contains("cannot apply"));
    }
    fs::remove_file(folder.join("Capital.yaml")).expect("removed");
    write_map(folder, "fixed", "1");
    let mut cluster = up.start_in(&data_dir);
    let has = |cluster: &Cluster, name: &str, value: &str| {
        cluster.field(&["--ignore-not-found", "configmap", name], "{.data.k}") == value
    };
    write_map(folder, "new", "1");
    eventually("a new file is applied", || has(&cluster, "new", "1"));

    cluster.stop();
    write_map(folder, "fixed", "2");
    fs::write(folder.join("tab.yaml"), "a:\n\tb: [").expect("written");
    write_map(folder, "new", "2");
    cluster.restart();
    assert!(has(&cluster, "new", "2"));
    assert_eq!(faults(&cluster), ["ManifestUnreadable", "ManifestRefused"]);
    eventually("the events", || {
        let events = cluster.field(&["events"], "{.items[*].message}");
        events.contains("tab.yaml") && events.contains("fixed.yaml: ConfigMap fixed")
    });

    fs::remove_file(folder.join("new.yaml")).expect("removed");
    write_map(folder, "tab", "1");
    cluster.kubectl(&["delete", "configmap", "fixed", "--wait=false"]).ok();
    await_faults(&cluster, &[]);
    assert!(has(&cluster, "fixed", "2") && has(&cluster, "tab", "1") && has(&cluster, "new", "2"));
}

#[test]
fn a_manifest_waits_for_the_deletion_of_the_former_object() {
    let folder = tempfile::tempdir().expect("a directory");
    write_map(folder.path(), "map", "1");
    let cluster = Up::bare().arg(format!("--apply={}", folder.path().display())).start();
    let set_finalizers = |list: Value| {
        let patch = json!({"metadata": {"finalizers": list}}).to_string();
        cluster.kubectl(&["patch", "configmap", "map", "--type=merge", "-p", &patch]).ok();
    };
    let value = || cluster.field(&["--ignore-not-found", "configmap", "map"], "{.data.k}");
    set_finalizers(json!(["example.com/slow"]));
    cluster.kubectl(&["delete", "configmap", "map", "--wait=false"]).ok();

    write_map(folder.path(), "map", "2");
    await_faults(&cluster, &["ManifestRefused"]);
    assert_eq!(value(), "1");
    set_finalizers(Value::Null);
    eventually("the manifest is applied", || value() == "2");
}

/// Needs root.
#[test]
fn a_missing_or_damaged_archive_is_loaded_once_it_is_mended() {
    let folder = tempfile::tempdir().expect("a directory");
    let archive = folder.path().join("app.tar");
    let write = |name| {
        let files = [Content { path: "marker", mode: 0o644, bytes: b"" }];
        write_oci(&archive, name, &json!({}), &files).expect("writable");
    };
    let up = Up::containers().arg(format!("--image={}", archive.display()));
    assert!(run(&mut up.command(&folder.path().join("data")), "").err().contains("app.tar"));
    write("app:1");
    let mut cluster = up.start();
    cluster.stop();
    fs::remove_file(&archive).expect("removed");
    cluster.restart();
    assert_eq!(faults(&cluster), ["ImageNotLoaded"]);
    cluster.stop();
    fs::write(&archive, "damaged").expect("written");
    cluster.restart();
    assert_eq!(faults(&cluster), ["ImageNotLoaded"]);
    write("app:2");
    await_faults(&cluster, &[]);
    let mut list = tests::coracle();
    let images = run(list.args(["image", "ls", "--data-dir"]).arg(&cluster.data_dir), "").ok();
    assert!(images.contains("app:2"), "{images}");
}

/// Needs root.
#[test]
fn no_role_simulates_pods_on_a_host_without_containers() {
    let shell = Shell::new();
    shell.ok("coracle up -d; coracle down");
    let without_memory =
        "mount -t tmpfs none /sys/fs/cgroup; echo cpu io pids >/sys/fs/cgroup/cgroup.controllers";
    let refusal = |line: &str| {
        shell.ok(&format!(
            "unshare -m sh -c '{without_memory}; timeout 60 env {line}' 2>&1 || echo status $?"
        ))
    };
    shell.ok("mkdir agent; cp /var/lib/coracle/format agent; touch agent/bootstrap.kubeconfig");
    for line in [
        "coracle up",
        "coracle up --data-dir first",
        "coracle up -d --cluster several --nodes 3",
        "coracle cluster create named",
        "coracle server --data-dir new",
        "coracle agent --data-dir agent",
        "NOTIFY_SOCKET=/run/none coracle up --data-dir service",
    ] {
        let told = refusal(line);
        assert!(
            told.contains("cgroup_enable=memory")
                && told.contains("--runtime hollow")
                && told.ends_with("status 1"),
            "{line}: {told}"
        );
    }
}

/// Needs root.
#[test]
fn several_nodes_are_real_unless_their_cluster_has_only_simulated() {
    let shell = Shell::new();
    let runtimes = |start: &str| {
        let field = "{.items[*].status.nodeInfo.containerRuntimeVersion}";
        shell.ok(&format!(
            "coracle {start} >&2; kubectl get nodes -o 'jsonpath={field}' | sed 's/:[^ ]*//g'"
        ))
    };
    assert_eq!(runtimes("up -d --cluster real --nodes 2"), "coracle coracle");
    shell.ok("coracle rm --force real; coracle up -d --runtime hollow");
    assert_eq!(runtimes("up -d --nodes 2 --max-pods 7").split(' ').next(), Some("hollow"));
    assert!(shell.ok("coracle up -d --nodes 2 --max-pods 7").contains("runs already"));
    assert!(shell.ok("coracle cluster set coracle --unset runtime").contains("--runtime=hollow"));
    shell.ok("coracle cluster set coracle -- --runtime containers --nodes 1");
    tests::eventually("one real node", || runtimes("up -d") == "coracle");
}

/// Needs root.
#[test]
fn a_cluster_that_has_run_does_not_begin_anew_without_its_store() {
    let shell = Shell::new();
    let data_dir = shell.home().join("data");
    Up::bare().start_in(&data_dir).stop();
    shell.ok("mv data/store away; mkdir data/store");
    for role in ["up", "server"] {
        shell.refuses(
            &format!("timeout 60 coracle {role} --runtime none --data-dir data"),
            "has no store now",
        );
    }
    shell.ok("rm data/cluster-id");
    Up::bare().start_in(&data_dir).stop();

    shell.ok("coracle up -d --cluster x --runtime none; coracle down x; rm -r clusters/x/data/*");
    shell.refuses("coracle start x", "mount its disk");
    shell.ok("coracle rm x; test ! -e clusters/x");
}

/// Needs root.
#[test]
fn a_service_that_has_had_data_does_not_begin_anew_without_it() {
    let shell = Shell::new().with_data_dir("disk/data");
    shell.ok("mkdir -p /etc/systemd/system
        coracle install --print up --runtime none >/etc/systemd/system/coracle-up.service");
    let unit = shell.ok("cat /etc/systemd/system/coracle-up.service");
    for line in ["Type=notify", "TimeoutStartSec=infinity", "Restart=always"] {
        assert!(unit.lines().any(|own| own == line), "{line}: {unit}");
    }
    let data_dir = shell.home().join("disk/data");
    Up::bare().start_in(&data_dir).stop();
    shell.ok("mv disk away");
    let told = shell.ok("timeout 60 coracle up --runtime none 2>&1 || echo status $?");
    assert!(told.contains("mount its disk") && told.ends_with("status 1"), "{told}");
    shell.ok("test ! -e disk; mv away disk");
    Up::bare().start_in(&data_dir).stop();
    shell.ok("rm -r disk /etc/coracle/up.data-dir");
    Up::bare().start_in(&data_dir).stop();
    shell.ok("rm /etc/systemd/system/coracle-up.service");
}

#[test]
fn the_service_manager_hears_of_a_ready_cluster() {
    let folder = tempfile::tempdir().expect("a directory");
    let path = folder.path().join("notify");
    let socket = UnixDatagram::bind(&path).expect("a new name");
    socket.set_nonblocking(true).expect("a socket");
    let _cluster = Up::bare().env("NOTIFY_SOCKET", path).start();
    let mut message = [0; 64];
    let length = until("the notification", || socket.recv(&mut message));
    assert_eq!(&message[..length], b"READY=1");
}

/// Needs root.
#[test]
fn no_lock_of_another_user_keeps_a_cluster_from_starting() {
    let up = Up::containers();
    // Any user can open this file.
    let namespace = fs::File::open("/proc/thread-self/ns/net").expect("readable");
    namespace.lock().expect("a new namespace");
    let cluster = up.start();
    let tag = tests::tag(&cluster.data_dir).expect("a network");
    for name in ["host.lock".to_owned(), format!("clusters/{tag}.json")] {
        let file = fs::metadata(Path::new("/run/coracle").join(&name)).expect(&name);
        assert_eq!(std::os::unix::fs::MetadataExt::mode(&file) & 0o077, 0, "{name}");
    }
}

#[test]
fn a_store_in_memory_leaves_no_claim_on_its_directory() {
    let mut first = Up::bare().arg("--memory").start();
    first.stop();
    Up::bare().start_in(&first.data_dir).kubectl(&["get", "namespace", "default"]).ok();
}
