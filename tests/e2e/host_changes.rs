//! A host that changes under its cluster: address, name servers, name, the data directory's place, clock,
//! sleep. Needs root.

use std::fs;
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::sched::CloneFlags;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, sethostname};
use serde_json::json;
use tempfile::TempDir;
use tests::{
    Answer, Clock, Cluster, HOST_ADDRESS, Namespace, Process, Up, container_processes, coracle,
    eventually, give_to_nobody, install, ip, isolate_network, isolate_run, kubectl,
    require_user_namespaces, run, unshare, until,
};

const NEW_ADDRESS: &str = "203.0.113.7";
const HOUR: i64 = 3600;
const YEAR: i64 = 365 * 24 * HOUR;
const ADDRESS: &str = "{.items[0].status.addresses[0].address}";
const TOKEN: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";

fn directory() -> TempDir {
    tempfile::tempdir().expect("a temporary directory can be made")
}

#[track_caller]
fn prints(wanted: &str, command: impl Fn() -> Answer) {
    until(wanted, || match command() {
        answer if answer.succeeded() => {
            Some(answer.ok()).filter(|text| text.trim() != wanted).map_or(Ok(()), Err)
        }
        answer => Err(answer.err()),
    });
}

#[track_caller]
fn shows(cluster: &Cluster, object: &str, path: &str, wanted: &str) {
    prints(wanted, || cluster.kubectl(&["get", object, "-o", &format!("jsonpath={path}")]));
}

#[track_caller]
fn in_pod(cluster: &Cluster, script: &str, wanted: &str) {
    prints(wanted, || cluster.kubectl(&["exec", "p", "--", "sh", "-c", script]));
}

/// The pod `p`, with a claim at /data.
fn create_pod(cluster: &Cluster) {
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
    });
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": {
        "terminationGracePeriodSeconds": 1,
        "containers": [{
            "name": "main", "image": "coracle/hello:1",
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        }],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    }});
    for object in [claim, pod] {
        cluster.kubectl_with(&["apply", "-f", "-"], &object.to_string()).ok();
    }
    shows(cluster, "pod/p", "{.status.phase}", "Running");
}

fn without_root(binary: &TempDir) -> Up {
    give_to_nobody(binary.path());
    Up::auto().as_nobody(install(binary.path()))
}

fn join_network(address: &str) {
    ip(&format!(
        "address flush dev host0\naddress add {address}/24 dev host0\nroute replace default dev host0"
    ));
}

#[track_caller]
fn has_address(cluster: &Cluster, address: &str) {
    shows(cluster, "nodes", ADDRESS, address);
    shows(cluster, "pod/p", "{.status.hostIP}", address);
    in_pod(cluster, "hostname", "p");
    let server = cluster.addresses()["apiserver"].as_str().expect("a URL").to_owned();
    let server = format!("--server={}", server.replace("127.0.0.1", address));
    prints("ok", || cluster.kubectl(&[&server, "get", "--raw", "/livez"]));
    if address != "127.0.0.1" {
        shows(cluster, "endpointslice/kubernetes", "{.endpoints[*].addresses[*]}", address);
    }
    until("the API from the pod", || {
        let service = SocketAddr::from(([10, 96, 0, 1], 443));
        network_of_pod(cluster)
            .enter(|| TcpStream::connect_timeout(&service, Duration::from_secs(1)))
    });
}

fn network_of_pod(cluster: &Cluster) -> Namespace {
    let id = cluster.field(&["pod/p"], "{.status.containerStatuses[0].containerID}");
    let mut pids = container_processes(&id);
    // Without root there may be no cgroup to tell; a shim's children are in the pod.
    for shim in tests::shims(&cluster.data_dir) {
        let children = fs::read_to_string(format!("/proc/{shim}/task/{shim}/children"));
        pids.extend(children.expect("a shim").split_whitespace().flat_map(str::parse::<i32>));
    }
    Namespace::of_process(pids.first().expect("a process of the pod"))
}

