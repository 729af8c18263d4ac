//! A failed test's polls and watches, as the timeline shows them. Pure.
//!
//! The server does not know what a test waits for. It goes by *news*: a change of the awaited object that the wait has
//! not seen before, other than a time or a counter that moves on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

use crate::faults::{MAX_INTERVAL, Pace};
use crate::report::{Action, Change, ChangeKind, Entry, Field, Report, Target, UserKind};

/// Seconds from which a wait may have run into a test's timeout. Gomega's default is one second.
const SHORTEST_TIMEOUT: f64 = 0.7;
/// The share by which the lengths of one wait differ between runs.
const SPREAD: f64 = 0.2;

/// The point of a test at which it waits: the resource, and the number of the test's earlier writes to that namespace.
/// It is the same in a replay, although names may differ.
pub type Stage = (String, usize);

/// An object and the path of one of its fields.
type Place<'a> = (&'a Target, &'a str);

/// The waits and writes of the runs without faults.
#[derive(Default)]
pub struct Baseline {
    /// Seconds of the waits for each resource.
    lengths: BTreeMap<String, Vec<f64>>,
    /// Resource, path and value of each field that was written.
    values: BTreeSet<(String, String, String)>,
}

impl Baseline {
    pub fn add(&mut self, report: &Report, controller: &str) {
        for reads in Waits::new(report, controller, &Self::default()).series() {
            let resource = reads[0].action.target.resource.clone();
            self.lengths.entry(resource).or_default().push(seconds(&reads));
        }
        for change in report.timeline.iter().flat_map(|entry| &entry.changes) {
            for field in &change.fields {
                self.values.extend(field.to.iter().map(|to| written(change, &field.path, to)));
            }
        }
    }

    fn has(&self, change: &Change, field: &Field, value: &Value) -> bool {
        self.values.contains(&written(change, &field.path, value))
    }

    /// The fields that count on, as one of a periodic status does. Their early values are usual ones too, but the last
    /// write of each has changed only digits, and has left a value that no run without faults had.
    fn counters<'a>(&self, timeline: &'a [Entry]) -> BTreeSet<Place<'a>> {
        let mut last = BTreeMap::new();
        for change in timeline.iter().flat_map(|entry| &entry.changes) {
            for field in &change.fields {
                let Some((from, to)) = field.from.as_ref().zip(field.to.as_ref()) else { continue };
                last.insert((&change.object, field.path.as_str()), (change, field, from, to));
            }
        }
        last.retain(|_, (change, field, from, to)| {
            differ_in_digits(from, to) && !self.has(change, field, to)
        });
        last.into_keys().collect()
    }

    /// True if the wait is too long for a check that nothing changes, which lasts as long without faults.
    fn is_exceeded_by(&self, reads: &[&Entry]) -> bool {
        let longest = self.lengths_of(&reads[0].action.target).fold(0.0, f64::max);
        seconds(reads) >= longest + SHORTEST_TIMEOUT
    }

    /// True if a wait without faults has lasted about as long.
    fn has_length_of(&self, reads: &[&Entry]) -> bool {
        let own = seconds(reads);
        self.lengths_of(&reads[0].action.target).any(|usual| (usual - own).abs() < SPREAD * own)
    }

    /// True if a wait without faults has lasted at least half as long.
    fn has_wait_like(&self, read: &Target, seconds: f64) -> bool {
        self.lengths_of(read).any(|usual| 2.0 * usual >= seconds)
    }

    fn lengths_of(&self, read: &Target) -> impl Iterator<Item = f64> {
        self.lengths.get(&read.resource).into_iter().flatten().copied()
    }
}

fn differ_in_digits(one: &Value, other: &Value) -> bool {
    let words = |value: &Value| value.to_string().replace(|sign: char| sign.is_ascii_digit(), "");
    words(one) == words(other)
}

fn written(change: &Change, path: &str, value: &Value) -> (String, String, String) {
    (change.object.resource.clone(), path.to_owned(), value.to_string())
}

pub struct Waits<'a> {
    timeline: &'a [Entry],
    /// The users that are not the test.
    others: Vec<&'a str>,
    baseline: &'a Baseline,
    counters: BTreeSet<Place<'a>>,
}

/// A wait in which a test has ended, in seconds of the timeline.
pub struct LastWait<'a> {
    target: &'a Target,
    since: f64,
    /// The test has seen no later change.
    until: f64,
}

impl<'a> Waits<'a> {
    pub fn new(report: &'a Report, controller: &'a str, baseline: &'a Baseline) -> Self {
        let built_in = report.users.iter().filter(|user| user.kind == UserKind::BuiltIn);
        let others = built_in.map(|user| user.name.as_str()).chain([controller]).collect();
        let counters = baseline.counters(&report.timeline);
        Self { timeline: &report.timeline, others, baseline, counters }
    }

