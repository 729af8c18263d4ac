//! `coracle test-cluster` and `coracle run`: their start, their end, and who may use their controls.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, setsid};
use serde_json::Value;
use tempfile::TempDir;
use tests::{Process, TestCluster, Up, built, coracle, free_ports, require_tool, run, until};

pub const WIDGETS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
";
const RIGHTS: &str = "
{apiVersion: v1, kind: ServiceAccount, metadata: {name: operator}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: Group, apiGroup: rbac.authorization.k8s.io, name: 'system:serviceaccounts:default'}]
";

/// The home and the temporary directory of some processes, by which they are found.
struct Place(TempDir);

impl Place {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a directory"))
    }

    /// Without a terminal, wherever the tests run.
    fn enter(&self, mut command: Command) -> Command {
        command.env("TMPDIR", self.0.path()).env("HOME", self.0.path());
        command.env("KUBECTL", require_tool("kubectl"));
        // SAFETY: a system call only.
        unsafe { command.pre_exec(|| Ok(setsid().map(drop)?)) };
        command
    }

    fn script(&self, flags: &[&str], script: &str) -> Command {
        let mut command = self.enter(coracle());
        command.args(["run", "--level=api"]).args(flags).args(["--", "sh", "-c", script]);
        command
    }

    #[track_caller]
    fn becomes_empty(&self) {
        let mark = format!("TMPDIR={}\0", self.0.path().display());
        let paths = |directory: &Path| {
            fs::read_dir(directory).expect("readable").flatten().map(|entry| entry.path())
        };
        until("the end of all processes and files", || {
            let processes = paths(Path::new("/proc")).filter(|process| {
                let variables = fs::read(process.join("environ")).unwrap_or_default();
                String::from_utf8_lossy(&variables).contains(&mark)
            });
            let left: Vec<_> = processes.chain(paths(self.0.path())).collect();
            if left.is_empty() { Ok(()) } else { Err(left) }
        });
    }
}

fn send(pid: &str, signal: Signal) {
    kill(Pid::from_raw(pid.parse().expect("a pid")), signal).expect("it runs");
}

#[test]
fn definitions_are_served_and_the_controller_has_its_accounts_rights() {
    let files = tempfile::tempdir().expect("a directory");
    let [bundle, objects] = ["bundle.yaml", "objects.yaml"].map(|name| files.path().join(name));
    let passed_over = "{apiVersion: v1, kind: Namespace, metadata: {name: other}}";
    fs::write(&bundle, format!("{WIDGETS}---\n{passed_over}")).expect("written");
    let widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a}}";
    fs::write(&objects, format!("{widget}\n---{RIGHTS}")).expect("written");
    let cluster = TestCluster::start(&[
        &format!("--crds={}", bundle.display()),
        &format!("--apply={}", objects.display()),
        "--controller-account=default/operator",
        "--nodes=2",
    ]);
    let server = cluster.announced["server"].as_str().expect("a URL");
    assert!(server.starts_with("https://127.0.0.1:"), "{server}");
    assert_eq!(cluster.controller(&["get", "widgets", "-o=name"]).ok(), "widget.example.com/a\n");
    let refusal = cluster.controller(&["get", "nodes"]).err();
    assert!(refusal.contains("system:serviceaccount:default:operator"), "{refusal}");
    assert_eq!(cluster.kubectl(&["get", "nodes", "-o=name"]).ok().lines().count(), 2);
    assert!(cluster.kubectl(&["get", "namespace", "other"]).err().contains("NotFound"));
}

#[test]
fn only_administrators_have_the_controls() {
    let cluster = TestCluster::start(&["--level=api"]);
    cluster.controller(&["create", "namespace", "mine"]).ok();
    let controller = format!("--kubeconfig={}", cluster.controller_kubeconfig.display());
    let refusal = cluster.test(&["reset", &controller], "").err();
    assert!(refusal.contains("system:masters"), "{refusal}");
    let refusal = cluster.kubectl(&["get", "--raw=/coracle/v1/state", "--as=somebody"]).err();
    assert!(refusal.contains("Forbidden"), "{refusal}");
    cluster.kubectl(&["get", "namespace", "mine"]).ok();
    cluster.test(&["reset"], "").ok();
    cluster.kubectl(&["get", "namespace", "mine"]).err();
}

