//! The binding of nodes' names to hosts, and the life of join tokens, in one network namespace. Needs root.

use std::fs;
use std::path::Path;
use std::process::Command;

use tests::{Namespace, Process, built, eventually, kubectl, run, until};

const SERVER: &str = "--server=https://127.0.0.1:7001";

fn holds(path: &Path, secret: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| holds(&entry.path(), secret)),
        Err(_) => {
            path.is_file()
                && fs::read(path)
                    .is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(secret))
        }
    }
}

#[test]
fn a_name_stays_with_its_host_which_keeps_no_token_and_returns_after_a_rotation() {
    let (host, directory) = (Namespace::host(2), tempfile::tempdir().expect("a directory"));
    let path = |name: &str| directory.path().join(name);
    let read = |name: &str| fs::read_to_string(path(name)).expect("written");
    let command = |line: &str| {
        // Unoptimized servers that other tests starve of CPU miss their heartbeats.
        let mut command = Command::new("nice");
        command.args(["-n", "-15"]).arg(built("coracle")).env_remove("SUDO_UID");
        command.current_dir(&directory).args(line.split_whitespace()).arg("--log-level=error");
        command
    };
    let ask = |line: &str| host.enter(|| run(&mut command(line), ""));
    let start = |line: &str| {
        until(line, || {
            let process = host.enter(|| Process::start(command(line)));
            process.next_line().map(|_| process).ok_or("it has ended")
        })
    };
    let api = |line: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        host.enter(|| run(&mut kubectl(&path("s1/admin.kubeconfig"), directory.path(), &words), ""))
    };
    let server = |n: u8, more: &str| {
        format!(
            "server --data-dir=s{n} --advertise-address=127.0.0.1 --node-name=s{n} \
             --secure-port=700{n} --client-port=710{n} --peer-port=720{n} {more}"
        )
    };
    let agent = |more: &str| format!("agent --runtime=hollow --address=127.0.0.1 --port=0 {more}");
    let joining = |more: &str| agent(&format!("{SERVER} --token-file=token {more}"));

    let _first = start(&server(1, "--runtime=hollow"));
    let _second =
        start(&server(2, &format!("--runtime=none {SERVER} --token-file=s1/server-token")));
    let token = read("s1/agent-token");
    fs::write(path("token"), &token).expect("writable");
    let secret = &token[..23];
    let edge = start(&joining("--data-dir=edge --node-name=edge"));
    eventually("the binding", || api("get node edge -o yaml").stdout.contains("host-key"));
    assert!(!holds(&path("edge"), secret));
    eventually("the kubelet's API at an address that it shares", || {
        api("get --raw /api/v1/nodes/edge/proxy/pods").succeeded()
    });
    drop(edge);
    for name in ["edge", "s1"] {
        let refusal = ask(&joining(&format!("--data-dir=other --node-name={name}"))).err();
        assert!(refusal.contains(&format!("kubectl delete node {name}")), "{refusal}");
    }
    assert!(!holds(&path("other"), secret));

    // The directory of an earlier release has the token and no host key, and its Node is unbound.
    let bootstrap = read("edge/bootstrap.kubeconfig");
    let bootstrap = bootstrap.replace("token: \"\"", &format!("token: {secret}"));
    fs::write(path("edge/bootstrap.kubeconfig"), bootstrap).expect("writable");
    assert!(holds(&path("edge"), secret));
    fs::remove_file(path("edge/pki/host.key")).expect("made by the agent");
    api("annotate node edge coracle.dev/host-key-").ok();
    let edge = start(&agent("--data-dir=edge"));
    eventually("the token's removal", || !holds(&path("edge"), secret));
    drop(edge);

    let former = read("s1/server-token");
    until("a rotation", || {
        let answer = ask("token rotate --ttl=1h --data-dir=s2");
        answer.succeeded().then_some(()).ok_or(answer)
    });
    assert_ne!(read("s1/server-token"), former);
    for name in ["server-token", "agent-token", "witness-token"] {
        assert_eq!(read(&format!("s1/{name}")), read(&format!("s2/{name}")), "{name}");
    }
    let listed = ask("token list --all --data-dir=s1").ok();
    assert_eq!(listed.matches("<never>").count(), 1, "only the witness's has no end: {listed}");
    let refusal = ask(&joining("--data-dir=other --node-name=late")).err();
    assert!(refusal.contains("does not know this token"), "{refusal}");

    let certificate = path("edge/pki/kubelet-client-current.pem");
    fs::remove_file(&certificate).expect("issued");
    drop(start(&agent("--data-dir=edge")));

    api("delete node edge").ok();
    fs::remove_file(&certificate).expect("issued again");
    let refusal = ask(&agent("--data-dir=edge")).err();
    assert!(refusal.contains("no Node of this name is bound"), "{refusal}");
    fs::write(path("token"), read("s2/agent-token")).expect("writable");
    start(&joining("--data-dir=other --node-name=edge"));
}
