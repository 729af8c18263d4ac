//! A failed test's polls and watches, as the timeline shows them. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::faults::MAX_INTERVAL;
use crate::report::{Action, Entry, Report, Target, UserKind};

/// Seconds from which a wait may have run into a test's timeout. Gomega's default is one second.
const SHORTEST_TIMEOUT: f64 = 0.7;
/// The share of such a wait after which the test is about to give up.
const NEAR_TIMEOUT: f64 = 0.7;

pub struct Waits<'a> {
    timeline: &'a [Entry],
    /// The users that are not the test.
    others: Vec<&'a str>,
}

impl<'a> Waits<'a> {
    pub fn new(report: &'a Report, controller: &'a str) -> Self {
        let built_in = report.users.iter().filter(|user| user.kind == UserKind::BuiltIn);
        let others = built_in.map(|user| user.name.as_str()).chain([controller]).collect();
        Self { timeline: &report.timeline, others }
    }

    /// The time after which a repeated poll is about to time out, going by the last wait that was in vain.
    pub fn near_timeout(&self) -> Option<Duration> {
        let series = self.series();
        let answered: Vec<f64> = series
            .iter()
            .filter(|reads| self.has_news(reads))
            .map(|reads| last_two(reads).1.at)
            .collect();
        let vain = series.iter().filter_map(|reads| {
            let (previous, last) = last_two(reads);
            // One round of a wait may read several objects, of which one has the news.
            let is_answered =
                answered.iter().any(|at| (at - last.at).abs() < last.at - previous.at);
            let seconds = last.at - reads[0].at;
            (!is_answered && seconds >= SHORTEST_TIMEOUT).then_some((last.at, seconds))
        });
        let (_, seconds) = vain.max_by(|one, other| one.0.total_cmp(&other.0))?;
        Some(Duration::from_secs_f64(seconds * NEAR_TIMEOUT))
    }

    /// The object of the watch or poll in which the test ended at `end`, if it had been waiting for a while.
    pub fn awaited(&self, end: f64) -> Option<&Target> {
        let last = self
            .of_test()
            .filter(|entry| entry.at < end)
            .max_by(|one, other| one.at.total_cmp(&other.at))?;
        let series = self.series();
        let polled = series.iter().find(|reads| std::ptr::eq(last_two(reads).1, last));
        let since = if last.action.verb == "watch" { last.at } else { polled?[0].at };
        let (target, lately) = (&last.action.target, end - SHORTEST_TIMEOUT);
        (since <= lately && !self.has_changed(target, lately, end)).then_some(target)
    }

    /// True if what the test was waiting for at `end` has changed afterwards.
    pub fn has_come_after(&self, end: f64) -> bool {
        self.awaited(end).is_some_and(|target| self.has_changed(target, end, f64::MAX))
    }

    fn of_test(&self) -> impl Iterator<Item = &Entry> {
        self.timeline.iter().filter(|entry| {
            !self.others.contains(&entry.action.user.as_str())
                && entry.action.target.resource != "leases"
        })
    }

    /// Each run of two or more reads of one object, as the server counts them when it holds a poll.
    fn series(&self) -> Vec<Vec<&Entry>> {
        let mut open: BTreeMap<&Action, Vec<&Entry>> = BTreeMap::new();
        let mut all = Vec::new();
        for entry in self.of_test() {
            let target = &entry.action.target;
            match entry.action.verb.as_str() {
                "watch" => {}
                "get" | "list" => {
                    let reads = open.entry(&entry.action).or_default();
                    if reads
                        .last()
                        .is_some_and(|last| entry.at - last.at >= MAX_INTERVAL.as_secs_f64())
                    {
                        all.push(std::mem::take(reads));
                    }
                    reads.push(entry);
                }
                _ => {
                    let ended = open.iter_mut().filter(|(read, _)| {
                        read.target.plural() == target.plural()
                            && read.target.namespace == target.namespace
                    });
                    all.extend(
                        ended
                            .map(|(_, reads)| std::mem::take(reads))
                            .filter(|reads| reads.len() > 1),
                    );
                }
            }
        }
        all.extend(open.into_values());
        all.retain(|reads| reads.len() > 1);
        all
    }

    /// True if the last read may have had another answer than the one before.
    fn has_news(&self, reads: &[&Entry]) -> bool {
        let (previous, last) = last_two(reads);
        self.has_changed(&last.action.target, previous.at, last.at + last.seconds)
    }

    fn has_changed(&self, read: &Target, from: f64, to: f64) -> bool {
        let fits = |wanted: &str, given: &str| wanted.is_empty() || wanted == given;
        let during =
            self.timeline.iter().filter(|entry| entry.at + entry.seconds >= from && entry.at < to);
        during.flat_map(|entry| &entry.changes).any(|change| {
            let object = &change.object;
            object.group == read.group
                && object.resource == read.plural()
                && fits(&read.namespace, &object.namespace)
                && fits(&read.name, &object.name)
        })
    }
}

fn last_two<'a>(reads: &[&'a Entry]) -> (&'a Entry, &'a Entry) {
    (reads[reads.len() - 2], reads[reads.len() - 1])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn entry(at: f64, user: &str, verb: &str, name: &str) -> Entry {
        let change = json!({
            "type": "updated", "resource": "secrets", "name": name, "resourceVersion": "1",
            "fields": [], "moreFields": 0,
        });
        let changes = if verb == "update" { vec![change] } else { Vec::new() };
        let entry = json!({
            "at": at, "seconds": 0.0, "user": user, "verb": verb, "resource": "secrets", "name": name,
            "outcome": "ok", "changes": changes,
        });
        serde_json::from_value(entry).expect("an entry")
    }

    /// The test reads `a` and `b` each second until the tenth.
    fn polling(further: &[Entry]) -> Vec<Entry> {
        let round = |at: u8| {
            [entry(at.into(), "test", "get", "a"), entry(f64::from(at) + 0.1, "test", "get", "b")]
        };
        (0..=10).flat_map(round).chain(further.iter().cloned()).collect()
    }

    #[test]
    fn only_a_wait_without_news_at_its_end_has_timed_out() {
        for (at, name, expected) in
            [(5.0, "b", Some(7.0)), (9.5, "other", Some(7.0)), (10.05, "b", None)]
        {
            let timeline = polling(&[entry(at, "controller", "update", name)]);
            let near = Waits { timeline: &timeline, others: vec!["controller"] }.near_timeout();
            assert_eq!(near.map(|time| time.as_secs_f64().round()), expected, "{at} {name}");
        }
    }

    #[test]
    fn a_later_write_counts_only_if_the_test_was_waiting_for_it() {
        let late = |name| entry(12.0, "controller", "update", name);
        for (timeline, expected) in [
            (polling(&[late("b")]), true),
            (polling(&[late("other")]), false),
            (polling(&[entry(10.2, "test", "delete", "b"), late("b")]), false),
            (vec![entry(1.0, "test", "watch", ""), late("b")], true),
            (
                vec![entry(1.0, "test", "watch", ""), entry(2.0, "test", "get", "b"), late("b")],
                false,
            ),
            (
                vec![
                    entry(1.0, "test", "watch", ""),
                    entry(10.2, "controller", "update", "b"),
                    late("b"),
                ],
                false,
            ),
        ] {
            let waits = Waits { timeline: &timeline, others: vec!["controller"] };
            assert_eq!(waits.has_come_after(10.3), expected, "{:?}", timeline.last());
        }
    }
}
