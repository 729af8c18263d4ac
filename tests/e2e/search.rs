//! The verdict of a search: late or never, other values, loops, and seeds side by side.

use std::time::Duration;

use serde_json::Value;
use tests::{Answer, coracle, require_tool, run_within};

/// A search starts dozens of clusters.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(240);
/// For the controller and the suite. Files named after `$RUN` belong to one run.
const PRELUDE: &str = r#"RUN=$CORACLE_CONTROLLER_KUBECONFIG MAPS=/api/v1/namespaces/default/configmaps
get() { "$KUBECTL" get --raw "$1" >/dev/null; }
make() {
  echo '{"metadata": {"name": "'$1'"}, "data": {"tls": "'$2'"}}' |
    "$KUBECTL" create --raw $MAPS -f - 2>&1 | grep -qE 'uid|AlreadyExists|Timeout'
}
await() { until [ -e "$RUN.$1" ]; do sleep 0.02; done; }
"#;
/// Gives up only some polls after the controller's request has failed, so a slow machine does not fail it.
const POLLING_SUITE: &str = r#"left=6
until get $MAPS/a; do
  [ ! -e "$RUN.failed" ] || left=$((left - 1))
  [ $left != 0 ] || { echo "gave up on a"; touch "$RUN.ended"; exit 3; }
  sleep 0.3
done"#;

/// Returns the report too.
fn search(flags: &[&str], controller: &str, suite: &str) -> (Answer, Value) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut command = coracle();
    command.env("KUBECTL", require_tool("kubectl")).env("HOME", directory.path());
    command.current_dir(&directory);
    command
        .args(["run", "--controller-wait=0s", "--level=api", "--report=report.json"])
        .args(flags);
    command.args(["--controller", &format!("{PRELUDE}{controller}\nexec sleep 600")]);
    let answer = run_within(
        SEARCH_TIMEOUT,
        command.args(["--", "sh", "-c", &format!("{PRELUDE}{suite}")]),
        "",
    );
    let report = std::fs::read(directory.path().join("report.json")).unwrap_or_default();
    (answer, serde_json::from_slice(&report).unwrap_or_default())
}

/// The flag that repeats the failed seed.
fn seed_of(found: &Answer) -> String {
    let seed = found.stdout.strip_prefix("# Seed ").and_then(|rest| rest.split(' ').next());
    format!("--seed={}", seed.unwrap_or_else(|| panic!("no seed has failed: {found:?}")))
}

#[test]
fn a_failure_is_excused_only_by_what_the_test_was_waiting_for() {
    let never = r#"make a on || { touch "$RUN.failed"; await ended; make other on; }"#;
    let (found, report) = search(&["--seeds=20", "--patience=1s"], never, POLLING_SUITE);
    assert_eq!(found.code, Some(3), "{found:?}");
    assert!(report["run"]["output"].to_string().contains("gave up on a"), "{}", report["run"]);

    let late = r#"make a on || { touch "$RUN.failed"; sleep 4; until make a on; do :; done; }"#;
    let (excused, _) = search(&[&seed_of(&found)], late, POLLING_SUITE);
    assert_eq!((excused.code, excused.stdout.contains("faults:")), (Some(0), false), "{excused:?}");
}

#[test]
fn another_value_is_a_warning_and_with_strict_a_failure() {
    let controller = r#"get $MAPS && tls=on || tls=off
until make a $tls; do :; done; touch "$RUN.done""#;
    let difference = r#"ConfigMap default/a: data.tls is "off" instead of "on""#;
    let (found, report) =
        search(&["--seeds=20", "--strict", "--jobs=2", "--patience=1s"], controller, "await done");
    assert_eq!(found.code, Some(1), "{found:?}");
    assert_eq!(report["run"]["differences"][0], difference, "{found:?}");

    let (warned, _) = search(&[&seed_of(&found), "--patience=1s"], controller, "await done");
    assert_eq!(warned.code, Some(0), "{warned:?}");
    assert!(
        warned.stdout.starts_with("# Warning") && warned.stdout.contains(difference),
        "{warned:?}"
    );
}

#[test]
fn a_test_that_polls_rarely_gets_patience() {
    let never = r#"make a on || touch "$RUN.failed""#;
    let (found, _) = search(&["--seeds=20", "--patience=1ms"], never, POLLING_SUITE);

    let late = r#"make a on || { touch "$RUN.failed"; sleep 10; until make a on; do :; done; }
touch "$RUN.done""#;
    let suite = r#"until [ -e "$RUN.failed" ] || [ -e "$RUN.done" ]; do sleep 0.02; done
get $MAPS/a || { sleep 4; get $MAPS/a; }"#;
    let (excused, _) = search(&[&seed_of(&found)], late, suite);
    assert_eq!((excused.code, excused.stdout.as_str()), (Some(0), ""), "{excused:?}");
}

#[test]
fn a_failure_that_no_replay_repeats_is_a_warning_only_after_a_timeout() {
    let controller = r#"until make a on; do :; done; touch "$RUN.done""#;
    // The third run is the first with faults.
    let failing_once = |failure: &str| {
        let suite = format!("await done; echo >>runs; [ $(wc -l <runs) != 3 ] || {{ {failure}; }}");
        search(&["--seed=1", "--patience=1ms"], controller, &suite).0
    };
    let warned = failing_once("get $MAPS/b; sleep 1; get $MAPS/b");
    assert_eq!(warned.code, Some(0), "{warned:?}");
    assert!(warned.stdout.contains("no replay does"), "{warned:?}");

    let failed = failing_once("exit 3");
    assert_eq!(failed.code, Some(3), "{failed:?}");
    assert!(failed.stdout.contains("depends on timing"), "{failed:?}");
}

#[test]
fn of_runs_side_by_side_only_one_writes_the_clusters_log() {
    let controller = r#"until make a on; do :; done; touch "$RUN.done""#;
    let others = tempfile::NamedTempFile::new().expect("a file");
    let suite = format!(
        "ls -l /proc/$PPID/fd | grep -q cluster.log || echo >>{}; await done",
        others.path().display()
    );
    let flags = ["--seeds=2", "--jobs=2", "--cluster-log=cluster.log"];
    let (passed, _) = search(&flags, controller, &suite);
    // One of the two copies without faults, and one of the two seeds.
    assert_eq!(std::fs::read_to_string(others).expect("read"), "\n\n", "{passed:?}");
}

#[test]
fn a_suite_that_cannot_run_beside_itself_gets_one_seed_at_a_time() {
    let controller = r#"until make a on; do :; done; touch "$RUN.done""#;
    // The second and third runs are the copies, which take the same directory.
    let suite =
        "echo >>runs; case $(($(wc -l <runs))) in 2|3) mkdir port || exit 1;; esac; await done";
    let (passed, _) = search(&["--seeds=2", "--jobs=2"], controller, suite);
    assert_eq!(passed.code, Some(0), "{passed:?}");
    assert!(passed.stderr.contains("one after another"), "{passed:?}");
}
