//! Ways into running pods: exec, attach, cp, port-forward and proxies, and the built-in shell. Needs root.

use std::fs;
use std::process::Command;

use tests::{Answer, Cluster, Process, Proxy, Up, eventually, get, run};

/// kubectl over WebSocket, or over SPDY as before 1.30.
fn kubectl(cluster: &Cluster, websockets: &str, args: &[&str]) -> Command {
    let mut command = cluster.kubectl_command(args);
    command.env("KUBECTL_REMOTE_COMMAND_WEBSOCKETS", websockets);
    command.env("KUBECTL_PORT_FORWARD_WEBSOCKETS", websockets);
    command
}

pub fn sh(cluster: &Cluster, pod: &str, script: &str) -> Answer {
    cluster.kubectl(&["exec", pod, "--", "sh", "-c", script])
}

fn start(cluster: &Cluster, name: &str, more: &[&str]) {
    cluster.kubectl(&[&["run", name, "--image=coracle/hello:1"], more].concat()).ok();
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod", name, "--timeout=80s"]).ok();
}

#[test]
fn streams_reach_pods_that_outlived_a_crash() {
    let mut cluster = Up::containers().start();
    start(&cluster, "web", &["--port=8080", "--expose"]);
    cluster.kill();
    cluster.restart();
    let proxied = |path: &str| {
        cluster.kubectl(&["get", "--raw", &format!("/api/v1/namespaces/default/{path}")])
    };
    eventually("the pod is adopted", || sh(&cluster, "web", "true").succeeded());
    eventually("the Service answers", || proxied("services/web:8080/proxy/").succeeded());
    assert!(proxied("pods/web/proxy/a/b").ok().starts_with("hello from web"));
    let without_slash = "/api/v1/namespaces/default/pods/web/proxy?q=größe";
    assert_eq!(Proxy::start(&cluster).send("GET", without_slash, "text/plain", b"").code, 301);

    for websockets in ["true", "false"] {
        let ask = |args: &[&str], input| run(&mut kubectl(&cluster, websockets, args), input);
        let answer =
            ask(&["exec", "-i", "web", "--", "sh", "-c", "cat; echo err >&2; exit 7"], "in");
        assert_eq!((answer.code, answer.stdout.as_str()), (Some(7), "in"), "{answer:?}");
        assert!(answer.stderr.contains("err\n"), "{answer:?}");
        assert!(
            ask(&["exec", "web", "--", "nothing"], "").err().contains("executable file not found")
        );

        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name).display().to_string();
        let content: Vec<u8> = (0..300_000_u32).flat_map(u32::to_le_bytes).collect();
        let inside = format!("web:/tmp/{}", websockets.repeat(30));
        fs::write(path("sent"), &content).expect("our own");
        ask(&["cp", &path("sent"), &inside], "").ok();
        ask(&["cp", &inside, &path("back")], "").ok();
        assert!(fs::read(path("back")).expect("copied") == content);

        let forward =
            Process::start(kubectl(&cluster, websockets, &["port-forward", "svc/web", ":8080"]));
        let line = forward.next_line().expect("Forwarding from ADDRESS");
        for _ in 0..3 {
            let answer = get(line.split(' ').nth(2).expect("an address")).expect("an answer");
            assert_eq!(answer.body, "hello from web at 127.0.0.1\n");
        }

        start(
            &cluster,
            websockets,
            &["--restart=Never", "--stdin", "--attach=false", "--command", "--", "wc", "-l"],
        );
        assert!(ask(&["attach", "-iq", websockets], "a\nb\n").ok().ends_with("2\n"));
    }
}

#[test]
fn the_end_of_its_input_detaches_a_client_from_a_container_that_goes_on() {
    let cluster = Up::containers().start();
    let flags = ["--stdin", "--leave-stdin-open", "--attach=false", "--command", "--", "cat"];
    start(&cluster, "cat", &flags);
    for websockets in ["true", "false"] {
        run(&mut kubectl(&cluster, websockets, &["attach", "-iq", "cat"]), "line\n").ok();
    }
    eventually("both lines are read", || cluster.kubectl(&["logs", "cat"]).ok() == "line\nline\n");

    let node = cluster.kubectl(&["get", "pod", "cat", "-o=jsonpath={.spec.nodeName}"]).ok();
    let page = |path: &str| -> serde_json::Value {
        let path = format!("/api/v1/nodes/{node}/proxy/{path}");
        serde_json::from_str(&cluster.kubectl(&["get", "--raw", &path]).ok()).expect("JSON")
    };
    assert_eq!(page("runningpods/")["items"][0]["spec"]["containers"][0]["name"], "cat");
    assert!(page("stats/summary")["node"]["memory"]["rssBytes"].as_u64() > Some(0));
}

#[test]
fn the_built_in_image_has_a_shell() {
    let cluster = Up::containers().start();
    start(&cluster, "web", &[]);
    let rows = [
        ("printenv | grep -c '^KUBERNETES_SERVICE_H.*=[0-9]'", "1"),
        (r#"a='x  y'; echo $a "$a" '$a' \$a ${b:-z}$b"#, "x y x  y $a $a z"),
        ("false && echo no || echo $?", "1"),
        ("for i in $(seq 5); do if [ $i -gt 2 ]; then break; else s=$s$i; fi; done; echo $s", "12"),
        ("cd /tmp; echo 1 >a.x; echo 2 >>a.x; touch b.x; echo *.x $(tail -n1 <a.x)", "a.x b.x 2"),
        ("(set -e; false; echo no); nothing 2>/dev/null; echo $?", "127"),
        ("seq 1000000000 | head -n 1", "1"),
        ("A=1 sh -c 'echo $A$1' sh 2 & wait", "12"),
        ("until wget -qO- localhost:8080; do sleep 0.1; done", "hello from web at 127.0.0.1"),
    ];
    let output = sh(&cluster, "web", &rows.map(|(script, _)| script).join("\n")).ok();
    assert_eq!(Vec::from_iter(output.lines()), rows.map(|(_, expected)| expected));
    assert!(sh(&cluster, "web", "echo $((1))").err().contains("syntax error"));

    let size = nix::pty::Winsize { ws_row: 31, ws_col: 97, ws_xpixel: 0, ws_ypixel: 0 };
    let terminal = nix::pty::openpty(&size, None).expect("a terminal");
    let script = "for i in $(seq 600); do stty size | grep '31 97' && exit 9; sleep 0.1; done";
    let mut exec = cluster.kubectl_command(&["exec", "-it", "web", "--", "sh", "-c", script]);
    exec.stdin(terminal.slave.try_clone().expect("a copy")).stdout(terminal.slave);
    let answer = Answer::of(exec.output().expect("kubectl runs"));
    assert_eq!(answer.code, Some(9), "{answer:?}");
}
