//! The README, pasted from top to bottom into one shell that has no network and no Docker.
//!
//! No command is repeated or waited for, and each has to succeed. After each block, a check looks at the state.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use tests::{
    give_to_nobody, install, isolate_network, isolate_run, require_tool, require_user_namespaces,
    run, run_within,
};

use super::manual::{PAGE_TIMEOUT, blocks};

const README: &str = include_str!("../../README.md");
/// The part of the first command that installs the binary, and the command that runs the tests. This test run has done
/// both.
const INSTALL: &str = "cargo install --locked --path coracle && ";
const TEST: &str = "tests/run";
/// The programs that the README may use beside ours. Most are for `examples/raft-chaos` and for the checks.
const PROGRAMS: [&str; 17] = [
    "awk", "bash", "cat", "curl", "grep", "head", "ln", "ls", "mktemp", "rm", "seq", "sh", "sleep",
    "tee", "test", "touch", "wc",
];

/// For each block, a part of it and the check that follows. `output` has what the block has printed.
const CHECKS: [(&str, &str); 9] = [
    ("coracle up", "coracle status; grep '^ready in' output"),
    (TEST, ":"),
    // The first screen has done without kubectl, which the host gets only now.
    ("curl", "grep 'hello from web' output; ln -s \"$KUBECTL\" ~/bin/kubectl"),
    ("create deployment", "grep 'shop/app: 3 of 3 ready' output; grep 'No problems' output"),
    (
        "coracle undo",
        "grep 'deleted Namespace shop' output; kubectl -n shop rollout status deployment/app",
    ),
    (
        "snapshot restore",
        "grep '^app ' output; test ! -e restored; kubectl -n shop get deployment app",
    ),
    ("raft-chaos", "grep 'acknowledged writes are there' output; kubectl get pod web"),
    ("coracle run", "grep Ready output; coracle status; test \"$(coracle ls | wc -l)\" = 2"),
    (
        "coracle rm",
        "test -z \"$(coracle ls | grep coracle | grep running)$(kubectl config get-contexts -o name)\"",
    ),
];

fn script() -> String {
    let all: Vec<Vec<&str>> = blocks(README).collect();
    assert_eq!(all.len(), CHECKS.len(), "each block needs a check");
    assert!(all[0][0].starts_with(INSTALL) && all[1] == [TEST], "the two commands come first");
    let mut script = "set -eux; trap 'cat output; coracle rm --all' EXIT\n".to_owned();
    for (lines, (part, check)) in all.into_iter().zip(CHECKS) {
        let block = lines.join("\n");
        assert!(block.contains(part), "{block} lacks {part}");
        let block = block.replace(INSTALL, "").replace(TEST, ":");
        script += &format!("{{\n{block}\n}} >output\n{check}\n");
    }
    script
}

/// Pastes the README as the user with this ID.
fn paste(user: &str) {
    isolate_network();
    isolate_run();
    run(Command::new("mount").args(["-t", "tmpfs", "lib", "/var/lib"]), "").ok();
    let directory = tempfile::tempdir().expect("a temporary directory");
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).expect("our own");
    let [clone, home, bin] = ["clone", "home", "home/bin"].map(|name| directory.path().join(name));
    for path in [&clone, &home, &bin] {
        fs::create_dir(path).expect("a new name");
        if user != "0" {
            give_to_nobody(path);
        }
    }
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples");
    run(Command::new("cp").arg("-r").arg(examples).arg(&clone), "").ok();
    install(&bin);
    for name in PROGRAMS {
        symlink(require_tool(name), bin.join(name)).expect("a new name");
    }
    // The cache of the tests' programs may be closed to other users.
    let kubectl = directory.path().join("kubectl");
    fs::copy(require_tool("kubectl"), &kubectl).expect("readable");
    let mut shell = Command::new(require_tool("setpriv"));
    shell.args(["--reuid", user, "--regid", user, "--clear-groups", "bash", "-c", &script()]);
    shell
        .current_dir(clone)
        .env_clear()
        .env("HOME", &home)
        .env("PATH", bin)
        .env("KUBECTL", kubectl);
    // The machine's /var/log is not for tests.
    shell.env("CORACLE_POD_LOGS_DIR", "none");
    let answer = run_within(PAGE_TIMEOUT, &mut shell, "");
    assert!(answer.succeeded(), "{}\n{}", answer.stdout, answer.stderr);
}

#[test]
fn root_pastes_the_readme() {
    paste("0");
}

#[test]
fn a_user_pastes_the_readme() {
    require_user_namespaces();
    paste("65534");
}
