//! `coracle apiserver` on an external store, through stock kubectl and the insecure port.

use std::path::{Path, PathBuf};
use std::process::Command;

use tests::{Answer, Follow, find_etcd, find_tool, run};

use crate::member::{Member, free_ports, store, until};

/// A store with one member for plain HTTP: the given etcd, or this binary.
struct Etcd {
    program: Option<PathBuf>,
    directory: PathBuf,
    ports: [u16; 2],
}

impl Etcd {
    fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[0])
    }

    fn start(&self) -> Member {
        let mut command = self.program.as_ref().map_or_else(store, Command::new);
        let peer = format!("http://127.0.0.1:{}", self.ports[1]);
        command
            .args(["--name", "one", "--data-dir"])
            .arg(&self.directory)
            .args(["--listen-client-urls", &self.url(), "--advertise-client-urls", &self.url()])
            .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
            .args(["--initial-cluster", &format!("one={peer}")])
            .env("ETCD_UNSUPPORTED_ARCH", std::env::consts::ARCH);
        Member::ready(command)
    }
}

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
    _process: Follow,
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
        let process = Follow::start(command);
        let lines = process.take(3);
        assert!(lines[0].starts_with("ready in "), "{lines:?}");
        assert!(lines[1].starts_with("serving https://127.0.0.1:"), "{lines:?}");
        assert!(lines[2].contains("is an administrator"), "{lines:?}");
        Self { server: format!("http://127.0.0.1:{port}"), _process: process }
    }

    fn kubectl(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command.args(["--server", &self.server]).args(arguments).env("KUBECONFIG", "/dev/null");
        command
    }

    fn ask(&self, arguments: &[&str]) -> Answer {
        run(&mut self.kubectl(arguments), "")
    }
}

/// Two clusters in one etcd, which restarts meanwhile.
fn serves_on(program: Option<PathBuf>) {
    if find_tool(&["kubectl"]).is_none() {
        return;
    }
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let path = |name: &str| directory.path().join(name);
    let etcd = Etcd { program, directory: path("etcd"), ports: free_ports() };
    let mut member = etcd.start();
    let [closed] = free_ports();
    let servers = format!("http://127.0.0.1:{closed},{}", etcd.url());
    let api = Api::start(directory.path(), &servers, &[]);
    let other = Api::start(directory.path(), &etcd.url(), &["--etcd-prefix=/other"]);
    api.ask(&["create", "configmap", "before"]).ok();
    let names = ["get", "configmaps", "-o", "name"];
    assert_eq!(api.ask(&names).ok(), "configmap/before\n");
    assert_eq!(other.ask(&names).ok(), "");

    let watch = Follow::start(api.kubectl(&[
        "get",
        "--raw",
        "/api/v1/namespaces/default/configmaps?watch=true&fieldSelector=metadata.name%3Dafter",
    ]));
    member.end("-KILL");
    let _member = etcd.start();
    until("a write after the restart", || {
        api.ask(&["create", "configmap", "after"]).succeeded().then_some(())
    });
    // The watch has survived the restart of the store.
    let event = watch.next_line().expect("an event");
    assert!(event.contains("\"type\":\"ADDED\"") && event.contains("\"after\""), "{event}");
    assert_eq!(api.ask(&names).ok(), "configmap/after\nconfigmap/before\n");
}

#[test]
fn the_api_is_served_on_etcd() {
    let Some(program) = find_etcd("etcd") else { return };
    serves_on(Some(program));
}

#[test]
fn the_api_is_served_on_the_store_alone() {
    serves_on(None);
}

#[test]
fn what_cannot_be_honoured_is_refused_by_name() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let etcd = "--etcd-servers=http://127.0.0.1:1";
    for (arguments, part) in [
        (&[][..], "--etcd-servers is needed"),
        (&[etcd, "--tracing-config-file=a"], "--tracing-config-file cannot be honoured"),
        (&[etcd, "--watch-cache=false"], "--watch-cache=false cannot be honoured"),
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
