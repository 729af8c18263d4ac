//! Tests of the simulation: it is deterministic, finds no violation, and finds every deliberate
//! bug.

use std::process::{Command, Output};

/// Seeds in a test, few because an unoptimized build is slow. `.ci/run` runs more.
const SEEDS: &str = "3";
const SEEDS_RUN_TWICE: &str = "1";
/// Seeds within which each bug must be found.
const SEEDS_FOR_A_BUG: u64 = 400;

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

/// Makes a test for each bug, and one that fails if the program has a bug that is not listed.
macro_rules! deliberate_bugs {
    ($($bug:ident: $first_seed:literal,)*) => {
        mod finds {
            $(#[test]
            fn $bug() {
                super::assert_found(&stringify!($bug).replace('_', "-"), $first_seed);
            })*
        }

        #[test]
        fn every_deliberate_bug_has_a_test() {
            let list = simulate(&["--bug", "list"]);
            let list = String::from_utf8(list.stdout).expect("names are text").replace('-', "_");
            assert_eq!(list.lines().collect::<Vec<_>>(), [$(stringify!($bug)),*]);
        }
    };
}

// Each search starts at a seed that has shown the bug, which only saves time. If a change to the
// store makes a test slow, `robustness simulate --bug NAME --seeds 400 --until-failure` finds another.
deliberate_bugs! {
    acknowledge_before_sync: 111,
    leader_restored: 469,
    cache_believed: 33,
    segments_removed_together: 363,
    vote_not_written: 3,
    snapshot_not_synced: 1,
    snapshot_name_not_synced: 4,
    torn_record_believed: 12,
    apply_out_of_order: 2,
    events_lost_to_compaction: 1,
    resume_one_late: 2,
    progress_before_start: 2,
    stale_leader_read: 28,
    stale_follower_read: 3,
    read_index_not_awaited: 2,
    follower_expires_leases: 17,
    proposed_twice: 2,
    snapshot_without_leases: 1,
    compaction_too_eager: 3,
    apply_by_chance: 1,
    evicted_before_written: 1,
    values_exchanged: 1,
    rot_served: 6,
    failed_write_back_served: 8,
    older_snapshot_wins: 13,
    slow_link_times_out: 10,
    blank_member_votes: 9,
    old_directory_accepted: 13,
    contradiction_ignored: 1,
    lone_member_goes_on: 7,
    replaced_member_stays_out: 29,
}

fn assert_found(bug: &str, first_seed: u64) {
    let search = |start: u64, seeds: u64| {
        let (start, seeds) = (start.to_string(), seeds.to_string());
        simulate(&["--bug", bug, "--start", &start, "--seeds", &seeds, "--until-failure"])
    };
    // The first seed runs alone, because a search starts one on every processor and waits for all.
    let mut output = search(first_seed, 1);
    if output.status.success() {
        output = search(first_seed + 1, SEEDS_FOR_A_BUG - 1);
    }
    let text = text(&output);
    // Tells the seed for the table above.
    println!("{text}");
    assert_eq!(output.status.code(), Some(1), "{bug} is not found: {text}");
    let replay = format!("--bug {bug}");
    assert!(text.contains("replay: ") && text.contains(&replay), "{text}");
    assert!(!text.contains("process-died"), "{bug} is found by luck: {text}");
    let seed = text.split("--seed ").nth(1).and_then(|rest| rest.split_whitespace().next());
    let without = simulate(&["--seed", seed.expect("the replay names its seed")]);
    assert!(without.status.success(), "the seed fails without {bug} too: {text}");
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
