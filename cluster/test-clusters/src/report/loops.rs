//! Detection of objects that are written in a loop.
//!
//! A run is one user's writes to one object in quick succession, stored or not. It ends when an administrator
//! changes the object, since the next write then answers the test and not the writer's own last one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::model::{ChangeKind, Entry, Field, Loop, Outcome, Report, Target, UserKind, rounded};
use super::table::Table;

/// Length from which a run is a loop. A reconciliation that converges takes fewer writes.
const MIN_WRITES: u64 = 10;
/// Seconds without a write that end a run.
const MAX_PAUSE: f64 = 2.0;
/// Fields, and other users, that a loop names.
const MAX_NAMES: usize = 10;

#[derive(Default)]
pub(super) struct Loops {
    /// By object and user. Ended runs are swept, so the rate of writes bounds it.
    runs: BTreeMap<Target, BTreeMap<String, Run>>,
    swept_at: f64,
    pub longest: Table<(String, Target), Loop>,
}

#[derive(Default)]
struct Run {
    first: f64,
    last: f64,
    writes: u64,
    fields: BTreeSet<String>,
    others: BTreeSet<String>,
    refused: u64,
    refusal: String,
}

impl Loops {
    pub fn add(&mut self, entry: &Entry, kind: UserKind) {
        if entry.at - self.swept_at > MAX_PAUSE {
            self.swept_at = entry.at;
            self.runs.retain(|_, runs| runs.values().any(|run| run.goes_on(entry.at)));
        }
        for change in &entry.changes {
            self.changed(entry, kind, &change.object);
            let fields = if change.kind == ChangeKind::Updated { &change.fields[..] } else { &[] };
            self.written(entry, kind, &change.object, fields);
        }
        if entry.outcome == Outcome::Unchanged || refusal_code(entry).is_some() {
            let target = &entry.action.target;
            let object = Target { resource: target.plural().to_owned(), ..target.clone() };
            self.written(entry, kind, &object, &[]);
        }
    }

    /// Tells the runs of other users.
    fn changed(&mut self, entry: &Entry, kind: UserKind, object: &Target) {
        let (Some(runs), user) = (self.runs.get_mut(object), &entry.action.user) else { return };
        if kind == UserKind::Administrator {
            runs.retain(|writer, _| writer == user);
        }
        for (_, run) in runs.iter_mut().filter(|(writer, _)| *writer != user) {
            name(&mut run.others, user);
        }
    }

    fn written(&mut self, entry: &Entry, kind: UserKind, object: &Target, fields: &[Field]) {
        // A refused object with `generateName` never gets a name, so a controller's attempts count as one object's.
        let is_one_object = !object.name.is_empty()
            || (kind == UserKind::Client && entry.outcome == Outcome::Failed);
        if kind == UserKind::BuiltIn || !is_one_object || object.is_bookkeeping() {
            return;
        }
        let user = &entry.action.user;
        let run = self.runs.entry(object.clone()).or_default().entry(user.clone()).or_default();
        if run.writes == 0 || !run.goes_on(entry.at) {
            *run = Run { first: entry.at, ..Run::default() };
        }
        run.last = run.last.max(entry.at);
        run.writes += 1;
        if let Some(code) = refusal_code(entry) {
            run.refused += 1;
            run.refusal = format!("{code} {}", entry.message).trim_end().to_owned();
        }
        for field in fields {
            name(&mut run.fields, &field.path);
        }
        if run.writes >= MIN_WRITES
            && let Some(longest) = self.longest.row((user.clone(), object.clone()))
            && longest.writes < run.writes
        {
            *longest = Loop {
                user: user.clone(),
                target: object.clone(),
                writes: run.writes,
                seconds: rounded(Duration::from_secs_f64(run.last - run.first)),
                fields: run.fields.iter().cloned().collect(),
                others: run.others.iter().cloned().collect(),
                refused: run.refused,
                refusal: run.refusal.clone(),
            };
        }
    }
}

impl Report {
    /// The loops whose object was still being written when the record ended.
    pub fn lasting_loops(&self) -> Vec<Loop> {
        let goes_on = |found: &&Loop| {
            let latest = self.timeline.iter().filter(|entry| self.seconds - entry.at <= MAX_PAUSE);
            latest.filter(|entry| entry.action.user == found.user).any(|entry| {
                let target = &entry.action.target;
                let object = Target { resource: target.plural().to_owned(), ..target.clone() };
                let is_futile =
                    entry.outcome == Outcome::Unchanged || refusal_code(entry).is_some();
                (is_futile && object == found.target)
                    || entry.changes.iter().any(|change| change.object == found.target)
            })
        };
        self.loops.iter().filter(goes_on).cloned().collect()
    }
}

impl Run {
    fn goes_on(&self, now: f64) -> bool {
        now - self.last <= MAX_PAUSE
    }
}

/// The status of a write that the server has refused. It is right to repeat one that a fault has hit.
fn refusal_code(entry: &Entry) -> Option<u16> {
    let is_write = matches!(entry.action.verb.as_str(), "create" | "update" | "patch" | "delete");
    let is_refused = matches!(entry.outcome, Outcome::Failed | Outcome::Denied);
    entry
        .code
        .filter(|_| is_write && is_refused && entry.changes.is_empty() && entry.faults.is_empty())
}

fn name(names: &mut BTreeSet<String>, name: &str) {
    if names.len() < MAX_NAMES {
        names.insert(name.to_owned());
    }
}