    /// The length of the last polling that the test has given up. One of an unusual length comes first.
    pub fn timeout(&self) -> Option<Duration> {
        let series = self.series();
        let rank = |reads: &[&Entry]| {
            let baseline = self.baseline;
            (baseline.is_exceeded_by(reads), !baseline.has_length_of(reads), last_two(reads).1.at)
        };
        let failed = series.iter().filter(|reads| self.has_timed_out(reads, &series));
        let last = failed.max_by(|one, other| {
            rank(one).partial_cmp(&rank(other)).unwrap_or(std::cmp::Ordering::Equal)
        })?;
        Some(Duration::from_secs_f64(seconds(last)))
    }

    /// The stages at which the test has waited for about `shortest` or longer, and got what it wanted.
    pub fn passed_stages(&self, shortest: Duration) -> BTreeSet<Stage> {
        let (all, failed) = (self.series(), self.failed_stages());
        let long =
            all.iter().filter(|reads| seconds(reads) >= (1.0 - SPREAD) * shortest.as_secs_f64());
        long.map(|reads| self.stage(reads[0])).filter(|stage| !failed.contains(stage)).collect()
    }

    /// The stages at which a wait has timed out.
    pub fn failed_stages(&self) -> BTreeSet<Stage> {
        let all = self.series();
        let failed = all.iter().filter(|reads| self.has_timed_out(reads, &all));
        failed.map(|reads| self.stage(reads[0])).collect()
    }

    fn stage(&self, read: &Entry) -> Stage {
        let target = &read.action.target;
        let is_earlier_write = |entry: &&Entry| {
            entry.at < read.at
                && entry.action.target.namespace == target.namespace
                && !entry.changes.is_empty()
        };
        (target.resource.clone(), self.of_test().filter(is_earlier_write).count())
    }

