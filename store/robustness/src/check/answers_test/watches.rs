//! Wrong answers on watches.

use super::{By, find, pick};
use crate::check::Kind;
use crate::history::*;

/// The first watch, which sees everything, and its answers with events.
fn events(lines: &[Line]) -> Vec<usize> {
    (0..lines.len())
        .filter(|index| {
            matches!(
                &lines[*index].what,
                What::WatchAnswered { watch: 1, answer: WatchAnswer::Events { .. } }
            )
        })
        .collect()
}

fn told(line: &mut Line) -> &mut Vec<Event> {
    match &mut line.what {
        What::WatchAnswered { answer: WatchAnswer::Events { events, .. }, .. } => events,
        other => panic!("{other:?} has no events"),
    }
}

/// [`find`] for an edit at one of the first watch's answers whose events fit. It is never the last
/// answer, so that later ones follow.
fn find_where(
    name: &str,
    kinds: &[Kind],
    fits: fn(&[Event]) -> bool,
    edit: fn(&mut Vec<Line>, usize),
) {
    find(name, kinds, By::Checkers, |lines, random| {
        let mut fit = events(lines);
        fit.pop();
        fit.retain(|index| fits(told(&mut lines[*index])));
        let Some(index) = pick(&fit, random) else { return false };
        edit(lines, index);
        true
    });
}

/// [`find_where`] with any events.
fn find_edit(name: &str, kinds: &[Kind], edit: fn(&mut Vec<Line>, usize)) {
    find_where(name, kinds, |_| true, edit);
}

/// The revision of the first event in a line.
fn revision_of(line: &mut Line) -> i64 {
    told(line)[0].kv.mod_revision
}

/// An answer on the first watch at the time of `line`.
fn answer_at(line: &Line, answer: WatchAnswer) -> Line {
    Line { at: line.at, what: What::WatchAnswered { watch: 1, answer } }
}

