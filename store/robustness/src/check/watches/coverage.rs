//! Revisions that each watch has certainly covered.

use crate::check::facts::{Facts, Watch};
use crate::check::model::{Change, contains};
use crate::history::*;

impl Watch<'_> {
    /// The first revision whose events belong to this watch; `None` if it never began.
    pub(super) fn first_revision(&self) -> Option<i64> {
        if self.start_revision > 0 {
            return Some(self.start_revision);
        }
        // Without a start revision: after the revision of the `created` answer.
        self.answers.iter().find_map(|(_, answer)| {
            if let WatchAnswer::Created { revision } = answer { Some(revision + 1) } else { None }
        })
    }

    /// The greatest revision of an event.
    pub(super) fn last_event(&self) -> Option<i64> {
        let events = self.answers.iter().flat_map(|(_, answer)| answer.events());
        events.map(|event| event.kv.mod_revision).max()
    }

    /// The last revision up to which everything was delivered.
    pub(super) fn delivered(&self) -> Option<i64> {
        let progress = self.answers.iter().filter_map(|(_, answer)| {
            if let WatchAnswer::Progress { revision } = answer { Some(*revision) } else { None }
        });
        progress.chain(self.last_event()).max()
    }

    pub(super) fn covers(&self, key: &str) -> bool {
        contains(self.key, self.end, key)
    }
}

/// The revisions that watches have covered, to rule out changes that they did not report.
pub(in crate::check) struct Coverage<'a> {
    spans: Vec<Span<'a>>,
}

struct Span<'a> {
    watch: &'a Watch<'a>,
    first: i64,
    last: i64,
    /// Revision, key and whether it was deleted; sorted.
    events: Vec<(i64, &'a str, bool)>,
}

impl<'a> Coverage<'a> {
    pub(in crate::check) fn of(facts: &'a Facts<'a>) -> Self {
        let spans = facts.watches.iter().filter_map(|watch| {
            let (first, last) = (watch.first_revision()?, watch.delivered()?);
            (first <= last).then(|| Span { watch, first, last, events: events(watch) })
        });
        Self { spans: spans.collect() }
    }

    /// True if `changes` agree with every watch that covers `revision`.
    pub(in crate::check) fn allows(&self, revision: i64, changes: &[Change]) -> bool {
        let here = self.spans.iter().filter(|span| (span.first..=span.last).contains(&revision));
        here.into_iter().all(|span| span.allows(revision, changes))
    }
}

impl Span<'_> {
    fn allows(&self, revision: i64, changes: &[Change]) -> bool {
        let first = self.events.partition_point(|(at, ..)| *at < revision);
        let count = self.events[first..].partition_point(|(at, ..)| *at == revision);
        let seen = &self.events[first..first + count];
        let mut concerned = 0;
        for change in changes.iter().filter(|change| self.watch.covers(&change.kv.key)) {
            concerned += 1;
            if !seen
                .iter()
                .any(|(_, key, delete)| *key == change.kv.key && *delete == change.delete)
            {
                return false;
            }
        }
        concerned == seen.len()
    }
}

fn events<'a>(watch: &Watch<'a>) -> Vec<(i64, &'a str, bool)> {
    let told = watch.answers.iter().flat_map(|&(_, answer)| answer.events());
    let mut events: Vec<_> =
        told.map(|event| (event.kv.mod_revision, event.kv.key.as_str(), event.delete)).collect();
    events.sort_unstable();
    events.dedup();
    events
}
