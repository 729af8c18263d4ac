use serde_json::json;

use super::*;

const SHORTEST_HOLD: Duration = Duration::from_secs(5);

fn entry(at: f64, user: &str, verb: &str, name: &str, changes: &[Value]) -> Entry {
    let entry = json!({
        "at": at, "seconds": 0.0, "user": user, "verb": verb, "resource": "widgets", "name": name,
        "outcome": "ok", "changes": changes,
    });
    serde_json::from_value(entry).expect("an entry")
}

fn test(at: f64, verb: &str, name: &str) -> Entry {
    entry(at, "test", verb, name, &[])
}

fn write(at: f64, name: &str, from: &str, to: &str) -> Entry {
    let change = json!({
        "type": "updated", "resource": "widgets", "name": name, "resourceVersion": "1",
        "fields": [{"path": "status.phase", "from": from, "to": to}], "moreFields": 0,
    });
    entry(at, "controller", "update", name, &[change])
}

fn ready(at: f64, name: &str) -> Entry {
    write(at, name, "Pending", "Ready")
}

/// The test reads `a` and `b` at this interval until the tenth second.
fn polling(interval: usize, further: &[Entry]) -> Vec<Entry> {
    let round = |at: u8| [test(at.into(), "get", "a"), test(f64::from(at) + 0.1, "get", "b")];
    (0..=10).step_by(interval).flat_map(round).chain(further.iter().cloned()).collect()
}

fn report(mut timeline: Vec<Entry>) -> Report {
    timeline.sort_by(|one, other| one.at.total_cmp(&other.at));
    Report { timeline, ..Report::default() }
}

/// `usual` is the timeline without faults, but for the write that makes `b` ready.
fn baseline(mut usual: Vec<Entry>) -> Baseline {
    usual.push(ready(0.05, "b"));
    let mut baseline = Baseline::default();
    baseline.add(&report(usual), "controller");
    baseline
}

fn timeout(timeline: Vec<Entry>, usual: Vec<Entry>) -> Option<u64> {
    let found = Waits::new(&report(timeline), "controller", &baseline(usual)).timeout();
    found.map(|time| (time + Duration::from_millis(500)).as_secs())
}

#[test]
fn a_wait_without_news_at_its_end_has_timed_out_at_any_interval() {
    let next_step = test(10.2, "create", "c");
    for interval in [1, 5, 10] {
        for (change, expected) in [
            (ready(9.5, "other"), Some(10)),
            (write(10.05, "b", "tick 8", "tick 9"), Some(10)),
            (ready(10.05, "b"), None),
        ] {
            let timeline = polling(interval, &[change.clone(), next_step.clone()]);
            assert_eq!(timeout(timeline, Vec::new()), expected, "{interval} {change:?}");
        }
    }
}

#[test]
fn a_read_after_other_work_is_no_poll() {
    let around = [test(0.0, "get", "c"), test(20.0, "get", "c")];
    assert_eq!(timeout(polling(1, &around), Vec::new()), Some(10));
}

#[test]
fn a_long_last_wait_has_timed_out_despite_news() {
    let timeline = polling(1, &[ready(10.05, "b"), test(10.2, "delete", "b")]);
    assert_eq!(timeout(timeline, Vec::new()), Some(10));
}

#[test]
fn a_check_that_nothing_changes_fails_by_the_change() {
    let timeline = polling(1, &[write(10.05, "b", "Ready", "Broken")]);
    assert_eq!(timeout(timeline, polling(1, &[])), None);
}

#[test]
fn a_later_check_that_nothing_changes_is_not_taken_for_the_timeout() {
    let check = [test(20.0, "get", "c"), test(21.0, "get", "c")];
    assert_eq!(timeout(polling(1, &check), check.to_vec()), Some(10));
}

#[test]
fn a_longer_check_that_nothing_changes_is_not_taken_for_the_timeout() {
    let check = Vec::from_iter((20..=40).map(|at| test(f64::from(at), "get", "c")));
    assert_eq!(timeout(polling(1, &check), check.clone()), Some(10));
}

