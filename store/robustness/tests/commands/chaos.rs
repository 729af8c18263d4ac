//! Chaos tests with real members: each fault at least once, and a check that data loss is detected.
//!
//! Each run is a process, because it must enter its namespaces before it has threads.

use std::collections::BTreeSet;
use std::process::{Command, Output};
use std::sync::{Mutex, MutexGuard, PoisonError};

use robustness::chaos::faults::Kind;
use serde_json::Value;

/// One run at a time: each is several processes with deadlines of their own.
fn alone() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}

fn require_sandbox() {
    if !nix::unistd::geteuid().is_root() {
        tests::require_user_namespaces();
    }
    for tool in ["cc", "ip", "tc"] {
        tests::require_tool(tool);
    }
}

fn chaos(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_robustness"));
    command.arg("chaos").args(["--output", "json"]).args(arguments);
    command.output().expect("the binary runs")
}

/// A run's report and what it logged.
fn report(output: &Output) -> (Value, String) {
    let log = String::from_utf8_lossy(&output.stderr).into_owned();
    let report = serde_json::from_slice(&output.stdout);
    (report.unwrap_or_else(|error| panic!("no report: {error}\n{log}")), log)
}

fn violations(report: &Value) -> Vec<&Value> {
    report["verdict"]["violations"].as_array().expect("a list").iter().collect()
}

#[test]
fn members_survive_every_fault_without_violations() {
    require_sandbox();
    let _alone = alone();
    let kept = tempfile::tempdir().expect("a directory");
    let keep = kept.path().to_str().expect("text");
    let output = chaos(&["--seed", "20", "--keep", keep]);
    let (report, log) = report(&output);
    assert!(output.status.success(), "{report:#}\n{log}");
    assert_eq!(violations(&report), Vec::<&Value>::new());
    assert_eq!(report["failure"], Value::Null);

    let faults = report["faults"].as_array().expect("a list");
    let struck: BTreeSet<&str> = faults.iter().filter_map(|fault| fault["kind"].as_str()).collect();
    assert_eq!(struck, Kind::ALL.map(Kind::name).into_iter().collect());
    let operations = &report["operations"]["by_kind"];
    for kind in ["range", "put", "delete", "txn", "compact", "lease grant", "lease keep-alive"] {
        assert!(operations[kind].as_u64() > Some(0), "no {kind} in {operations}");
    }
    assert!(report["verdict"]["events"].as_u64() > Some(0), "nothing was watched");
    assert!(report["repairs"].as_u64() > Some(0), "no damage was met");
    assert!(report["agreement"]["keys"].as_u64() > Some(0), "nothing was left to agree on");
    assert!(!report["failovers"].as_array().expect("a list").is_empty(), "no fail-over was timed");

    let history = robustness::history::read(kept.path().join("history.jsonl"));
    let history = history.expect("it was kept");
    let again = robustness::check::check(&history, &robustness::check::Options::default());
    assert!(again.is_fine(), "{again}");
}

/// The same cluster without syncs loses writes in a power loss, which must be detected.
#[test]
fn data_loss_without_fsync_is_detected() {
    require_sandbox();
    let _alone = alone();
    let kept = tempfile::tempdir().expect("a directory");
    let keep = kept.path().to_str().expect("text");
    let faults = ["--seed", "1", "--faults", "power-loss-all", "--unsafe-no-fsync"];
    let output = chaos(&[&faults[..], &["--keep", keep]].concat());
    let (report, log) = report(&output);
    assert_eq!(output.status.code(), Some(1), "{report:#}\n{log}");
    let found: BTreeSet<&str> =
        violations(&report).iter().filter_map(|violation| violation["kind"].as_str()).collect();
    // A lost write may be reported as one of these.
    let loss = ["lost-write", "revision-claimed-twice", "stale-read"];
    assert!(loss.iter().any(|kind| found.contains(kind)), "only {found:?}: {report:#}\n{log}");
}

#[test]
fn usage_errors_are_reported() {
    for (arguments, told) in [
        (&["--faults", "flood"][..], "\"flood\" is no fault; there are kill"),
        (&["--members", "2"], "2 is not in 3..=7"),
        (&["--duration", "soon"], "write for example 300ms, 5s or 1h30m"),
    ] {
        let output = chaos(arguments);
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {error}");
        assert!(error.contains(told), "{arguments:?}: {error}");
    }
    let missing = chaos(&["--binary", "/nowhere/coracle"]);
    let error = String::from_utf8_lossy(&missing.stderr).into_owned();
    assert_eq!(missing.status.code(), Some(2), "{error}");
    assert!(error.contains("/nowhere/coracle is missing"), "{error}");
}
