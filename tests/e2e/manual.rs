//! The commands of the manual's part Start, run in order as a new user types them. Needs root, to become that user.
//!
//! Each page has one shell, with network, mounts and processes of its own: the default ports are then free, and
//! nothing is left behind.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tests::{give_to_nobody, install, require_tool, require_user_namespaces, run, run_within};

/// Commands that serve until Ctrl-C, and the text that shows that they are ready.
const SERVERS: [(&str, &str); 2] =
    [("coracle up", "ready in"), ("./etcd --data-dir", "ready to serve client requests")];
const DETACHED: &str = "coracle up -d";
/// Ends a page that hangs before the test runner does. A page has many steps, and some wait for the product's timers.
pub(super) const PAGE_TIMEOUT: Duration = Duration::from_secs(9 * 60);

/// Functions of the shell. A server is stopped before the next one starts, as the pages say.
const FUNCTIONS: &str = r#"
set -euo pipefail
stop() { if [ -n "${server:-}" ]; then kill -TERM "$server"; wait "$server" || true; fi; server=; }
serve() {
    ready=$1; shift; stop; rm -f server.log
    "$@" >server.log 2>&1 & server=$!
    until grep -qs "$ready" server.log; do
        kill -0 "$server" || { cat server.log; exit 1; }
        sleep 0.05
    done
}
repeat_until() {
    shown=
    while :; do
        output=$(eval "$2" 2>&1) || true
        [ "$output" = "$shown" ] || printf '%s\n' "$output"
        shown=$output
        [[ $output != *"$1"* ]] || return 0
        sleep 0.2
    done
}
"#;

/// The fenced blocks in a part of a page, each as its language and its text.
pub(super) fn fenced(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split("```").skip(1).step_by(2).filter_map(|block| block.trim_end().split_once('\n'))
}

/// The blocks of commands in a part of a page, each as its lines.
pub(super) fn blocks(text: &str) -> impl Iterator<Item = Vec<&str>> {
    fenced(text).filter(|(language, _)| *language == "sh").map(|(_, block)| block.lines().collect())
}

pub(super) fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// The text that a table has for the beginning of a command.
fn text_for<'a>(table: &[(&str, &'a str)], command: &str) -> Option<&'a str> {
    table.iter().find(|(start, _)| command.starts_with(start)).map(|(_, text)| *text)
}

fn script(commands: &[&str], results: &[(&str, &str)]) -> String {
    let lines = commands.iter().map(|command| {
        // The tests have no internet access.
        let offline = "-- --gateway --gateway-definitions ~/definitions.yaml";
        let command = &command.replace("-- --gateway", offline);
        let line = if command.starts_with(DETACHED) {
            format!("stop; {command}")
        } else if let Some(ready) = text_for(&SERVERS, command) {
            format!("serve '{ready}' {command}")
        } else if let Some(result) = text_for(results, command) {
            format!("repeat_until {} {}", quoted(result), quoted(command))
        } else {
            command.to_owned()
        };
        format!("echo '+' {}\n{line}", quoted(command))
    });
    format!("{FUNCTIONS}{}\nstop\n", Vec::from_iter(lines).join("\n"))
}

/// Runs the commands of a page. One that begins as a row of `results` is repeated until it prints that row's text,
/// since a reader is slower than a script.
fn follow(page: &str, results: &[(&str, &str)]) {
    let commands = Vec::from_iter(blocks(page).flatten());
    for (start, _) in results {
        assert!(commands.iter().any(|command| command.starts_with(start)), "no command {start}");
    }
    for tool in ["curl", "etcdctl", "ip", "kubectl", "setpriv", "unshare"] {
        require_tool(tool);
    }
    require_user_namespaces();
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let path = |name: &str| directory.path().join(name);
    for name in ["clone", "home", "home/bin"] {
        fs::create_dir(path(name)).expect("made");
        give_to_nobody(&path(name));
    }
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples");
    run(Command::new("cp").arg("-r").arg(examples).arg(path("clone")), "").ok();
    install(&path("home/bin"));
    fs::write(path("home/definitions.yaml"), include_str!("gateway/definitions.yaml"))
        .expect("written");
    for name in ["", "home/definitions.yaml"] {
        fs::set_permissions(path(name), fs::Permissions::from_mode(0o755)).expect("our own");
    }
    let search = std::env::var("PATH").expect("set");
    let mut shell = Command::new("unshare");
    shell
        .args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"])
        .args(["sh", "-euc", r#"ip link set lo up; exec setpriv "$@""#, "sh"])
        .args(["--reuid", "65534", "--regid", "65534", "--clear-groups"])
        .args(["bash", "-c", &script(&commands, results)])
        .current_dir(path("clone"))
        .env_clear()
        .env("HOME", path("home"))
        .env("PATH", format!("{}:{search}", path("home/bin").display()));
    let answer = run_within(PAGE_TIMEOUT, &mut shell, "");
    let log = fs::read_to_string(path("clone/server.log")).unwrap_or_default();
    assert!(answer.succeeded(), "{}\n{}\nserver:\n{log}", answer.stdout, answer.stderr);
}

#[test]
fn the_quick_start_runs_an_application_on_three_nodes() {
    let results = [
        ("coracle kubectl get nodes", "coracle-worker2"),
        ("coracle kubectl get pods", "coracle-worker"),
        ("curl", "hello from app-"),
        ("coracle status", "default/broken"),
        ("coracle kubectl logs broken", "/etc/app.conf"),
        ("coracle explain", "Service default/app, 3 endpoints"),
    ];
    follow(include_str!("../../docs/start/quick-start.md"), &results);
}

#[test]
fn three_control_planes_fail_over() {
    let results = [
        ("coracle kubectl annotate", "annotated"),
        ("coracle kubectl get namespaces", "no majority"),
        ("coracle kubectl get namespace default", "without-the-first"),
        ("coracle kubectl get nodes", "NotReady"),
        ("coracle status", "coracle node heal"),
    ];
    follow(include_str!("../../docs/start/failover.md"), &results);
}

#[test]
fn the_tour_shows_pods_store_and_certificates() {
    let results = [
        ("curl -sS http://localhost:30080", "hello from hello-"),
        ("coracle kubectl logs", "listens on port 8080"),
        ("curl -sS http://localhost:8080", "hello from web at"),
        ("coracle ctl endpoint status", "IS LEADER"),
        ("etcdctl get", "greeting\nhello"),
        ("ls pki", "a-server.pem"),
    ];
    follow(include_str!("../../docs/start/tour.md"), &results);
}

#[test]
fn a_user_of_kind_keeps_the_file() {
    let results = [("coracle kubectl get nodes", "dev-worker"), ("curl", "hello from hello-")];
    follow(include_str!("../../docs/start/from-kind.md"), &results);
}

#[test]
fn a_user_of_k3s_finds_ingress_and_storage() {
    let results = [("curl", "hello from hello-"), ("coracle kubectl get storageclass", "standard")];
    follow(include_str!("../../docs/start/from-k3s.md"), &results);
}

#[test]
fn a_user_of_envtest_gets_controllers() {
    let results = [("ls", "kube-apiserver"), ("coracle run", "node-3")];
    follow(include_str!("../../docs/start/from-envtest.md"), &results);
}
