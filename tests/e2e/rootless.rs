//! `coracle up` of a user who is not root: real containers where the kernel allows them. Needs root, to become
//! that user.
//!
//! Each test has a network of its own, so that a cluster can listen where its pods reach it.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use nix::sched::CloneFlags;
use nix::sys::signal::Signal;
use serde_json::json;
use tempfile::TempDir;
use tests::{
    Answer, Cluster, Process, Up, as_nobody, eventually, get, give_to_nobody, install,
    require_user_namespaces, run, sharing_users_with, shims, unshare, until,
};

use super::{clean, services};

/// Address of the host in the test's network.
const HOST: &str = "192.0.2.1";
const HOST_PORT: u16 = 8081;

/// The binary where every user reaches it.
pub struct Installed(TempDir);

impl Installed {
    pub fn new() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be made");
        fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).expect("our own");
        install(directory.path());
        Self(directory)
    }

    pub fn binary(&self) -> PathBuf {
        self.0.path().join("coracle")
    }

    pub fn up(&self) -> Up {
        Up::auto().as_nobody(self.binary()).on_all_addresses()
    }

    /// Runs `coracle clean` with arguments.
    pub fn clean(&self, args: &[&str]) -> Answer {
        run(as_nobody(self.binary()).arg("clean").args(args), "")
    }
}

/// Moves this thread, and what it starts, into a new network, and requires user namespaces.
pub fn prepare_host() {
    unshare(CloneFlags::CLONE_NEWNET);
    for args in [&["link", "set", "lo", "up"][..], &["address", "add", HOST, "dev", "lo"]] {
        run(Command::new("ip").args(args), "").ok();
    }
    require_user_namespaces();
}

fn create(cluster: &Cluster, name: &str, host_port: Option<u16>) {
    let pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name},
        "spec": {
            "containers": [{
                "name": "main",
                "image": "coracle/hello:1",
                "ports": [{"containerPort": 8080, "hostPort": host_port}],
                "readinessProbe": {"httpGet": {"path": "/", "port": 8080}, "periodSeconds": 1},
                "resources": {"limits": {"memory": "32Mi"}},
                "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}],
            }],
            "volumes": [{"name": "scratch", "emptyDir": {"medium": "Memory"}}],
        },
    });
    cluster.kubectl_with(&["create", "-f", "-"], &pod.to_string()).ok();
    let pod = format!("pod/{name}");
    cluster.kubectl(&["wait", "--for=condition=Ready", &pod, "--timeout=80s"]).ok();
}

/// The output of curl in a pod's network. Any will do: the pods of the user are on one node.
fn curl_in_a_pod(cluster: &Cluster, url: &str) -> String {
    let shim = shims(&cluster.data_dir)[0];
    let children = fs::read_to_string(format!("/proc/{shim}/task/{shim}/children"));
    let children = children.expect("a running shim");
    let pause = children.split(' ').next().expect("a pause process");
    let mut command = as_nobody("nsenter");
    command.args(["--target", pause, "--user", "--preserve-credentials", "--net"]);
    command.args(["curl", "--silent", "--show-error", "--insecure", "--max-time", "10", url]);
    run(&mut command, "").ok()
}

#[test]
fn pods_run_without_root() {
    prepare_host();
    let installed = Installed::new();
    let mut cluster = installed.up().start();
    assert_eq!(cluster.field(&["nodes"], "{..nodeInfo.runningInUserNamespace}"), "true");
    create(&cluster, "web", Some(HOST_PORT));
    create(&cluster, "other", None);
    let ip = |name: &str| cluster.field(&["pod", name], "{.status.podIP}");
    let (web, other) = (ip("web"), ip("other"));
    let hello = format!("hello from web at {web}\n");
    let answer = || get(&format!("{HOST}:{HOST_PORT}")).map(|answer| answer.body);
    assert_eq!(answer().expect("an answer"), hello);
    assert!(cluster.kubectl(&["logs", "web"]).ok().contains("GET / 200"));

    assert_eq!(super::streams::sh(&cluster, "other", &format!("wget -qO- {web}:8080")).ok(), hello);
    assert_eq!(
        cluster.kubectl(&["get", "--raw", "/api/v1/namespaces/default/pods/web/proxy/"]).ok(),
        hello
    );

    // Pods reach each other and the API.
    assert_eq!(curl_in_a_pod(&cluster, &format!("http://{web}:8080")), hello);
    let greeting = curl_in_a_pod(&cluster, &format!("http://{other}:8080"));
    assert_eq!(greeting, format!("hello from other at {other}\n"));
    let api = cluster.addresses()["apiserver"].as_str().expect("a URL").to_owned();
    let port = api.rsplit(':').next().expect("a port");
    assert_eq!(curl_in_a_pod(&cluster, &format!("https://{HOST}:{port}/livez")), "ok");

    // Services answer in pods, and at their node port on the host.
    cluster.kubectl(&["label", "pod", "web", "app=hello"]).ok();
    let service = services::expose(&cluster);
    services::answered_by(services::NODE_PORT, &["web"]);
    services::in_pod(&cluster, &other, || services::answered_by(&service, &["web"]));
    assert_eq!(curl_in_a_pod(&cluster, "https://10.96.0.1/livez"), "ok");

    // Pods outlive their cluster, and the next start adopts them.
    let id = cluster.field(&["pod", "web"], "{.status.containerStatuses[0].containerID}");
    let processes = sharing_users_with(shims(&cluster.data_dir)[0]);
    cluster.kill();
    assert_eq!(shims(&cluster.data_dir).len(), 2);
    cluster.restart();
    assert_eq!(until("the port again", answer), hello);
    create(&cluster, "third", None);
    let path = "{.status.containerStatuses[0].containerID}";
    assert_eq!(cluster.field(&["pod", "web"], path), id);

    cluster.kubectl(&["delete", "pod", "web", "--timeout=80s"]).ok();
    assert!(answer().is_err());
    let stopped = cluster.stop();
    assert_eq!(stopped.code, Some(0), "{stopped:?}");
    eventually("the end of all processes", || processes().is_empty());
    // Stopped while its pods start, it leaves nothing either.
    cluster.restart();
}