#[test]
fn wrong_answers_on_watches_are_found() {
    find_edit("a missed event", &[Kind::WatchMissedEvent, Kind::LostWrite], |lines, index| {
        lines.remove(index);
    });
    find_edit("an answer that came twice", &[Kind::WatchDuplicate], |lines, index| {
        lines.insert(index, lines[index].clone());
    });
    find_edit("progress that goes back", &[Kind::WatchProgressWentBack], |lines, index| {
        let revision = revision_of(&mut lines[index]) - 1;
        lines.insert(index + 1, answer_at(&lines[index], WatchAnswer::Progress { revision }));
    });
    let kinds = [Kind::WatchUnordered, Kind::WatchProgressOvertook];
    find_edit("answers in another order", &kinds, |lines, index| {
        let later = events(lines).into_iter().find(|later| *later > index).unwrap();
        let moved = lines.remove(index);
        lines.insert(later, moved);
    });
    let many = |events: &[Event]| events.len() > 1;
    find_where("a revision in two answers", &[Kind::WatchSplitRevision], many, |lines, index| {
        let mut rest = lines[index].clone();
        told(&mut lines[index]).truncate(1);
        told(&mut rest).remove(0);
        lines.insert(index + 1, rest);
    });
    find_edit("progress before its events", &[Kind::WatchProgressOvertook], |lines, index| {
        let revision = revision_of(&mut lines[index]);
        lines.insert(index, answer_at(&lines[index], WatchAnswer::Progress { revision }));
    });
    let has = |events: &[Event]| events[0].prev_kv.is_some();
    find_where("an event without its prev_kv", &[Kind::WatchWrongPrevKv], has, |lines, index| {
        told(&mut lines[index])[0].prev_kv = None;
    });
    find_where("an event with a wrong prev_kv", &[Kind::WatchWrongPrevKv], has, |lines, index| {
        told(&mut lines[index])[0].prev_kv.as_mut().unwrap().version += 1;
    });
    let created = |events: &[Event]| events[0].kv.version == 1;
    let kinds = [Kind::WatchWrongEvent];
    find_where("a re-creation reported as a change", &kinds, created, |lines, index| {
        let kv = &mut told(&mut lines[index])[0].kv;
        (kv.version, kv.create_revision) = (2, kv.create_revision - 1);
    });
    let put = |events: &[Event]| !events.iter().any(|event| event.kv.key == "e");
    find_where("a deletion that was none", &[Kind::WatchInventedEvent], put, |lines, index| {
        let mod_revision = revision_of(&mut lines[index]);
        let kv = KeyValue { key: "e".to_owned(), mod_revision, ..KeyValue::default() };
        told(&mut lines[index]).push(Event { delete: true, kv, prev_kv: None });
    });
    find("an event outside the range", &[Kind::WatchUnfiltered], By::Checkers, |lines, _| {
        let told = events(lines);
        if !told.iter().any(|index| tells_of_a_key_below(&mut lines[*index], "b/0")) {
            return false;
        }
        let Some(opened) = lines.iter_mut().find_map(|line| match &mut line.what {
            What::WatchOpened { watch: 1, key, .. } => Some(key),
            _ => None,
        }) else {
            return false;
        };
        "b/0".clone_into(opened);
        true
    });
    find_edit("an event from before the start", &[Kind::WatchBeforeStart], |lines, index| {
        let revision = revision_of(&mut lines[index]);
        for line in lines {
            if let What::WatchOpened { watch: 1, start_revision, .. } = &mut line.what {
                *start_revision = revision + 1;
            }
        }
    });
    let kinds = [Kind::WatchMisplacedAnswer];
    find("an event before the watch was there", &kinds, By::Checkers, |lines, _| {
        let created = lines.iter().position(|line| {
            matches!(
                line.what,
                What::WatchAnswered { watch: 1, answer: WatchAnswer::Created { .. } }
            )
        });
        !events(lines).is_empty() && created.map(|index| lines.remove(index)).is_some()
    });
    let kinds = [Kind::UnaskedCompaction];
    find_edit("an end by a compaction that was not requested", &kinds, |lines, index| {
        let answer = WatchAnswer::Compacted { compact_revision: 2 };
        lines.insert(index, answer_at(&lines[index], answer));
    });
    find_edit("a watch that goes on too late", &[Kind::WatchNotResumed], |lines, index| {
        let revision = revision_of(&mut lines[index]);
        split_watch(lines, index, revision + 1);
    });
    find_edit("a watch that goes on too early", &[Kind::WatchNotResumed], |lines, index| {
        let first = events(lines)[0];
        let revision = revision_of(&mut lines[first]);
        split_watch(lines, index.max(first + 1), revision);
    });
}

fn tells_of_a_key_below(line: &mut Line, key: &str) -> bool {
    told(line).iter().any(|event| event.kv.key.as_str() < key)
}

/// Makes watch 1 break before line `index`, and another go on with it from `start_revision`.
fn split_watch(lines: &mut Vec<Line>, index: usize, start_revision: i64) {
    const OTHER: u64 = 1000;
    let at = lines[index].at;
    for line in &mut lines[index..] {
        match &mut line.what {
            What::WatchAnswered { watch, .. } | What::WatchClosed { watch, .. } if *watch == 1 => {
                *watch = OTHER;
            }
            What::WatchOpened { continues: Some(continues), .. } if *continues == 1 => {
                *continues = OTHER;
            }
            _ => {}
        }
    }
    let opened = What::WatchOpened {
        watch: OTHER,
        client: 1,
        member: "m3".to_owned(),
        key: "\0".to_owned(),
        end: Some("\0".to_owned()),
        start_revision,
        prev_kv: true,
        continues: Some(1),
    };
    let created = WatchAnswer::Created { revision: 1 };
    let created = What::WatchAnswered { watch: OTHER, answer: created };
    lines.insert(index, Line { at, what: created });
    lines.insert(index, Line { at, what: opened });
}
