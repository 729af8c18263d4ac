//! The positions of entries in the segments.
//!
//! The index is sparse: it has one element for each *run* of consecutive entries, so its size is about
//! a thousandth of the log's. It follows the records that are written, in recovery and in the writer
//! alike, and so names only entries that can be read.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use serde::{Deserialize, Serialize};

use super::record::Record;
use crate::raft::types::{LogId, log_id, term_of};

/// A run takes no further entry once it spans this many bytes. Reading one entry reads its whole run.
const RUN_BYTES: usize = 64 << 10;

/// Bytes of one segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Span {
    pub(super) sequence: u64,
    pub(super) salt: u64,
    pub(super) start: usize,
    pub(super) end: usize,
}

impl Span {
    pub(super) fn bytes(&self) -> usize {
        self.end - self.start
    }
}

/// The entries `first..=last` of one term. Their span holds no other entry with one of these indexes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Run {
    pub(super) term: u64,
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) span: Span,
    /// Set by a truncation, after which entries that are gone follow `last` in the segment.
    cut: bool,
}

impl Run {
    pub fn log_ids(&self) -> impl Iterator<Item = LogId> {
        (self.first..=self.last).map(|index| log_id(self.term, index))
    }

    /// The index after its last entry.
    pub fn after(&self) -> u64 {
        self.last + 1
    }

    fn is_continued_by(&self, entry: &LogId, at: &Span) -> bool {
        !self.cut
            && self.term == term_of(entry)
            && self.last.checked_add(1) == Some(entry.index)
            && self.span.sequence == at.sequence
            && self.span.bytes() < RUN_BYTES
    }
}

/// The runs of a log, in order. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Index(Arc<Mutex<VecDeque<Run>>>);

impl Index {
    pub(super) fn from_runs(runs: &[Run]) -> Self {
        Self(Arc::new(Mutex::new(runs.iter().copied().collect())))
    }

    pub(super) fn to_runs(&self) -> Vec<Run> {
        self.lock().iter().copied().collect()
    }

    /// Takes note of the next record of the log, which lies `at`.
    pub(super) fn observe(&self, record: &Record, at: Span) {
        let mut runs = self.lock();
        match record {
            Record::Entry(entry) => append(&mut runs, &entry.log_id, at),
            Record::TruncateAfter(last) => truncate_after(&mut runs, *last),
            Record::Purge(upto) => {
                let gone = runs.partition_point(|run| run.last <= upto.index);
                runs.drain(..gone);
            }
            Record::Vote(_) | Record::Committed(_) | Record::Follows(_) | Record::Seal => {}
        }
    }

    /// The id of the entry that the segments hold at `index`.
    pub fn log_id(&self, index: u64) -> Option<LogId> {
        let runs = self.lock();
        let run = runs.get(runs.partition_point(|run| run.last < index))?;
        (run.first <= index).then(|| log_id(run.term, index))
    }

    /// The runs with the first entries of `range`, narrowed to it, until they span `bytes`.
    pub fn runs(&self, range: Range<u64>, bytes: usize) -> Vec<Run> {
        let runs = self.lock();
        let from = runs.partition_point(|run| run.last < range.start);
        let (mut found, mut next, mut spanned) = (Vec::new(), range.start, 0);
        for run in runs.range(from..) {
            if next >= range.end || run.first > next || spanned >= bytes {
                break;
            }
            let last = run.last.min(range.end - 1);
            found.push(Run { first: next, last, ..*run });
            next = last + 1;
            spanned += run.span.bytes();
        }
        found
    }

    /// The last entry and the bytes of each run that ends in `range`. Every term ends with a run.
    pub fn ends(&self, range: &Range<u64>) -> Vec<(LogId, usize)> {
        let runs = self.lock();
        let within = runs.iter().filter(|run| range.contains(&run.last));
        within.map(|run| (log_id(run.term, run.last), run.span.bytes())).collect()
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Run>> {
        self.0.lock().expect("no code panics while it holds the index")
    }
}

fn append(runs: &mut VecDeque<Run>, entry: &LogId, at: Span) {
    truncate_after(runs, entry.index.checked_sub(1));
    match runs.back_mut() {
        Some(run) if run.is_continued_by(entry, &at) => {
            run.last = entry.index;
            run.span.end = at.end;
        }
        Some(_) | None => {
            let (term, index) = (term_of(entry), entry.index);
            runs.push_back(Run { term, first: index, last: index, span: at, cut: false });
        }
    }
}

fn truncate_after(runs: &mut VecDeque<Run>, last: Option<u64>) {
    let Some(last) = last else { return runs.clear() };
    if runs.back().is_none_or(|run| run.last <= last) {
        return;
    }
    while runs.back().is_some_and(|run| run.first > last) {
        runs.pop_back();
    }
    // Also a run that keeps all its entries: a later leader can continue its term, behind those that are gone.
    if let Some(run) = runs.back_mut() {
        run.last = run.last.min(last);
        run.cut = true;
    }
}
