//! Mistakes of an operator that must not cost servers their quorum. Needs root.

use std::fs;
use std::os::unix::fs::OpenOptionsExt;
use std::process::Command;

use tests::{Namespace, Process, built, run, until};

const JOIN: &str = "--server=https://127.0.0.1:7001 --token-file=s1/server-token";

#[test]
fn failed_joins_and_a_needless_recovery_cost_no_quorum() {
    let (host, directory) = (Namespace::host(2), tempfile::tempdir().expect("a directory"));
    let command = |number: u8, line: &str| {
        // Unoptimized servers that other tests starve of CPU miss their heartbeats.
        let mut command = Command::new("nice");
        command.args(["-n", "-15"]).arg(built("coracle")).env_remove("SUDO_UID");
        command.current_dir(&directory).arg("server").args(line.split_whitespace());
        command.arg(format!("--data-dir=s{number}")).arg("--log-level=error");
        command
    };
    let ask = |number: u8, line: &str| host.enter(|| run(&mut command(number, line), ""));
    let server = |n: u8, more: &str| {
        format!(
            "--runtime=none --advertise-address=127.0.0.1 --node-name=s{n} --secure-port=700{n} \
             --client-port=710{n} --peer-port=720{n} {more}"
        )
    };
    let start = |number: u8, more: &str| {
        until("a start", || {
            let process = host.enter(|| Process::start(command(number, &server(number, more))));
            process.next_line().map(|_| process).ok_or("it has ended")
        })
    };
    // The list is a linearizable read, which fails if a second voter is down.
    let has_no_vote = || {
        let listed = ask(1, "list").ok();
        let mut second = listed.lines().filter(|line| line.contains("s2"));
        assert!(listed.contains("s1") && second.all(|line| line.contains("learner")), "{listed}");
    };
    let fails = |more: &str, part: &str| {
        let error = ask(2, &server(2, &format!("{JOIN} {more}"))).err();
        assert!(error.contains(part), "{error}");
        has_no_vote();
    };

    let _first = start(1, "");
    // Before the application, as a learner, and after the start of its API.
    fails("--audit-policy-file=mistyped.yaml --audit-log-path=-", "mistyped.yaml");
    assert!(!directory.path().join("s2/pki/ca.key").exists());
    fails("--cluster-cidr=10.77.0.0/16", "leave out --cluster-cidr");
    let obstacle = directory.path().join("s2/agent-token");
    fs::create_dir(&obstacle).expect("created");
    fails("", "agent-token");
    fs::remove_dir(&obstacle).expect("removed");

    // Killed after the start of its API, while it reads a pipe in place of that file.
    run(Command::new("mkfifo").arg(&obstacle), "").ok();
    let killed = host.enter(|| Process::start(command(2, &server(2, JOIN))));
    let pipe = until("a reader of the pipe", || {
        fs::File::options().write(true).custom_flags(nix::libc::O_NONBLOCK).open(&obstacle)
    });
    drop(killed);
    drop(pipe);
    has_no_vote();
    fs::remove_file(&obstacle).expect("removed");

    let second = start(2, JOIN);
    let listed = ask(1, "list").ok();
    assert!(listed.contains("s2") && !listed.contains("learner"), "{listed}");
    drop(start(3, JOIN));
    let refusal = ask(3, "recover").err();
    assert!(refusal.contains("a quorum of the other servers"), "{refusal}");

    drop(second);
    let diagnosis = ask(1, "remove s2").err();
    assert!(diagnosis.contains("Running: s1 (https://127.0.0.1:7201). Unreachable"), "{diagnosis}");
    ask(3, "recover").ok();
}
