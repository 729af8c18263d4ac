//! Running pods when `up` stops or is killed, and clusters side by side. Needs root.

use std::collections::BTreeMap;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tests::{Cluster, Process, Up, container_processes, eventually, get, shims, until};

fn serving(name: &str) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name},
        "spec": {
            "terminationGracePeriodSeconds": 5,
            "containers": [{"name": "main", "image": "coracle/hello:1"}],
        },
    })
}

#[track_caller]
fn create(cluster: &Cluster, names: &[&str]) {
    for name in names {
        cluster.kubectl_with(&["create", "-f", "-"], &serving(name).to_string()).ok();
    }
    all_ready(cluster);
}

#[track_caller]
fn all_ready(cluster: &Cluster) {
    cluster.kubectl(&["wait", "--for=condition=Ready", "pods", "--all", "--timeout=80s"]).ok();
}

/// Container id, restart count and IP of each pod.
fn containers(cluster: &Cluster) -> BTreeMap<String, (String, i64, String)> {
    let list = cluster.kubectl(&["get", "pods", "-o", "json"]).json();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    list["items"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|pod| {
            let container = &pod["status"]["containerStatuses"][0];
            let restarts = container["restartCount"].as_i64().unwrap_or(-1);
            let facts = (text(&container["containerID"]), restarts, text(&pod["status"]["podIP"]));
            (text(&pod["metadata"]["name"]), facts)
        })
        .collect()
}

fn end(pid: i32) {
    kill(Pid::from_raw(pid), Signal::SIGKILL).expect("it runs");
}

#[test]
fn pods_outlive_kill_9_and_are_adopted() {
    let mut cluster = Up::containers().start();
    create(&cluster, &["one", "two"]);
    let before = containers(&cluster);
    cluster.kill();
    for (name, (_, _, ip)) in &before {
        let answer = get(&format!("{ip}:8080")).expect("it runs on");
        assert_eq!(answer.body, format!("hello from {name} at {ip}\n"));
    }
    cluster.restart();
    // Once the new kubelet has started a pod, it has also reported the others.
    create(&cluster, &["three"]);
    let mut after = containers(&cluster);
    after.remove("three").expect("just made");
    assert_eq!(after, before, "same containers, same addresses, no restarts");
    assert_eq!(shims(&cluster.data_dir).len(), 3, "one for each pod");
    for (name, (id, _, ip)) in &before {
        assert_eq!(container_processes(id).len(), 1, "{name}");
        assert!(get(&format!("{ip}:8080")).is_ok());
    }
    let logs = cluster.kubectl(&["logs", "one"]).ok();
    assert_eq!(logs.matches("one listens on port 8080").count(), 1, "{logs}");
    assert!(logs.matches("GET / 200").count() >= 2, "what came in between too: {logs}");
    let follow = Process::start(cluster.kubectl_command(&["logs", "-f", "--tail=0", "two"]));
    let address = format!("{}:8080", before["two"].2);
    until("a line of the adopted container", || {
        get(&address).expect("it serves");
        follow.try_line().ok_or("none yet")
    });
    cluster.kubectl(&["delete", "pod", "one", "--timeout=80s"]).ok();
    eventually("its shim's end", || shims(&cluster.data_dir).len() == 2);
}

