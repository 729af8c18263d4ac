//! Mistakes of an operator that must not cost servers their quorum. Needs root.

use std::fs;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::process::Command;

use tests::{Namespace, Process, built, run, until};

const JOIN: &str = "--server=https://127.0.0.1:7001 --token-file=s1/server-token";

/// Changes a bit where `text` first stands in the log of a stopped control plane.
pub fn damage_log(data_dir: &Path, text: &str) {
    for entry in fs::read_dir(data_dir.join("store/wal")).expect("a log") {
        let path = entry.expect("an entry").path();
        let mut bytes = fs::read(&path).expect("a segment");
        if let Some(at) = bytes.windows(text.len()).position(|part| part == text.as_bytes()) {
            bytes[at] ^= 1;
            return fs::write(path, bytes).expect("written");
        }
    }
    panic!("the log in {} lacks {text}", data_dir.display());
}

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

    // Keys change on all servers or on none, and a damaged member comes back.
    let certs = |line: &str| {
        let mut command = Command::new(built("coracle"));
        command.current_dir(&directory).arg("certs").args(line.split(' ')).arg("--data-dir=s1");
        host.enter(|| run(&mut command, ""))
    };
    let copies = |name: &str| {
        ["s1", "s2", "s3"]
            .map(|own| fs::read(directory.path().join(own).join("pki").join(name)).ok())
    };
    let changes = [
        ("revoke-certificate --serial=7 --authority=ca", "crl.pem"),
        ("rotate-ca all", "sa.next.key"),
    ];
    for (line, file) in changes {
        assert!(certs(line).err().contains("nothing was changed"), "{line}");
        assert!(copies(file).iter().all(Option::is_none), "{file}");
    }
    damage_log(&directory.path().join("s3"), "/registry/");
    let third = start(3, "");
    assert!(directory.path().join("s3/store/set-aside-1").exists());
    for (line, file) in changes {
        certs(line).ok();
        assert!(copies(file).iter().all(Option::is_some), "{file}");
    }
    drop(third);

    let refusal = ask(3, "recover").err();
    assert!(refusal.contains("a quorum of the other servers"), "{refusal}");

    drop(second);
    let diagnosis = ask(1, "remove s2").err();
    assert!(diagnosis.contains("Running: s1 (https://127.0.0.1:7201). Unreachable"), "{diagnosis}");
    ask(3, "recover").ok();

    // The servers that were given up get their quorum back, and each side tells of the other.
    let _second = start(2, "");
    let _third = start(3, "");
    for side in ["s1", "s3"] {
        until("a split as the first problem", || {
            let mut status = Command::new(built("coracle"));
            status.current_dir(&directory).args(["status", "--data-dir", side]);
            let text = host.enter(|| run(&mut status, "")).stdout;
            if text.starts_with("Problems:\n  store: ") && text.contains("store: Split") {
                Ok(())
            } else {
                Err(text)
            }
        });
    }
}