fn follows_the_address(up: &Up) {
    let cluster = up.clone().on_all_addresses().start();
    create_pod(&cluster);
    has_address(&cluster, HOST_ADDRESS);
    ip("address flush dev host0");
    has_address(&cluster, "127.0.0.1");
    join_network(NEW_ADDRESS);
    has_address(&cluster, NEW_ADDRESS);
    assert!(cluster.kubectl(&["get", "--raw", "/api"]).ok().contains(NEW_ADDRESS));
    assert!(!cluster.log().contains("may not reach the API"), "{}", cluster.log());
    shows(&cluster, "pod/p", "{.status.containerStatuses[0].restartCount}", "0");
}

#[test]
fn a_cluster_follows_its_host_out_of_one_network_and_into_another() {
    follows_the_address(&Up::containers());
}

#[test]
fn a_cluster_without_root_follows_its_host_too() {
    require_user_namespaces();
    follows_the_address(&without_root(&directory()));
}

#[test]
fn a_cluster_that_starts_without_a_network_takes_its_address_and_name_server_later() {
    let (up, files) = (Up::containers().on_all_addresses(), directory());
    let resolver = files.path().join("resolv.conf");
    fs::write(&resolver, "").expect("writable");
    isolate_run();
    run(Command::new("mount").arg("--bind").arg(&resolver).arg("/etc/resolv.conf"), "").ok();
    ip("address flush dev host0");
    let cluster = up.start();
    create_pod(&cluster);
    has_address(&cluster, "127.0.0.1");
    join_network(NEW_ADDRESS);
    fs::write(&resolver, format!("nameserver {NEW_ADDRESS}\n")).expect("writable");
    has_address(&cluster, NEW_ADDRESS);
    let upstream = UdpSocket::bind((NEW_ADDRESS, 53)).expect("the test's own network");
    std::thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((length, client)) = upstream.recv_from(&mut query) {
            let name = query[12..length].iter().position(|byte| *byte == 0).expect("a question");
            let header = [0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
            let record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 192, 0, 2, 9];
            let answer = [&query[..2], &header, &query[12..12 + name + 5], &record].concat();
            upstream.send_to(&answer, client).expect("sent");
        }
    });
    in_pod(&cluster, "nslookup far.test. | grep 192.0.2.9 | wc -l", "1");
}

#[test]
fn a_server_and_its_agent_follow_their_hosts_and_the_agent_its_directory() {
    let (files, other) = (directory(), Namespace::host(2));
    let start = |line: &str| {
        let mut command = coracle();
        command.current_dir(&files).args(line.split(' ')).arg("--log-level=error");
        let process = Process::start(command);
        process.next_line().expect("it has started");
        process
    };
    let ask = |line: &str| {
        let (config, words) = (files.path().join("s/admin.kubeconfig"), line.split(' '));
        run(&mut kubectl(&config, files.path(), &words.collect::<Vec<_>>()), "")
    };
    let _server = start("server --runtime=none --data-dir=s");
    let agent = other.enter(|| {
        start(&format!(
            "agent --runtime=hollow --node-name=a --data-dir=a --token-file=s/agent-token \
             --server=https://{HOST_ADDRESS}:6443"
        ))
    });
    let reaches_agent_at = |address: &str| {
        prints(address, || ask(&format!("get nodes -o jsonpath={ADDRESS}")));
        until("the kubelet's API", || {
            let answer = ask("get --raw /api/v1/nodes/a/proxy/pods --request-timeout=5s");
            answer.succeeded().then_some(()).ok_or(answer)
        });
    };
    other.enter(|| {
        ip("address flush dev eth0\naddress add 198.51.100.9/24 dev eth0\nroute add default dev eth0")
    });
    reaches_agent_at("198.51.100.9");

    drop(agent);
    fs::rename(files.path().join("a"), files.path().join("b")).expect("moved");
    // The kubeconfig alone must lead to its certificate.
    fs::remove_file(files.path().join("b/bootstrap.kubeconfig")).expect("written by the agent");
    join_network("198.51.100.8");
    prints("198.51.100.8", || {
        ask("get endpointslice kubernetes -o jsonpath={.endpoints[*].addresses[*]}")
    });
    let kubeconfig = files.path().join("b/kubelet.kubeconfig");
    let text = fs::read_to_string(&kubeconfig).expect("written by the agent");
    fs::write(&kubeconfig, text.replace(HOST_ADDRESS, "198.51.100.8")).expect("writable");
    let _agent = other.enter(|| start("agent --runtime=hollow --data-dir=b"));
    reaches_agent_at("198.51.100.9");
}