    /// The watch or poll in which the test ended at `end`, if it has given that up.
    pub fn last_wait(&self, end: f64) -> Option<LastWait<'a>> {
        let last = latest(self.of_test().filter(|entry| entry.at < end))?;
        let target = &last.action.target;
        if last.action.verb == "watch" {
            let lately = end - SHORTEST_TIMEOUT;
            let has_timed_out = last.at <= lately && !self.has_news(target, last.at, lately, end);
            return has_timed_out.then_some(LastWait { target, since: last.at, until: end });
        }
        let series = self.series();
        let reads = series.iter().find(|reads| std::ptr::eq(last_two(reads).1, last))?;
        // A poll with a deadline may have ended without an answer.
        let answered = last.at + last.code.map_or(0.0, |_| last.seconds);
        let wait = LastWait { target, since: reads[0].at, until: end.min(answered) };
        self.has_timed_out(reads, &series).then_some(wait)
    }

    /// True if there was news of what the test was waiting for at `end`, after it had last looked.
    pub fn has_come_after(&self, end: f64) -> bool {
        let wait = self.last_wait(end);
        wait.is_some_and(|wait| self.has_news(wait.target, wait.since, wait.until, f64::MAX))
    }

    /// True if the hold that began at `began` has only delayed the test: at one of the stages that the failed run has
    /// `passed`, or in a check that nothing changes. A check has a usual length and gets no news; the server takes any
    /// write for news, even a periodic one of a status.
    pub fn has_held_in_vain(
        &self,
        began: f64,
        shortest_hold: Duration,
        passed: &BTreeSet<Stage>,
    ) -> bool {
        let all = self.series();
        let polls = all.iter().flat_map(|reads| {
            reads.windows(2).map(move |pair| (pair[1].at - reads[0].at, pair[0], pair[1]))
        });
        let held = polls.filter(|(_, _, poll)| {
            poll.seconds >= shortest_hold.as_secs_f64() && (poll.at - began).abs() < poll.seconds
        });
        let distance = |poll: &Entry| (poll.at - began).abs();
        let nearest = held.min_by(|one, other| distance(one.2).total_cmp(&distance(other.2)));
        let Some((waited, previous, poll)) = nearest else { return false };
        let end = poll.at + poll.seconds;
        // One round of a wait may read several objects, of which one has the news.
        let is_answered = all.iter().any(|reads| {
            reads[0].at <= poll.at
                && last_two(reads).1.at >= previous.at
                && self.has_news(&reads[0].action.target, reads[0].at, previous.at, end)
        });
        passed.contains(&self.stage(poll))
            || (!is_answered && self.baseline.has_wait_like(&poll.action.target, waited))
    }

    /// A wait that ends after news has succeeded, unless it was unusually long and the test then only cleans up.
    fn has_timed_out(&self, reads: &[&Entry], all: &[Vec<&Entry>]) -> bool {
        let (previous, last) = last_two(reads);
        // One round of a wait may read several objects, of which one has the news.
        let is_answered = || {
            all.iter().any(|other| {
                let (before, end) = last_two(other);
                let (target, until) = (&end.action.target, end.at + end.seconds);
                (end.at - last.at).abs() < last.at - previous.at
                    && self.has_news(target, other[0].at, before.at, until)
            })
        };
        let is_last_step = || {
            let steps = self.of_test().filter(|entry| !entry.action.verb.starts_with("delete"));
            latest(steps).is_some_and(|step| std::ptr::eq(step, last))
        };
        seconds(reads) >= SHORTEST_TIMEOUT
            && (!is_answered() || (self.baseline.is_exceeded_by(reads) && is_last_step()))
    }

    fn of_test(&self) -> impl Iterator<Item = &'a Entry> {
        self.timeline.iter().filter(|entry| {
            !self.others.contains(&entry.action.user.as_str())
                && entry.action.target.resource != "leases"
        })
    }

    /// Each run of two or more reads of one object, as the server counts them when it holds a poll.
    fn series(&self) -> Vec<Vec<&'a Entry>> {
        // With the time of the last read, by `pace`.
        let mut open: BTreeMap<&Action, (Vec<&Entry>, Duration)> = BTreeMap::new();
        let (mut all, mut pace) = (Vec::new(), Pace::default());
        for entry in self.of_test() {
            pace.tick(Duration::from_secs_f64(entry.at));
            let target = &entry.action.target;
            match entry.action.verb.as_str() {
                "watch" => {}
                "get" | "list" => {
                    let (reads, last) = open.entry(&entry.action).or_default();
                    if pace.now - std::mem::replace(last, pace.now) >= MAX_INTERVAL {
                        all.push(std::mem::take(reads));
                    }
                    reads.push(entry);
                }
                _ => open.retain(|read, (reads, _)| {
                    let has_ended = read.target.plural() == target.plural()
                        && read.target.namespace == target.namespace;
                    all.extend(has_ended.then(|| std::mem::take(reads)));
                    !has_ended
                }),
            }
        }
        all.extend(open.into_values().map(|(reads, _)| reads));
        all.retain(|reads| reads.len() > 1);
        all
    }

    /// The parts of a change that may be news: all but the ticks of counters, and the replacement of one unusual value by another.
    fn steps(&self, change: &'a Change) -> Vec<String> {
        let Target { namespace, name, .. } = &change.object;
        if change.kind != ChangeKind::Updated {
            return vec![format!("{namespace}/{name} {:?}", change.kind)];
        }
        let step = |field: &'a Field| {
            let is_usual = |value| self.baseline.has(change, field, value);
            let (from, to) = (field.from.as_ref(), field.to.as_ref());
            let is_tick = self.counters.contains(&(&change.object, field.path.as_str()))
                && from.zip(to).is_some_and(|(from, to)| differ_in_digits(from, to));
            (!is_tick && (from.is_none_or(is_usual) || to.is_none_or(is_usual)))
                .then(|| format!("{namespace}/{name} {} {from:?} {to:?}", field.path))
        };
        change.fields.iter().filter_map(step).collect()
    }

    /// True if a wait that began at `since` had news between `from` and `to`.
    fn has_news(&self, read: &Target, since: f64, from: f64, to: f64) -> bool {
        let fits = |wanted: &str, given: &str| wanted.is_empty() || wanted == given;
        let is_read = |change: &&Change| {
            let object = &change.object;
            object.group == read.group
                && object.resource == read.plural()
                && fits(&read.namespace, &object.namespace)
                && fits(&read.name, &object.name)
        };
        let mut seen = BTreeSet::new();
        let during =
            self.timeline.iter().filter(|entry| entry.at + entry.seconds >= since && entry.at < to);
        for entry in during {
            let changes = entry.changes.iter().filter(is_read);
            for step in changes.flat_map(|change| self.steps(change)) {
                if seen.insert(step) && entry.at + entry.seconds >= from {
                    return true;
                }
            }
        }
        false
    }
}

fn latest<'a>(entries: impl Iterator<Item = &'a Entry>) -> Option<&'a Entry> {
    entries.max_by(|one, other| one.at.total_cmp(&other.at))
}

fn last_two<'a>(reads: &[&'a Entry]) -> (&'a Entry, &'a Entry) {
    (reads[reads.len() - 2], reads[reads.len() - 1])
}

/// The length of a wait, with the time for which its last poll was held.
fn seconds(reads: &[&Entry]) -> f64 {
    let (_, last) = last_two(reads);
    last.at + last.seconds - reads[0].at
}

#[cfg(test)]
#[path = "waits_test.rs"]
mod tests;
