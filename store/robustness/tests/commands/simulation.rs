//! Tests of the simulation: it is deterministic, finds no violation, and finds every deliberate
//! bug.

use std::process::{Command, Output};

/// Seeds in a test, few because an unoptimized build is slow. `.ci/run` runs more.
const SEEDS: &str = "3";
const SEEDS_RUN_TWICE: &str = "1";
/// Seeds within which each bug must be found.
const SEEDS_FOR_A_BUG: &str = "400";

/// First seeds for bugs that the lowest seeds do not show. Saves time: all bugs are found from seed
/// 1 on.
const SHOWN_BY: [(&str, &str); 15] = [
    ("acknowledge-before-sync", "2"),
    ("leader-restored", "8"),
    ("cache-believed", "33"),
    ("segments-removed-together", "297"),
    ("vote-not-written", "3"),
    ("torn-record-believed", "5"),
    ("apply-out-of-order", "2"),
    ("resume-one-late", "2"),
    ("progress-before-start", "2"),
    ("stale-leader-read", "28"),
    ("stale-follower-read", "3"),
    ("read-index-not-awaited", "2"),
    ("follower-expires-leases", "5"),
    ("proposed-twice", "2"),
    ("compaction-too-eager", "2"),
];

fn simulate(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_robustness"))
        .arg("simulate")
        .args(arguments)
        .output()
        .expect("the program runs")
}

fn text(output: &Output) -> String {
    let (out, err) = (&output.stdout, &output.stderr);
    format!("{}{}", String::from_utf8_lossy(out), String::from_utf8_lossy(err))
}

#[test]
fn no_seed_has_a_violation() {
    let output = simulate(&["--seeds", SEEDS]);
    assert!(output.status.success(), "{}", text(&output));
}

#[test]
fn a_snapshot_renamed_just_before_a_kill_survives_a_power_loss() {
    let output = simulate(&["--seed", "438"]);
    assert!(output.status.success(), "{}", text(&output));
}

#[test]
fn a_seed_is_deterministic() {
    let output = simulate(&["--start", "5000", "--seeds", SEEDS_RUN_TWICE, "--twice"]);
    assert!(output.status.success(), "{}", text(&output));
    let digest = |seed: &str| {
        let output = simulate(&["--seed", seed, "-o", "json"]);
        let outcome: serde_json::Value =
            serde_json::from_slice(&output.stdout).expect("the outcome is JSON");
        outcome["digest"].as_u64().expect("it has a digest")
    };
    assert_ne!(digest("5000"), digest("5001"));
}

#[test]
fn every_deliberate_bug_is_found() {
    let list = simulate(&["--bug", "list"]);
    let list = String::from_utf8(list.stdout).expect("names are text");
    assert!(list.lines().count() >= 10, "{list}");
    for bug in list.lines() {
        let start = SHOWN_BY.iter().find(|(shown, _)| *shown == bug).map_or("1", |(_, seed)| seed);
        let seeds = ["--start", start, "--seeds", SEEDS_FOR_A_BUG, "--until-failure"];
        let output = simulate(&[&["--bug", bug][..], &seeds].concat());
        let text = text(&output);
        assert_eq!(output.status.code(), Some(1), "{bug} is not found: {text}");
        let replay = format!("--bug {bug}");
        assert!(text.contains("replay: ") && text.contains(&replay), "{text}");
        assert!(!text.contains("process-died"), "{bug} is found by luck: {text}");
    }
}

#[test]
fn bad_arguments_are_named() {
    for (arguments, words) in [
        (&["--bug", "none-such"][..], "--bug none-such: no such bug"),
        (&["--members", "0"], "--members"),
        (&["--history", "x"], "--seed"),
    ] {
        let output = simulate(arguments);
        assert!(!output.status.success());
        assert!(text(&output).contains(words), "{}", text(&output));
    }
}