#[test]
fn containers_that_died_meanwhile_are_replaced() {
    let mut cluster = Up::containers().start();
    create(&cluster, &["container", "shim", "kept"]);
    let before = containers(&cluster);
    let shims_before = shims(&cluster.data_dir);
    cluster.kill();
    // Kills the program of one pod, and the shim of another with all its processes.
    for pid in container_processes(&before["container"].0) {
        end(pid);
    }
    let parent = container_processes(&before["shim"].0).first().copied().and_then(shim_above);
    end(parent.filter(|pid| shims_before.contains(pid)).expect("a container is its shim's child"));
    cluster.restart();
    until("replacements", || {
        let after = containers(&cluster);
        let replaced = ["container", "shim"].iter().all(|name| {
            let (id, _, ip) = &after[*name];
            *id != before[*name].0
                && get(&format!("{ip}:8080"))
                    .is_ok_and(|answer| answer.body == format!("hello from {name} at {ip}\n"))
        });
        replaced.then_some(()).ok_or(after)
    });
    all_ready(&cluster);
    let after = containers(&cluster);
    assert_eq!(after["kept"], before["kept"]);
    assert_eq!(after["container"].1, 1, "one restart");
    eventually("the end of what was replaced", || {
        container_processes(&before["shim"].0).is_empty() && shims(&cluster.data_dir).len() == 3
    });
}

/// The parent of a process.
fn shim_above(pid: i32) -> Option<i32> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("PPid:"))?.trim().parse().ok()
}

#[test]
fn ctrl_c_ends_every_pod_and_leaves_nothing() {
    let mut cluster = Up::containers().start();
    create(&cluster, &["one", "two"]);
    let before = containers(&cluster);
    assert!(cluster.leftovers().len() > 4, "{:?}", cluster.leftovers());
    let stopped = cluster.stop();
    assert_eq!(stopped.code, Some(0), "{stopped:?}");
    assert_eq!(cluster.leftovers(), [""; 0]);
    // The Pod objects still exist.
    cluster.restart();
    until("the pods' return", || {
        let after = containers(&cluster);
        let back = after
            .iter()
            .all(|(name, (id, _, ip))| *id != before[name].0 && get(&format!("{ip}:8080")).is_ok());
        back.then_some(()).ok_or(after)
    });
    all_ready(&cluster);
}

#[test]
fn an_ephemeral_cluster_takes_its_pods_along() {
    let mut cluster = Up::containers().ephemeral().start();
    let tag = tests::tag(&cluster.data_dir).expect("a node with a pod network");
    cluster.kubectl_with(&["create", "-f", "-"], &serving("brief").to_string()).ok();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/brief", "--timeout=80s"]).ok();
    cluster.end(&[Signal::SIGTERM]).ok();
    assert_eq!(tests::leftovers(&cluster.data_dir, &tag), [""; 0]);
    assert_eq!(cluster.files(), 0);
}

#[test]
fn clusters_on_one_machine_are_isolated() {
    // Before any thread starts, so that all clusters share it.
    tests::isolate_network();
    let clusters: Vec<Cluster> = std::thread::scope(|scope| {
        let starting: Vec<_> = (0..3).map(|_| scope.spawn(|| Up::containers().start())).collect();
        starting.into_iter().map(|one| one.join().expect("it starts")).collect()
    });
    let mut addresses = Vec::new();
    for cluster in &clusters {
        create(cluster, &["same"]);
        addresses.push(containers(cluster)["same"].2.clone());
    }
    for ip in &addresses {
        let answer = get(&format!("{ip}:8080")).expect("it serves");
        assert_eq!(answer.body, format!("hello from same at {ip}\n"));
    }
    let ranges: std::collections::BTreeSet<_> =
        addresses.iter().map(|ip| ip.rsplit_once('.').expect("an IPv4 address").0).collect();
    assert_eq!(ranges.len(), 3, "{addresses:?}");
}

#[test]
fn a_range_that_was_taken_meanwhile_is_chosen_anew() {
    let mut first = Up::containers().start();
    create(&first, &["same"]);
    let before = containers(&first)["same"].2.clone();
    first.stop();
    // The second cluster takes the range that is free now.
    let second = Up::containers().start();
    create(&second, &["same"]);
    first.restart();
    until("the pod's return", || {
        let (_, _, ip) = containers(&first)["same"].clone();
        get(&format!("{ip}:8080"))
    });
    all_ready(&first);
    let (ours, theirs) =
        (containers(&first)["same"].2.clone(), containers(&second)["same"].2.clone());
    assert_ne!(ours, theirs, "{before}");
}
