//! The result of a check: violations and statistics.

use std::fmt;

use serde::Serialize;

/// Greatest number of listed violations: a broken history can have one per line.
pub(super) const VIOLATIONS_TOLD: usize = 100;

/// Kinds of violations. `Display` gives the stable name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// The history itself is invalid, which is a fault of its recorder.
    MalformedHistory,
    /// A revision that is too great for the number of requests.
    ImpossibleRevision,
    /// An acknowledged write that is missing in the store.
    LostWrite,
    /// One write that was applied at two revisions.
    DuplicatedWrite,
    /// A refused write that was applied.
    RefusedButDone,
    /// A value that was never written to that key.
    UnwrittenValue,
    /// A write that appears at another revision than acknowledged.
    WrongRevision,
    /// Two writes acknowledged at the same revision.
    RevisionClaimedTwice,
    /// A missing revision.
    RevisionGap,
    /// A change that neither a request nor an expiry explains.
    UnexplainedChange,
    /// A write at a revision that had been seen before it was requested.
    WriteOutOfOrder,
    /// A linearizable answer that is older than an earlier answer.
    StaleRead,
    /// A read that does not show the keys of its revision.
    WrongRead,
    /// A write with a wrong answer.
    WrongAnswer,
    /// A write with a wrong previous value in its answer.
    WrongPrevKv,
    /// A refusal without its reason.
    WrongRefusal,
    /// A compaction that was not requested, or beyond the requested revision.
    UnaskedCompaction,
    /// A revision was read after it was compacted.
    ReadBelowCompaction,
    /// A lease expired before its TTL.
    EarlyExpiry,
    /// A lease that was used or kept alive after its end.
    LeaseAfterEnd,
    /// A lease that was never granted.
    UnknownLease,
    /// The search for the applied unanswered writes reached its limit: other violations may come
    /// from a wrong guess.
    GivenUp,
    /// No order of the requests explains their answers.
    NotLinearizable,
    /// An event outside the watch's range.
    WatchUnfiltered,
    /// Events that came before older ones.
    WatchUnordered,
    /// An event that came twice.
    WatchDuplicate,
    /// Events of one revision that came in more than one answer.
    WatchSplitRevision,
    /// A missing event, although later ones arrived.
    WatchMissedEvent,
    /// An event of a change that never happened.
    WatchInventedEvent,
    /// An event with a wrong key-value.
    WatchWrongEvent,
    /// An event with a wrong, missing or unrequested previous value.
    WatchWrongPrevKv,
    /// An event from before the requested revision.
    WatchBeforeStart,
    /// Progress was reported before all events up to it.
    WatchProgressOvertook,
    /// Progress to a revision before the watch's start, or below an earlier answer.
    WatchProgressWentBack,
    /// A resumed watch skipped or repeated events.
    WatchNotResumed,
    /// An answer before the creation or after the end of a watch.
    WatchMisplacedAnswer,
    /// A watch was ended by a compaction that did not affect it.
    WatchWronglyCompacted,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// One violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Violation {
    pub kind: Kind,
    /// Numbers of the relevant lines, from 1 as in a file, in order.
    pub lines: Vec<usize>,
    pub text: String,
}

impl Violation {
    /// `lines` are indices, from 0.
    pub(super) fn new(
        kind: Kind,
        lines: impl IntoIterator<Item = usize>,
        text: impl Into<String>,
    ) -> Self {
        let mut lines: Vec<usize> = lines.into_iter().map(|line| line + 1).collect();
        lines.sort_unstable();
        lines.dedup();
        Self { kind, lines, text: text.into() }
    }

    fn places(&self) -> String {
        let lines: Vec<String> = self.lines.iter().map(usize::to_string).collect();
        lines.join(",")
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.text)?;
        if !self.lines.is_empty() {
            write!(f, " (lines {})", self.places())?;
        }
        Ok(())
    }
}

/// Result of the linearizability search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Search {
    /// A valid order exists.
    Ok,
    /// No valid order exists.
    Violation,
    /// The limit was reached before either was known.
    Undecided,
    /// The history has too many operations.
    NotTried,
}

