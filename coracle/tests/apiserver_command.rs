//! `coracle apiserver` on an external store, through stock kubectl and the insecure port.

use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;
use tests::{Answer, Process, require_etcd, run, start_single_member};

use crate::member::{free_ports, store, until};

/// The binary under the name `kube-apiserver`.
fn kube_apiserver(directory: &Path) -> Command {
    let link = directory.join("kube-apiserver");
    if !link.exists() {
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_coracle"), &link).expect("a link");
    }
    Command::new(link)
}

struct Api {
    server: String,
    cache: PathBuf,
    _process: Process,
}

impl Api {
    /// Starts and waits until it is ready.
    fn start(directory: &Path, servers: &str, flags: &[&str]) -> Self {
        let [port] = free_ports();
        let mut command = kube_apiserver(directory);
        command
            .args(["--bind-address=127.0.0.1", "--secure-port=0", "--allow-privileged=true"])
            .arg(format!("--etcd-servers={servers}"))
            .arg(format!("--cert-dir={}", directory.display()))
            .arg(format!("--insecure-port={port}"))
            .args(flags);
        let process = Process::start(command);
        let lines = process.take(3);
        assert!(lines[0].starts_with("ready in "), "{lines:?}");
        assert!(lines[1].starts_with("serving https://127.0.0.1:"), "{lines:?}");
        assert!(lines[2].contains("is an administrator"), "{lines:?}");
        Self {
            server: format!("http://127.0.0.1:{port}"),
            cache: directory.join("cache"),
            _process: process,
        }
    }

    fn kubectl(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command.args(["--server", &self.server]).args(arguments).env("KUBECONFIG", "/dev/null");
        command.env("KUBECACHEDIR", &self.cache);
        command
    }

    fn ask(&self, arguments: &[&str]) -> Answer {
        run(&mut self.kubectl(arguments), "")
    }
}

/// Two clusters in one etcd, which restarts meanwhile.
fn serves_on(program: impl Fn() -> Command) {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let path = |name: &str| directory.path().join(name);
    let ports = free_ports::<2>();
    let url = format!("http://127.0.0.1:{}", ports[0]);
    let start = || start_single_member(program(), &path("etcd"), ports);
    let mut member = start();
    let [closed] = free_ports();
    let servers = format!("http://127.0.0.1:{closed},{url}");
    let api = Api::start(directory.path(), &servers, &[]);
    let other = Api::start(directory.path(), &url, &["--etcd-prefix=/other"]);
    api.ask(&["create", "configmap", "before"]).ok();
    let names = ["get", "configmaps", "-o", "name"];
    assert_eq!(api.ask(&names).ok(), "configmap/before\n");
    assert_eq!(other.ask(&names).ok(), "");

    let watch = Process::start(api.kubectl(&[
        "get",
        "--raw",
        "/api/v1/namespaces/default/configmaps?watch=true&fieldSelector=metadata.name%3Dafter",
    ]));
    member.end(Signal::SIGKILL);
    let _member = start();
    until("a write after the restart", || {
        api.ask(&["create", "configmap", "after"]).succeeded().then_some(())
    });
    // The watch has survived the restart of the store.
    let event = watch.next_line().expect("an event");
    assert!(event.contains("\"type\":\"ADDED\"") && event.contains("\"after\""), "{event}");
    assert_eq!(api.ask(&names).ok(), "configmap/after\nconfigmap/before\n");
}

#[test]
#[ignore = "needs etcd"]
fn the_api_is_served_on_etcd() {
    let program = require_etcd("etcd");
    serves_on(|| {
        let mut etcd = Command::new(&program);
        etcd.env("ETCD_UNSUPPORTED_ARCH", std::env::consts::ARCH);
        etcd
    });
}

#[test]
#[ignore = "needs kubectl"]
fn the_api_is_served_on_the_store_alone() {
    serves_on(store);
}

#[test]
#[ignore = "needs kubectl"]
fn privileged_pods_and_bootstrap_tokens_are_refused_only_on_request() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let ports = free_ports::<2>();
    let url = format!("http://127.0.0.1:{}", ports[0]);
    let _member = start_single_member(store(), &directory.path().join("etcd"), ports);
    let secret = "create secret generic bootstrap-token-abcdef --namespace=kube-system \
        --type=bootstrap.kubernetes.io/token --from-literal=token-id=abcdef \
        --from-literal=token-secret=0123456789abcdef --from-literal=usage-bootstrap-authentication=true";
    let review = r#"{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
        "spec": {"token": "abcdef.0123456789abcdef"}}"#;
    for is_allowed in [true, false] {
        let flags = [
            "--disable-admission-plugins=ServiceAccount".to_owned(),
            format!("--etcd-prefix=/{is_allowed}"),
            format!("--allow-privileged={is_allowed}"),
            format!("--enable-bootstrap-token-auth={is_allowed}"),
        ];
        let api = Api::start(directory.path(), &url, &flags.each_ref().map(String::as_str));
        let created = api.ask(&["run", "p", "--image=i", "--privileged"]);
        assert_eq!(created.succeeded(), is_allowed, "{created:?}");
        assert_eq!(created.stderr.contains("disallowed by cluster policy"), !is_allowed);

        api.ask(&secret.split_whitespace().collect::<Vec<_>>()).ok();
        let answer = run(&mut api.kubectl(&["create", "-o", "json", "-f", "-"]), review).ok();
        assert_eq!(answer.contains("system:bootstrap:abcdef"), is_allowed, "{answer}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_member_without_a_quorum_is_left_for_another() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let ports = [free_ports::<2>(), free_ports(), free_ports()];
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let cluster = format!("m0={},m1={}", url(ports[0][1]), url(ports[1][1]));
    let [_survivor, lost] = [0, 1].map(|index| {
        let [client, peer] = ports[index].map(url);
        let mut command = store();
        command.arg("--data-dir").arg(directory.path().join(format!("m{index}")));
        command.args(["--name", &format!("m{index}"), "--initial-cluster", &cluster]);
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        Process::start(command)
    });
    // A cluster of its own stands in for the majority, so a write shows which of them has got it.
    let _healthy = start_single_member(store(), &directory.path().join("healthy"), ports[2]);
    let servers = format!("{},{}", url(ports[0][0]), url(ports[2][0]));
    let running = Api::start(directory.path(), &servers, &[]);
    drop(lost);
    let started = Api::start(directory.path(), &servers, &[]);
    started.ask(&["create", "configmap", "early"]).ok();
    let written = ["create", "configmap", "early", "--request-timeout=15s"];
    until("the running server's move", || {
        running.ask(&written).err().contains("exists").then_some(())
    });
}

#[test]
fn what_cannot_be_honoured_is_refused_by_name() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let etcd = "--etcd-servers=http://127.0.0.1:1";
    for (arguments, part) in [
        (&[][..], "--etcd-servers is needed"),
        (&[etcd, "--tracing-config-file=a"], "--tracing-config-file: there are no traces"),
        (&[etcd, "--storage-backend=etcd2", "--tls-sni-cert-key=a,b"], "2 settings are refused"),
        (&[etcd, "--sideways"], "--sideways"),
    ] {
        let mut program = kube_apiserver(directory.path());
        let mut command = Command::new(env!("CARGO_BIN_EXE_coracle"));
        for command in [program.args(arguments), command.arg("apiserver").args(arguments)] {
            let answer = run(command, "");
            assert_eq!(answer.code, Some(2), "{answer:?}");
            assert!(answer.err().contains(part), "{arguments:?}");
        }
    }
}