#[test]
fn a_wait_that_the_failed_run_has_passed_needs_no_hold() {
    let usual = baseline(Vec::new());
    let update = |at| entry(at, "test", "update", "a", &[json!(ready(at, "c").changes[0])]);
    let later_wait = (12..=22).map(|at| test(f64::from(at), "get", "a"));
    let rest = [ready(10.05, "b"), update(11.0)].into_iter().chain(later_wait);
    let failed = report(polling(1, &Vec::from_iter(rest)));
    let passed = Waits::new(&failed, "controller", &usual).passed_stages(Duration::from_secs(7));

    let held = [Entry { seconds: 5.0, ..test(11.0, "get", "a") }, ready(13.0, "a")];
    for (earlier, expected) in [(None, true), (Some(update(0.5)), false)] {
        let replay = report(polling(1, &Vec::from_iter(held.iter().cloned().chain(earlier))));
        let waits = Waits::new(&replay, "controller", &usual);
        assert_eq!(waits.has_held_in_vain(11.0, SHORTEST_HOLD, &passed), expected);
    }
}

#[test]
fn a_later_write_counts_only_if_it_is_news_that_the_test_was_waiting_for() {
    let (late, watch) = (ready(12.0, "b"), test(1.0, "watch", ""));
    let tick = |at| write(at, "b", "tick 8", "tick 9");
    for (timeline, expected) in [
        (polling(1, std::slice::from_ref(&late)), true),
        (polling(5, &[ready(10.2, "b")]), true),
        (polling(1, &[ready(12.0, "other")]), false),
        (polling(1, &[tick(12.0)]), false),
        (polling(1, &[ready(4.0, "b"), write(8.0, "b", "Ready", "Pending"), late.clone()]), false),
        (polling(1, &[test(10.2, "delete", "b"), late.clone()]), false),
        (vec![watch.clone(), late.clone()], true),
        (vec![watch.clone(), tick(10.2), late.clone()], true),
        (vec![watch.clone(), write(12.0, "b", "Ready", "tick 8"), tick(13.0)], true),
        (vec![watch.clone(), test(2.0, "get", "b"), late.clone()], false),
        (vec![watch, write(10.2, "b", "Ready", "Broken"), late], false),
    ] {
        let (report, baseline) = (report(timeline), baseline(Vec::new()));
        let has_come = Waits::new(&report, "controller", &baseline).has_come_after(10.3);
        assert_eq!(has_come, expected, "{:?}", report.timeline);
    }
}

#[test]
fn a_periodic_write_does_not_make_the_hold_of_a_check_useful() {
    let (tick, check) = (write(13.0, "a", "tick 8", "tick 9"), polling(1, &[]));
    for (seconds, change, usual, expected) in [
        (5.0, tick.clone(), check.clone(), true),
        (5.0, ready(13.0, "other"), check.clone(), true),
        (5.0, ready(13.0, "a"), check.clone(), false),
        (5.0, ready(13.0, "b"), check.clone(), false),
        // The test may be waiting for a value that differs in each run.
        (5.0, tick.clone(), Vec::new(), false),
        (0.0, tick, check, false),
    ] {
        let last = Entry { seconds, ..test(11.0, "get", "a") };
        let (report, baseline) = (report(polling(1, &[last, change.clone()])), baseline(usual));
        let found = Waits::new(&report, "controller", &baseline).has_held_in_vain(
            11.0,
            SHORTEST_HOLD,
            &BTreeSet::new(),
        );
        assert_eq!(found, expected, "{seconds} {change:?}");
    }
}

#[test]
fn a_counter_is_no_news_although_it_had_the_same_values_without_faults() {
    let count = |at: f64, from: u8| write(at, "a", &from.to_string(), &(from + 1).to_string());
    let usual = baseline(polling(1, &[count(3.0, 0), count(6.0, 1)]));
    let held = Entry { seconds: 5.0, ..test(11.0, "get", "a") };
    // A number that ends at a usual value may be the awaited one, such as that of the ready pods.
    for (later, expected) in [(Some(count(20.0, 2)), true), (None, false)] {
        let further = Vec::from_iter([held.clone(), count(13.0, 1)].into_iter().chain(later));
        let report = report(polling(1, &further));
        let waits = Waits::new(&report, "controller", &usual);
        assert_eq!(waits.has_held_in_vain(11.0, SHORTEST_HOLD, &BTreeSet::new()), expected);
    }
}
