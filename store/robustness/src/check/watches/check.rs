//! Compares the answers of each watch with the reconstructed changes.

use std::collections::HashMap;

use crate::check::compactions::Compactions;
use crate::check::evidence::Evidence;
use crate::check::facts::{Facts, Watch};
use crate::check::model::Change;
use crate::check::revisions::{Timeline, describe};
use crate::check::verdict::{Kind, Violation};
use crate::history::*;

/// Limit on violations of one watch: further ones add nothing, and each missing event costs a scan
/// of all answers.
const VIOLATIONS_PER_WATCH: usize = 100;

/// Checks every watch against `timeline`.
pub(in crate::check) fn check(
    facts: &Facts<'_>,
    evidence: &Evidence<'_>,
    timeline: &Timeline,
    compactions: &Compactions,
) -> Vec<Violation> {
    let by_number: HashMap<u64, &Watch<'_>> =
        facts.watches.iter().map(|watch| (watch.number, watch)).collect();
    let mut violations = Vec::new();
    for watch in &facts.watches {
        let first = watch.first_revision();
        let mut checker = Checker {
            facts,
            evidence,
            timeline,
            compactions,
            watch,
            created: false,
            ended: false,
            next: first,
            floor: first,
            progress: None,
            found: 0,
            violations: &mut violations,
        };
        for (line, answer) in &watch.answers {
            checker.answer(*line, answer);
        }
        checker.continuation(&by_number);
    }
    violations
}

/// State of the check of one watch.
struct Checker<'a> {
    facts: &'a Facts<'a>,
    evidence: &'a Evidence<'a>,
    timeline: &'a Timeline,
    compactions: &'a Compactions,
    watch: &'a Watch<'a>,
    created: bool,
    ended: bool,
    /// The next expected revision; `None` before the watch was created.
    next: Option<i64>,
    /// The start revision of the watch.
    floor: Option<i64>,
    /// The last progress, and its line.
    progress: Option<(i64, usize)>,
    found: usize,
    violations: &'a mut Vec<Violation>,
}