fn name_host(name: &str) {
    unshare(CloneFlags::CLONE_NEWUTS);
    sethostname(name).expect("the test's own");
}

#[test]
fn a_directory_keeps_its_node_under_a_new_host_name_and_a_restored_one_takes_the_new_name() {
    name_host("first");
    let (up, files) = (Up::containers(), directory());
    let mut cluster = up.start();
    create_pod(&cluster);
    in_pod(&cluster, "echo kept > /data/file", "");
    for (host, has_record) in [("second", true), ("third", false)] {
        cluster.kubectl(&["delete", "pod", "p"]).ok();
        cluster.stop().ok();
        if !has_record {
            fs::remove_file(cluster.data_dir.join("node-name")).expect("recorded");
        }
        name_host(host);
        cluster.restart();
        create_pod(&cluster);
        shows(&cluster, "nodes", "{.items[*].metadata.name}", "first");
        in_pod(&cluster, "cat /data/file", "kept");
    }
    cluster.kubectl(&["delete", "pod", "p"]).ok();
    cluster.kubectl(&["create", "deployment", "web", "--image=coracle/hello:1"]).ok();
    cluster.kubectl(&["run", "bare", "--image=coracle/hello:1"]).ok();
    shows(&cluster, "pods", "{.items[*].status.phase}", "Running Running");
    let (backup, restored) = (files.path().join("backup.tar.gz"), files.path().join("data"));
    let operate = |words: &[&str], data_dir: &Path| {
        run(coracle().args(words).arg(&backup).arg("--data-dir").arg(data_dir), "").ok()
    };
    operate(&["backup", "--volumes"], &cluster.data_dir);
    drop(cluster);
    operate(&["restore"], &restored);
    let cluster = up.start_in(&restored);
    let left_behind = "--field-selector=spec.nodeName=first,status.phase=Running";
    assert_eq!(cluster.kubectl(&["get", "pods", "-oname", left_behind]).ok().trim(), "");
    create_pod(&cluster);
    shows(&cluster, "nodes", "{.items[*].metadata.name}", "third");
    in_pod(&cluster, "cat /data/file", "kept");
}