#[test]
fn killed_clusters_without_root_are_cleaned_up() {
    prepare_host();
    let installed = Installed::new();
    let mut cluster = installed.up().start();
    create(&cluster, "orphan", None);
    let processes = sharing_users_with(shims(&cluster.data_dir)[0]);
    cluster.kill();
    let directory = cluster.data_dir.to_str().expect("UTF-8").to_owned();
    // It can be started again. The exit code is that of other tests' clusters too.
    let answer = installed.clean(&[]);
    assert!(answer.stderr.contains(&format!("clean --data-dir {directory}")), "{answer:?}");
    assert_eq!(shims(&cluster.data_dir).len(), 1);
    let removed = installed.clean(&["--data-dir", &directory]).ok();
    for kind in ["pod shim", "mount", "network namespace", "interface"] {
        let line = format!("removed {kind} ");
        assert!(removed.lines().any(|found| found.starts_with(&line)), "{kind}: {removed}");
    }
    eventually("the end of all processes", || processes().is_empty());

    // With its data deleted, nothing can start it again.
    cluster.restart();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/orphan", "--timeout=80s"]).ok();
    let processes = sharing_users_with(shims(&cluster.data_dir)[0]);
    cluster.kill();
    let mut delete = as_nobody("rm");
    run(delete.arg("-rf").arg(&cluster.data_dir), "").ok();
    // Another test's start may be first.
    installed.clean(&[]);
    eventually("the end of all processes", || processes().is_empty());
}

#[test]
fn an_ephemeral_cluster_without_root_leaves_nothing() {
    prepare_host();
    let installed = Installed::new();
    let mut cluster = Up::containers().as_nobody(installed.binary()).ephemeral().start();
    clean::run_pod(&cluster);
    let processes = sharing_users_with(shims(&cluster.data_dir)[0]);
    cluster.end(&[Signal::SIGKILL]);
    eventually("the end of all processes", || processes().is_empty());
    eventually("the end of its directory", || cluster.files() == 0);
}

/// The kernel refuses user namespaces to processes with another root directory than the system's.
#[test]
fn where_the_kernel_refuses_pods_are_simulated_only_on_request() {
    let installed = Installed::new();
    let home = tempfile::tempdir().expect("a temporary directory can be made");
    give_to_nobody(home.path());
    let root = tempfile::tempdir().expect("a temporary directory can be made");
    let script = r#"
        mount --rbind / "$1"
        exec chroot --userspec=65534:65534 "$1" "$2" up --data-dir "$3/data" --runtime "$4" \
            --bind-address 127.0.0.1 --secure-port 0 --client-port 0 --peer-port 0
    "#;
    let command = |runtime: &str| {
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-euc", script, "sh"]).arg(root.path());
        command.arg(installed.binary()).arg(home.path()).arg(runtime);
        command
    };
    for runtime in ["auto", "containers"] {
        let refusal = run(&mut command(runtime), "").err();
        for part in ["the kernel refuses a user namespace", "--runtime hollow"] {
            assert!(refusal.contains(part), "{refusal}");
        }
        let has_fix = refusal.contains("`sudo ") || refusal.contains("`docker run --privileged");
        assert!(has_fix, "{refusal}");
    }
    let cluster = Process::start(command("hollow"));
    assert!(cluster.take(1)[0].starts_with("ready in"));
}

#[test]
fn a_refused_restore_leaves_the_pods_running() {
    prepare_host();
    let (installed, home) = (Installed::new(), tempfile::tempdir().expect("a temporary directory"));
    give_to_nobody(home.path());
    let mut cluster = installed.up().start();
    create(&cluster, "web", None);
    cluster.kill();
    let shell = |line: &str| {
        let mut command = as_nobody("sh");
        command.args(["-ec", line]).arg(installed.binary()).current_dir(home.path());
        run(command.env("HOME", home.path()).env("CORACLE_DATA_DIR", &cluster.data_dir), "")
    };
    shell("$0 backup whole --volumes; zcat whole | tar --delete data/pki/sa.key | gzip >keyless")
        .ok();
    let refusal = shell("$0 restore keyless --force").stderr;
    assert!(refusal.contains("--allow-incomplete"), "{refusal}");
    assert!(!shims(&cluster.data_dir).is_empty());
    shell("$0 restore whole --force").ok();
    eventually("the end of the pod", || shims(&cluster.data_dir).is_empty());
}