impl Checker<'_> {
    fn answer(&mut self, line: usize, answer: &WatchAnswer) {
        if self.found >= VIOLATIONS_PER_WATCH {
            return;
        }
        if self.ended {
            self.add(Kind::WatchMisplacedAnswer, [line], "was answered after it had ended");
        }
        match answer {
            WatchAnswer::Created { .. } if self.created => {
                self.add(Kind::WatchMisplacedAnswer, [line], "was created twice");
            }
            WatchAnswer::Created { .. } => self.created = true,
            WatchAnswer::Events { revision, events } => {
                self.must_be_created(line);
                self.events(line, *revision, events);
            }
            WatchAnswer::Progress { revision } => {
                self.must_be_created(line);
                self.must_not_go_back(*revision, line);
                self.complete_up_to(*revision, line);
                self.progress = Some((*revision, line));
            }
            WatchAnswer::Compacted { compact_revision } => {
                self.compacted(line, *compact_revision);
                self.ended = true;
            }
            WatchAnswer::Canceled { .. } => self.ended = true,
        }
    }

    fn must_be_created(&mut self, line: usize) {
        if !self.created {
            self.add(Kind::WatchMisplacedAnswer, [line], "was answered before it was created");
            self.created = true;
        }
    }

    /// A client keeps the revision of the last progress, and resumes there.
    fn must_not_go_back(&mut self, revision: i64, line: usize) {
        if let Some(reached) = self.next.map(|next| next - 1).filter(|at| revision < *at) {
            let text = format!("received progress to {revision}, but had reached {reached}");
            self.add(Kind::WatchProgressWentBack, [line], text);
        }
    }

    fn events(&mut self, line: usize, header: i64, events: &[Event]) {
        if events.is_empty() {
            self.add(Kind::WatchMisplacedAnswer, [line], "was answered without events");
        }
        let last = events.last().map_or(0, |event| event.kv.mod_revision);
        if header < last {
            let text = format!("was answered at revision {header} with an event of {last}");
            self.add(Kind::WatchWrongEvent, [line], text);
        }
        for group in events.chunk_by(|a, b| a.kv.mod_revision == b.kv.mod_revision) {
            self.revision(line, group[0].kv.mod_revision, group);
        }
    }

    /// The events of one revision that stand side by side in an answer.
    fn revision(&mut self, line: usize, revision: i64, events: &[Event]) {
        let (timeline, watch) = (self.timeline, self.watch);
        let changes = timeline.at(revision);
        let mut known: Vec<&Event> = Vec::new();
        for event in events {
            if known.iter().any(|other| other.kv.key == event.kv.key) {
                let text = format!("received {:?} at {revision} twice", event.kv.key);
                self.add(Kind::WatchDuplicate, [line], text);
                continue;
            }
            known.push(event);
            self.event(line, event, changes);
        }
        if self.misplaced(line, revision, &known) {
            return;
        }
        self.complete_up_to(revision - 1, line);
        for change in changes.iter().filter(|change| watch.covers(&change.kv.key)) {
            if !known.iter().any(|event| event.kv.key == change.kv.key) {
                self.missed(revision, change, line);
            }
        }
        self.next = Some(revision + 1);
    }

    /// Reports events of `revision` that are out of order. Returns true if they were.
    fn misplaced(&mut self, line: usize, revision: i64, events: &[&Event]) -> bool {
        let Some(next) = self.next else { return true };
        if revision >= next {
            return false;
        }
        let Some(first) = events.first() else { return true };
        let key = &first.kv.key;
        if self.floor.is_some_and(|floor| revision < floor) {
            let text = format!("begins at {next}, but received {key:?} at {revision}");
            self.add(Kind::WatchBeforeStart, [line], text);
            return true;
        }
        let earlier = self.earlier(line, revision);
        let again = |event: &&Event| earlier.iter().any(|(_, key)| *key == event.kv.key);
        if events.iter().any(again) {
            let text = format!("received {key:?} at {revision} again");
            let lines = earlier.iter().map(|(line, _)| *line).chain([line]);
            self.add(Kind::WatchDuplicate, lines.collect::<Vec<_>>(), text);
        } else if !earlier.is_empty() && revision + 1 == next {
            let text = format!("received revision {revision} in more than one response");
            let lines = earlier.iter().map(|(line, _)| *line).chain([line]);
            self.add(Kind::WatchSplitRevision, lines.collect::<Vec<_>>(), text);
        } else if let Some((progress, describe)) = self.progress.filter(|(at, _)| *at >= revision) {
            let text =
                format!("received progress up to {progress}, and then {key:?} at {revision}");
            self.add(Kind::WatchProgressOvertook, [describe, line], text);
        } else {
            let text = format!("received {key:?} at {revision} after {}", next - 1);
            self.add(Kind::WatchUnordered, [line], text);
        }
        true
    }

    /// Lines and keys of earlier events of `revision`, before line `line`.
    fn earlier(&self, line: usize, revision: i64) -> Vec<(usize, &str)> {
        let mut earlier = Vec::new();
        for (at, answer) in self.watch.answers.iter().take_while(|(at, _)| *at < line) {
            let here = answer.events().iter().filter(|event| event.kv.mod_revision == revision);
            earlier.extend(here.map(|event| (*at, event.kv.key.as_str())));
        }
        earlier
    }

    fn event(&mut self, line: usize, event: &Event, changes: &[Change]) {
        let (key, revision) = (&event.kv.key, event.kv.mod_revision);
        if !self.watch.covers(key) {
            let text = format!("received {key:?}, which lies outside its range");
            return self.add(Kind::WatchUnfiltered, [line], text);
        }
        let Some(change) = changes.iter().find(|change| change.kv.key == *key) else {
            let text = format!("received a change of {key:?} at {revision}, which did not happen");
            return self.add(Kind::WatchInventedEvent, [line], text);
        };
        if change.delete != event.delete || *change.kv != event.kv {
            let text = format!(
                "received {} {}, but it was {} {}",
                verb(event.delete),
                describe(Some(&event.kv)),
                verb(change.delete),
                describe(Some(&change.kv))
            );
            return self.add(Kind::WatchWrongEvent, [line], text);
        }
        if let Some(text) = self.wrong_prev(line, event, change) {
            self.add(Kind::WatchWrongPrevKv, [line], text);
        }
    }

    fn wrong_prev(&self, line: usize, event: &Event, change: &Change) -> Option<String> {
        let (key, revision) = (&event.kv.key, event.kv.mod_revision);
        match (&event.prev_kv, &change.prev) {
            (None, None) => None,
            (Some(_), _) if !self.watch.prev_kv => Some(format!(
                "did not request the previous value of {key:?} at {revision}, but received it"
            )),
            (Some(shown), Some(prev)) if *shown == **prev => None,
            (Some(shown), prev) => Some(format!(
                "was answered that before {revision} stood {}, but it was {}",
                describe(Some(shown)),
                describe(prev.as_deref())
            )),
            // Compaction takes what its revision replaced.
            (None, Some(_))
                if !self.watch.prev_kv || self.compactions.may_reach(revision, line) =>
            {
                None
            }
            (None, Some(prev)) => Some(format!(
                "did not receive the value before {revision}: {}",
                describe(Some(prev))
            )),
        }
    }

    /// Everything up to `revision` must have been delivered by now.
    fn complete_up_to(&mut self, revision: i64, line: usize) {
        let Some(next) = self.next else { return };
        let (timeline, watch) = (self.timeline, self.watch);
        for at in next..=revision {
            if self.found >= VIOLATIONS_PER_WATCH {
                return;
            }
            for change in timeline.at(at).iter().filter(|change| watch.covers(&change.kv.key)) {
                self.missed(at, change, line);
            }
        }
        self.next = Some(next.max(revision + 1));
    }

    /// An event is missing before line `line`, which has later ones. It may still follow.
    fn missed(&mut self, revision: i64, change: &Change, line: usize) {
        let later = self.watch.answers.iter().filter(|(at, _)| *at >= line);
        let comes = later
            .flat_map(|(_, answer)| answer.events())
            .any(|event| event.kv.mod_revision == revision && event.kv.key == change.kv.key);
        if comes {
            return; // It is reported where it appears.
        }
        let key = &change.kv.key;
        if let Some(lost) = self.lost(revision, change) {
            let operation = &self.facts.operations[lost];
            let text = format!(
                "operation {} was acknowledged at revision {revision}, but watch {} went on past \
                 it without {key:?}, and it shows nowhere",
                operation.number, self.watch.number
            );
            let lines = operation.lines().chain([line]);
            self.found += 1;
            return self.violations.push(Violation::new(Kind::LostWrite, lines, text));
        }
        let text = format!(
            "did not receive {} {key:?} at {revision}, but of later ones",
            verb(change.delete)
        );
        self.add(Kind::WatchMissedEvent, [line], text);
    }

    /// The acknowledged put that made `change`, if its value was never seen.
    fn lost(&self, revision: i64, change: &Change) -> Option<usize> {
        let writer = self.timeline.writer_of(revision)?;
        let acknowledged = self.facts.operations[writer].done().is_some();
        let unseen = !change.delete && !self.evidence.is_seen_elsewhere(writer);
        (acknowledged && unseen).then_some(writer)
    }

    fn compacted(&mut self, line: usize, revision: i64) {
        if !self.compactions.asked_for(revision, line) {
            let text = format!("was ended by a compaction of {revision}, which was not requested");
            self.add(Kind::UnaskedCompaction, [line], text);
        }
        if let Some(next) = self.next.filter(|next| *next >= revision) {
            let text = format!(
                "was ended by a compaction of {revision}, but its next event would be from {next}"
            );
            self.add(Kind::WatchWronglyCompacted, [line], text);
        }
    }

    /// A resumed watch must start where the former one ended.
    fn continuation(&mut self, by_number: &HashMap<u64, &Watch<'_>>) {
        let Some(number) = self.watch.continues else { return };
        let opened = self.watch.opened;
        let Some(before) = by_number.get(&number).filter(|before| before.opened < opened) else {
            let text = format!("goes on with watch {number}, which was not opened before");
            return self.add(Kind::MalformedHistory, [opened], text);
        };
        let given = before.delivered().or(before.first_revision().map(|first| first - 1));
        let (Some(given), Some(first)) = (given, self.watch.first_revision()) else { return };
        let last_event = before.last_event();
        if let Some(last) = last_event.filter(|last| *last >= first) {
            let text = format!("goes on with watch {number} at {first}, which had given {last}");
            return self.add(Kind::WatchNotResumed, [opened], text);
        }
        let (timeline, watch) = (self.timeline, self.watch);
        for at in given + 1..first {
            if let Some(change) = timeline.at(at).iter().find(|change| watch.covers(&change.kv.key))
            {
                let text = format!(
                    "goes on with watch {number} at {first}, which had given all up to {given}: \
                     {:?} at {at} is missing",
                    change.kv.key
                );
                return self.add(Kind::WatchNotResumed, [opened], text);
            }
        }
    }

    fn add(&mut self, kind: Kind, lines: impl IntoIterator<Item = usize>, text: impl Into<String>) {
        let text = format!("watch {} {}", self.watch.number, text.into());
        self.found += 1;
        self.violations.push(Violation::new(kind, lines, text));
    }
}

fn verb(delete: bool) -> &'static str {
    if delete { "the deletion of" } else { "the put of" }
}
