//! Runs the commands of `README.md`, in order, as a new user types them. Needs root, to become that user.
//!
//! They run in one shell, with network, mounts and processes of its own: the default ports are then free, and
//! nothing is left behind.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use tests::{give_to_nobody, install, require_tool, run, users_can_create_namespaces};

const README: &str = include_str!("../../README.md");

/// The part of the first command that installs the binary, and the command that runs the tests. This test run
/// has done both.
const INSTALL: &str = "cargo install --locked --path coracle && ";
const TEST: &str = "tests/run";

/// Commands that serve until Ctrl-C, and the text that shows that they are ready.
const SERVERS: [(&str, &str); 2] =
    [("coracle up", "ready in"), ("etcd --data-dir", "ready to serve client requests")];

/// Functions of the shell. A server is stopped before the next one starts, as the text says.
const FUNCTIONS: &str = r#"
set -euo pipefail
stop() { if [ -n "${server:-}" ]; then kill -TERM "$server"; wait "$server" || true; fi; server=; }
serve() {
    ready=$1; shift; stop
    "$@" >server.log 2>&1 & server=$!
    until grep -q "$ready" server.log; do
        kill -0 "$server" || { cat server.log; exit 1; }
        sleep 0.05
    done
}
"#;

fn commands() -> Vec<&'static str> {
    README.split("```\n").skip(1).step_by(2).flat_map(str::lines).collect()
}

fn script(commands: &[&str]) -> String {
    let mut script = FUNCTIONS.to_owned();
    for command in commands.iter().filter(|command| **command != TEST) {
        let command = command.trim_start_matches(INSTALL);
        let server = SERVERS.iter().find(|(start, _)| command.starts_with(start));
        let line = server
            .map_or_else(|| command.to_owned(), |(_, ready)| format!("serve '{ready}' {command}"));
        // Writing to a string cannot fail.
        let _ = writeln!(script, "echo '+' {}\n{line}", quoted(command));
    }
    script.push_str("stop\n");
    script
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[test]
fn every_command_works_in_order() {
    let commands = commands();
    assert_eq!(commands[..2], [&format!("{INSTALL}coracle up"), TEST]);
    for tool in ["curl", "etcdctl", "ip", "kubectl", "setpriv", "unshare"] {
        require_tool(tool);
    }
    if !users_can_create_namespaces() {
        return;
    }
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).expect("our own");
    let path = |name: &str| directory.path().join(name);
    for name in ["clone", "home", "home/.cargo", "home/.cargo/bin"] {
        fs::create_dir(path(name)).expect("made");
        give_to_nobody(&path(name));
    }
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples");
    run(Command::new("cp").arg("-r").arg(examples).arg(path("clone")), "").ok();
    install(&path("home/.cargo/bin"));
    let search = std::env::var("PATH").expect("set");
    let mut shell = Command::new("unshare");
    shell
        .args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"])
        .args(["sh", "-euc", r#"ip link set lo up; exec setpriv "$@""#, "sh"])
        .args(["--reuid", "65534", "--regid", "65534", "--clear-groups"])
        .args(["bash", "-c", &script(&commands)])
        .current_dir(path("clone"))
        .env("HOME", path("home"))
        .env("PATH", format!("{}:{search}", path("home/.cargo/bin").display()))
        .env_remove("XDG_DATA_HOME")
        .env_remove("CORACLE_DATA_DIR")
        .env_remove("KUBECONFIG");
    let answer = run(&mut shell, "");
    let log = fs::read_to_string(path("clone/server.log")).unwrap_or_default();
    assert!(answer.succeeded(), "{}\n{}\nserver:\n{log}", answer.stdout, answer.stderr);
    for part in ["hello from web at", "listens on port 8080", "greeting\nhello\n", "IS LEADER"] {
        assert!(answer.stdout.contains(part), "{part}: {}", answer.stdout);
    }
    assert!(path("clone/pki/a-server.pem").exists());
}
