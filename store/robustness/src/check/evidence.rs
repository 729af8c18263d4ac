//! Everything that a history shows of each revision.
//!
//! Values are unique, so a key-value identifies the request that put it. A write of unknown outcome
//! is known to be done once its value is seen.

use std::collections::HashMap;

use super::facts::{Answer, Facts, changed};
use super::verdict::{Kind, Violation};
use crate::history::*;

/// Observations of one revision.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen<'a> {
    /// Operations whose answers have this revision and say that they changed something.
    pub claims: Vec<usize>,
    /// Distinct key-values with this revision, and their writers.
    pub puts: Vec<Shown<'a>>,
    /// Distinct deleted keys, and the line that showed it.
    pub deletes: Vec<(&'a str, usize)>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Shown<'a> {
    pub kv: &'a KeyValue,
    pub writer: Option<usize>,
    pub line: usize,
}

impl Seen<'_> {
    pub(super) fn has_deletion_of(&self, key: &str) -> bool {
        self.deletes.iter().any(|(deleted, _)| *deleted == key)
    }
}

pub(super) struct Evidence<'a> {
    /// By revision.
    pub revisions: Vec<Seen<'a>>,
    /// By revision: the operation that certainly made it.
    pub fixed: Vec<Option<usize>>,
    writers: HashMap<&'a str, Writer<'a>>,
    /// By operation: the revision at which one of its values was seen, and the line.
    pub shown: Vec<Option<(i64, usize)>>,
    /// By operation: true if anything other than its own answer shows its value.
    witnessed: Vec<bool>,
}

#[derive(Clone, Copy)]
struct Writer<'a> {
    operation: usize,
    key: &'a str,
}

impl<'a> Evidence<'a> {
    pub(super) fn of(facts: &Facts<'a>) -> (Self, Vec<Violation>) {
        let revisions = usize::try_from(facts.last_revision).expect("at least 1") + 1;
        let mut evidence = Self {
            revisions: vec![Seen::default(); revisions],
            fixed: vec![None; revisions],
            writers: HashMap::new(),
            shown: vec![None; facts.operations.len()],
            witnessed: vec![false; facts.operations.len()],
        };
        let mut violations = Vec::new();
        evidence.note_writers(facts, &mut violations);
        evidence.note_answers(facts, &mut violations);
        evidence.note_events(facts, &mut violations);
        violations.extend(evidence.assign(facts));
        (evidence, violations)
    }

    /// The operation that put `value`.
    pub(super) fn writer(&self, value: &str) -> Option<usize> {
        self.writers.get(value).map(|writer| writer.operation)
    }

    /// True if any answer other than its own shows a value of `operation`.
    pub(super) fn is_seen_elsewhere(&self, operation: usize) -> bool {
        self.witnessed[operation]
    }

    fn note_writers(&mut self, facts: &Facts<'a>, violations: &mut Vec<Violation>) {
        for (index, operation) in facts.operations.iter().enumerate() {
            for put in operation.request.puts() {
                let writer = Writer { operation: index, key: &put.key };
                if self.writers.insert(&put.value, writer).is_some() {
                    let text = format!("value {:?} is put more than once", put.value);
                    let lines = [operation.invoked];
                    violations.push(Violation::new(Kind::MalformedHistory, lines, text));
                }
            }
        }
    }

    fn note_answers(&mut self, facts: &Facts<'a>, violations: &mut Vec<Violation>) {
        for (index, operation) in facts.operations.iter().enumerate() {
            let Answer::Done(response) = operation.answer else { continue };
            if changed(&response.body) {
                self.revisions[response.revision as usize].claims.push(index);
            }
            let line = operation.returned.unwrap_or(operation.invoked);
            for_each_kv(&response.body, &mut |kv| {
                self.note_put(facts, kv, line, Some(index), violations);
            });
        }
    }

    fn note_events(&mut self, facts: &Facts<'a>, violations: &mut Vec<Violation>) {
        for watch in &facts.watches {
            for (line, answer) in &watch.answers {
                for event in answer.events() {
                    if event.delete {
                        let seen = &mut self.revisions[event.kv.mod_revision as usize];
                        if !seen.has_deletion_of(&event.kv.key) {
                            seen.deletes.push((&event.kv.key, *line));
                        }
                    } else {
                        self.note_put(facts, &event.kv, *line, None, violations);
                    }
                    if let Some(kv) = &event.prev_kv {
                        self.note_put(facts, kv, *line, None, violations);
                    }
                }
            }
        }
    }

    fn note_put(
        &mut self,
        facts: &Facts<'a>,
        kv: &'a KeyValue,
        line: usize,
        by: Option<usize>,
        violations: &mut Vec<Violation>,
    ) {
        // An impossible revision is reported where it is shown.
        let revision = usize::try_from(kv.mod_revision).unwrap_or(usize::MAX);
        let Some(seen) = self.revisions.get_mut(revision) else { return };
        if let Some(shown) = seen.puts.iter().find(|shown| shown.kv == kv) {
            if let Some(writer) = shown.writer {
                self.witnessed[writer] |= by != Some(writer);
            }
            return;
        }
        let writer = self.writers.get(kv.value.as_str()).filter(|writer| writer.key == kv.key);
        let writer = writer.map(|writer| writer.operation);
        seen.puts.push(Shown { kv, writer, line });
        let Some(writer) = writer else {
            let text =
                format!("{:?} is shown at key {:?}, where it was never written", kv.value, kv.key);
            return violations.push(Violation::new(Kind::UnwrittenValue, [line], text));
        };
        self.witnessed[writer] |= by != Some(writer);
        match self.shown[writer] {
            None => {
                self.shown[writer] = Some((kv.mod_revision, line));
                let operation = &facts.operations[writer];
                if operation.is_refused() {
                    let text = format!(
                        "operation {} was refused, but {:?} shows at revision {}",
                        operation.number, kv.value, kv.mod_revision
                    );
                    let lines = operation.lines().chain([line]);
                    violations.push(Violation::new(Kind::RefusedButDone, lines, text));
                }
            }
            Some((revision, _)) if revision == kv.mod_revision => {}
            Some((revision, first)) => {
                let operation = &facts.operations[writer];
                let text = format!(
                    "operation {} put {:?} once, but it shows at revisions {revision} and {}",
                    operation.number, kv.value, kv.mod_revision
                );
                let lines = operation.lines().chain([first, line]);
                violations.push(Violation::new(Kind::DuplicatedWrite, lines, text));
            }
        }
    }
}

/// Every key-value in an answer.
pub(super) fn for_each_kv<'a>(body: &'a Body, visit: &mut impl FnMut(&'a KeyValue)) {
    match body {
        Body::Range { kvs, .. } => kvs.iter().for_each(visit),
        Body::Put { prev_kv } => prev_kv.iter().for_each(visit),
        Body::Delete { prev_kvs, .. } => prev_kvs.iter().for_each(visit),
        Body::Txn { responses, .. } => {
            for response in responses {
                for_each_kv(response, visit);
            }
        }
        Body::Compact
        | Body::LeaseGrant { .. }
        | Body::LeaseRevoke
        | Body::LeaseKeepAlive { .. } => {}
    }
}