fn follows_its_directory(up: &Up) {
    let mut cluster = up.start();
    create_pod(&cluster);
    in_pod(&cluster, "echo kept > /data/file", "");
    let job = [
        "run",
        "done",
        "--image=coracle/hello:1",
        "--restart=Never",
        "--command",
        "--",
        "echo",
        "said",
    ];
    cluster.kubectl(&job).ok();
    shows(&cluster, "pod/done", "{.status.phase}", "Succeeded");
    for (place, is_killed) in [("after-kill", true), ("after-stop", false)] {
        match is_killed {
            true => cluster.kill(),
            false => drop(cluster.stop().ok()),
        }
        let (old, new) = (cluster.data_dir.clone(), cluster.data_dir.with_file_name(place));
        fs::rename(&old, &new).expect("moved");
        cluster.data_dir = new;
        cluster.restart();
        in_pod(&cluster, "cat /data/file", "kept");
        prints("said", || cluster.kubectl(&["logs", "done"]));
        assert_eq!(tests::shims(&old), [0; 0]);
        assert!(!old.exists(), "nothing is written to the former place");
    }
    cluster.kubectl(&["delete", "pod/p", "pvc/data"]).ok();
    eventually("the volume's removal", || {
        let mut entries = fs::read_dir(cluster.data_dir.join("volumes")).expect("there");
        entries.all(|entry| entry.expect("readable").file_name() == ".bin")
    });
    shows(&cluster, "pv", "{.items[*].metadata.name}", "");
    cluster.stop().ok();
    let new = cluster.data_dir.with_file_name("with-bin");
    fs::rename(&cluster.data_dir, &new).expect("moved");
    cluster.data_dir = new;
    cluster.restart();
    run(coracle().args(["undo", "pvc/data", "--yes", "--data-dir"]).arg(&cluster.data_dir), "")
        .ok();
    create_pod(&cluster);
    in_pod(&cluster, "cat /data/file", "kept");
}

#[test]
fn a_moved_directory_keeps_its_pods_logs_and_volumes() {
    follows_its_directory(&Up::containers());
}

#[test]
fn a_moved_directory_keeps_them_without_root_too() {
    require_user_namespaces();
    follows_its_directory(&without_root(&directory()));
}

#[test]
fn a_clock_that_was_wrong_at_the_first_start_locks_nobody_out() {
    let clock = Clock::shifted_by(0);
    for (shift, restarts) in
        [(2 * HOUR, true), (-30 * YEAR, true), (20 * YEAR, false), (-30 * YEAR, false)]
    {
        clock.shift(shift);
        let mut cluster = clock.of(Up::hollow()).start();
        let key = fs::read(cluster.data_dir.join("pki/ca.key")).expect("made");
        assert!(cluster.kubectl(&["get", "--raw", "/livez"]).err().contains("x509"));
        if restarts {
            cluster.stop().ok();
        }
        clock.shift(0);
        if restarts {
            cluster.restart();
        }
        prints("ok", || cluster.kubectl(&["get", "--raw", "/livez"]));
        eventually("the store", || cluster.ctl(&["put", "k", "v"]).succeeded());
        assert_eq!(fs::read(cluster.data_dir.join("pki/ca.key")).expect("kept"), key);
    }
}

#[test]
fn tokens_of_pods_are_renewed_after_a_sleep_and_after_a_step_back() {
    let clock = Clock::shifted_by(0);
    let cluster = clock.of(Up::containers()).start();
    create_pod(&cluster);
    let token = || cluster.kubectl(&["exec", "p", "--", "cat", TOKEN]).ok();
    let pid = Pid::from_raw(cluster.pid().try_into().expect("pids are small"));
    for shift in [30 * HOUR, 0] {
        let former = token();
        kill(pid, Signal::SIGSTOP).expect("our own child");
        clock.shift(shift);
        kill(pid, Signal::SIGCONT).expect("our own child");
        eventually("another token", || token() != former);
        let review = json!({
            "apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
            "spec": {"token": token()},
        });
        let review =
            cluster.kubectl_with(&["create", "-o", "json", "-f", "-"], &review.to_string());
        assert_eq!(review.json()["status"]["authenticated"], true, "after a shift to {shift}");
    }
    shows(&cluster, "pod/p", "{.status.containerStatuses[0].restartCount}", "0");
}

#[test]
fn a_node_that_was_taken_for_lost_says_that_it_is_ready() {
    isolate_network();
    let cluster = Up::hollow().start();
    let node = cluster.field(&["nodes"], "{.items[0].metadata.name}");
    let lost = json!({"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}});
    cluster
        .kubectl(&["patch", "node", &node, "--subresource=status", "-p", &lost.to_string()])
        .ok();
    cluster.kubectl(&["wait", "--for=condition=Ready", "node", &node, "--timeout=80s"]).ok();
}