#[test]
fn up_and_server_never_pass_for_test_clusters() {
    let (up, data) = (Up::bare().start(), tempfile::tempdir().expect("a directory"));
    let mut command = coracle();
    command.args(["server", "--runtime=none", "--bind-address=127.0.0.1", "--data-dir"]);
    command.arg(data.path().join("data"));
    for (flag, port) in ["secure", "client", "peer"].into_iter().zip(free_ports::<3>()) {
        command.arg(format!("--{flag}-port={port}"));
    }
    let server = Process::start(command);
    assert!(server.next_line().is_some_and(|line| line.starts_with("ready")));
    for kubeconfig in [up.kubeconfig(), data.path().join("data/admin.kubeconfig")] {
        for words in
            ["rules show", "save", "reset", "node list", "node add", "node rm a", "clock", "report"]
        {
            let mut command = coracle();
            command.arg("test").args(words.split(' ')).env("KUBECONFIG", &kubeconfig);
            let refusal = run(&mut command, "").err();
            assert!(refusal.contains("is not a test cluster"), "{words}: {refusal}");
        }
    }
}

#[test]
fn a_command_gets_its_cluster_and_returns_its_code() {
    let place = Place::new();
    // kubectl's cache goes into the cluster's directory, so that the home has to stay empty.
    let script = r#"sleep 600 >/dev/null 2>&1 &
        HOME=$(dirname "$KUBECONFIG") KUBECONFIG=$CORACLE_CONTROLLER_KUBECONFIG "$KUBECTL" get --raw /readyz
        "$CORACLE" test save && echo " $USE_EXISTING_CLUSTER"; exit 7"#;
    let answer = run(&mut place.script(&[], script), "");
    assert_eq!((answer.code, &*answer.stdout, &*answer.stderr), (Some(7), "ok true\n", ""));
    let missing = run(place.enter(coracle()).args(["run", "--level=api", "/none/such"]), "");
    assert_eq!(missing.code, Some(127), "{missing:?}");
    place.becomes_empty();
}

#[test]
fn a_failed_start_shows_the_log_and_runs_nothing() {
    let (place, file) = (Place::new(), tempfile::NamedTempFile::new().expect("a file"));
    fs::write(&file, "{apiVersion: v1, kind: Pod, metadata: {name: empty}}").expect("written");
    let apply = format!("--apply={}", file.path().display());
    let answer = run(&mut place.script(&[&apply, "--log-level=debug"], "echo ran"), "");
    assert_eq!((answer.code, &*answer.stdout), (Some(1), ""));
    for part in ["the cluster's log ends with:", "Pod empty: ", "spec.containers"] {
        assert!(answer.stderr.contains(part), "{part}: {}", answer.stderr);
    }
    let answer = run(&mut place.script(&["--controller-account=default/none"], "echo ran"), "");
    assert_eq!((answer.code, &*answer.stdout), (Some(2), ""));
    assert!(answer.stderr.contains("no ServiceAccount default/none"), "{answer:?}");
    place.becomes_empty();
}

#[test]
fn a_signal_reaches_the_command_while_the_cluster_serves() {
    let place = Place::new();
    let script = r#"trap '"$CORACLE" test save && echo served; exit' TERM
        "$CORACLE" test save; sleep 600 & echo $PPID; wait"#;
    let running = Process::start(place.script(&[], script));
    send(&running.take(1)[0], Signal::SIGTERM);
    assert_eq!(running.take(1), ["served"]);
    place.becomes_empty();
}

#[test]
fn nothing_is_left_whoever_is_killed() {
    let place = Place::new();
    for victim in ["$PPID", "$$"] {
        let script = format!(r#""$CORACLE" test save; sleep 600 & echo {victim}; wait"#);
        let running = Process::start(place.script(&[], &script));
        send(&running.take(1)[0], Signal::SIGKILL);
        place.becomes_empty();
    }
    // In the background of a shell, standard input is /dev/null.
    let mut shell = place.enter(Command::new("sh"));
    shell.args(["-c", r#""$0" test-cluster --level=api & wait"#]).arg(built("coracle"));
    let pid = |parent: &Process| {
        serde_json::from_str::<Value>(&parent.take(1)[0]).expect("JSON")["pid"].to_string()
    };
    let parent = Process::start(shell);
    pid(&parent);
    drop(parent);
    place.becomes_empty();
    let mut alone = place.enter(coracle());
    alone.args(["test-cluster", "--level=api"]);
    let cluster = Process::start(alone);
    send(&pid(&cluster), Signal::SIGKILL);
    place.becomes_empty();
}
