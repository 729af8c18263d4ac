//! `coracle doctor` on healthy and on broken hosts and clusters.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tests::{Answer, Up, coracle, eventually, isolate_network, isolate_run, run, search_path};

pub fn doctor(data_dir: &Path, arguments: &[&str]) -> Answer {
    run(
        coracle()
            .env_clear()
            .env("PATH", search_path())
            .arg("doctor")
            .arg("--data-dir")
            .arg(data_dir)
            .args(arguments),
        "",
    )
}

/// The exit code, and the check of this name.
fn checks(data_dir: &Path, arguments: &[&str]) -> (Option<i32>, impl Fn(&str) -> Value + use<>) {
    let answer = doctor(data_dir, &[arguments, &["-o", "json"]].concat());
    let report: Value = serde_json::from_str(&answer.stdout).expect("JSON");
    let named = move |name: &str| {
        let mut all = report["checks"].as_array().expect("a list").iter();
        all.find(|one| one["check"] == name)
            .unwrap_or_else(|| panic!("no {name}: {report:#}"))
            .clone()
    };
    (answer.code, named)
}

#[test]
fn a_healthy_cluster_passes_and_keeps_nothing_of_it() {
    let cluster = Up::containers().arg("--hardened").start();
    let (code, check) = checks(&cluster.data_dir, &[]);
    for name in [
        "kernel",
        "namespaces",
        "routes",
        "ports",
        "clock",
        "proxy",
        "firewall",
        "nodes",
        "pod",
        "dns",
        "service",
        "api",
    ] {
        assert_eq!(check(name)["status"], "ok", "{}", check(name));
    }
    assert_eq!(code, Some(0));
    eventually("the end of its namespace", || {
        !cluster.kubectl(&["get", "namespaces"]).ok().contains("doctor")
    });
}

#[test]
fn a_cluster_without_a_proxy_has_problems() {
    let cluster = Up::containers().arg("--no-proxy").start();
    // Refused at once, where the test's default route would be silent.
    tests::ip("route add unreachable 10.96.0.0/12");
    let (code, check) = checks(&cluster.data_dir, &[]);
    assert_eq!((code, &check("pod")["status"]), (Some(1), &"ok".into()));
    for name in ["dns", "service", "api"] {
        assert_eq!(check(name)["status"], "problem", "{}", check(name));
        assert!(check(name)["fix"].as_str().is_some_and(|fix| fix.starts_with("kubectl ")));
    }
}

#[test]
fn faults_of_the_host_are_named_with_their_mend() {
    isolate_network();
    isolate_run();
    let disk = tempfile::tempdir().expect("made");
    let data_dir = disk.path().join("new");
    assert_eq!(doctor(&data_dir, &[]).code, Some(2), "a mistyped directory is no healthy host");
    let _taken = TcpListener::bind("0.0.0.0:6443").expect("free in this network");
    let (code, check) = checks(&data_dir, &["--host-only"]);
    assert_eq!((code, &check("ports")["status"]), (Some(0), &"warning".into()));

    run(
        Command::new("mount").args(["-t", "tmpfs", "-o", "size=10m", "small"]).arg(disk.path()),
        "",
    )
    .ok();
    let answer = doctor(&data_dir, &["--host-only"]);
    assert_eq!(answer.code, Some(1));
    for part in ["PROBLEM  disk", "10 MiB free", "fix: df -h "] {
        assert!(answer.stdout.contains(part), "{answer:?}");
    }
    assert!(!data_dir.exists());
    run(Command::new("umount").arg(disk.path()), "").ok();
}

#[test]
fn the_printed_command_opens_a_firewall_that_the_node_may_not_change() {
    let cluster = Up::containers().arg("--no-firewall-rules").start();
    run(Command::new("iptables").args(["-P", "FORWARD", "DROP"]), "").ok();
    super::services::pod(&cluster, "web");
    let (code, check) = checks(&cluster.data_dir, &["--host-only"]);
    assert_eq!((code, &check("firewall")["status"]), (Some(1), &"problem".into()));
    let fix = check("firewall")["fix"].as_str().expect("a command").to_owned();
    run(Command::new("sh").args(["-c", fix.trim_start_matches("sudo ")]), "").ok();
    let (code, check) = checks(&cluster.data_dir, &[]);
    assert_eq!(
        (code, &check("firewall")["message"]),
        (Some(0), &"iptables admits the pods".into())
    );
}