/// The combined result of all checkers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// Empty if the history is correct. Limited in number; `omitted` counts the others.
    pub violations: Vec<Violation>,
    pub omitted: usize,
    pub operations: usize,
    /// Operations with unknown outcome.
    pub unknown: usize,
    pub watches: usize,
    /// Number of watch events.
    pub events: usize,
    /// The greatest revision seen.
    pub revision: i64,
    pub search: Search,
}

impl Verdict {
    pub fn is_fine(&self) -> bool {
        self.violations.is_empty()
    }

    /// True if a violation of `kind` was found.
    pub fn names(&self, kind: Kind) -> bool {
        self.violations.iter().any(|violation| violation.kind == kind)
    }

    pub(super) fn add(&mut self, violations: impl IntoIterator<Item = Violation>) {
        for violation in violations {
            if self.violations.contains(&violation) {
                continue;
            }
            if self.violations.len() < VIOLATIONS_TOLD {
                self.violations.push(violation);
            } else {
                self.omitted += 1;
            }
        }
    }
}

/// The text form: statistics, then a table of violations.
impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let search = match self.search {
            Search::Ok => "found an order",
            Search::Violation => "found no order",
            Search::Undecided => "given up undecided",
            Search::NotTried => "not tried: too long",
        };
        writeln!(f, "operations  {} ({} unanswered)", self.operations, self.unknown)?;
        writeln!(f, "watches     {} ({} events)", self.watches, self.events)?;
        writeln!(f, "revision    {}", self.revision)?;
        writeln!(f, "search      {search}")?;
        if self.is_fine() {
            return write!(f, "verdict     fine");
        }
        writeln!(f, "verdict     violated ({})", self.violations.len() + self.omitted)?;
        self.table(f)
    }
}

impl Verdict {
    fn table(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let told = |violation: &Violation| (violation.kind.to_string(), violation.places());
        let cells: Vec<(String, String)> = self.violations.iter().map(told).collect();
        let kind = cells.iter().map(|(kind, _)| kind.len()).max().unwrap_or(0).max("KIND".len());
        let lines = cells.iter().map(|(_, lines)| lines.len()).max().unwrap_or(0);
        let lines = lines.max("LINES".len());
        write!(f, "\n{:kind$}  {:lines$}  WHAT", "KIND", "LINES")?;
        for ((name, places), violation) in cells.iter().zip(&self.violations) {
            write!(f, "\n{name:kind$}  {places:lines$}  {}", violation.text)?;
        }
        if self.omitted > 0 {
            write!(f, "\nand {} more", self.omitted)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict() -> Verdict {
        Verdict {
            violations: Vec::new(),
            omitted: 0,
            operations: 3,
            unknown: 1,
            watches: 2,
            events: 7,
            revision: 5,
            search: Search::Ok,
        }
    }

    #[test]
    fn names_are_stable() {
        for (kind, name) in [
            (Kind::LostWrite, "lost-write"),
            (Kind::WrongPrevKv, "wrong-prev-kv"),
            (Kind::WatchMissedEvent, "watch-missed-event"),
        ] {
            assert_eq!(kind.to_string(), name);
            assert_eq!(serde_json::to_value(kind).unwrap(), name);
        }
    }

    #[test]
    fn the_text_output_has_figures_and_a_table() {
        let mut verdict = verdict();
        assert!(verdict.to_string().ends_with("verdict     fine"));
        verdict.add([
            Violation::new(Kind::LostWrite, [11, 3], "operation 1 is lost"),
            Violation::new(Kind::WatchDuplicate, [4], "watch 1 received it twice"),
        ]);
        let expected = "\
operations  3 (1 unanswered)
watches     2 (7 events)
revision    5
search      found an order
verdict     violated (2)

KIND             LINES  WHAT
lost-write       4,12   operation 1 is lost
watch-duplicate  5      watch 1 received it twice";
        assert_eq!(verdict.to_string(), expected);
    }

    #[test]
    fn the_list_of_violations_is_bounded() {
        let mut verdict = verdict();
        let one = |line| Violation::new(Kind::WrongRead, [line], "wrong");
        verdict.add((0..VIOLATIONS_TOLD + 5).map(one));
        assert_eq!((verdict.violations.len(), verdict.omitted), (VIOLATIONS_TOLD, 5));
        assert!(verdict.to_string().ends_with("and 5 more"));
    }
}
