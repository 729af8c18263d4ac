//! The decision which entries of a damaged log continue a state, and whether they are all. No files.

use openraft::EntryPayload;

use super::loss::Loss;
use crate::raft::types::{Entry, LogId, Membership, Vote, term_of};
use crate::wal::{Piece, Record};

/// The part of a log after the last entry of a state, the *base*.
#[derive(Debug, Default)]
pub(super) struct Tail {
    base: Option<LogId>,
    /// The readable entries after the base, by index. There may be holes.
    entries: Vec<Readable>,
    /// The index after the last entry that is known to have existed.
    pub(super) end: u64,
    /// True if a gap follows the last readable entry.
    is_open_ended: bool,
    /// True if the log has another entry at the index of the base.
    pub(super) has_diverged: bool,
    /// The greatest term of the base and the entries.
    pub(super) term: u64,
    /// The last readable vote.
    pub(super) vote: Option<Vote>,
}

#[derive(Debug)]
struct Readable {
    entry: Entry,
    /// True if damage lies between this entry and the next, where a new leader may have replaced it.
    precedes_damage: bool,
}

/// True if `me` is the only member; a learner is a peer too.
pub(super) fn is_alone(membership: &Membership, me: u64) -> bool {
    membership.nodes().map(|(id, _)| *id).eq([me])
}

fn membership_in(entry: &Entry) -> Option<&Membership> {
    match &entry.payload {
        EntryPayload::Membership(membership) => Some(membership),
        EntryPayload::Blank | EntryPayload::Normal(_) => None,
    }
}

impl Tail {
    pub(super) fn after(base: Option<LogId>) -> Self {
        Self { base, term: base.as_ref().map_or(0, term_of), ..Self::default() }
    }

    /// The index of the first entry that the base lacks.
    fn first(&self) -> u64 {
        self.base.map_or(0, |base| base.index + 1)
    }

    /// Takes the next piece of the log.
    pub(super) fn observe(&mut self, piece: Piece) {
        match piece {
            Piece::Record(Record::Entry(entry)) => self.append(entry),
            Piece::Record(Record::TruncateAfter(last)) => {
                self.truncate(last.map_or(0, |last| last + 1));
            }
            Piece::Record(Record::Purge(upto)) => {
                self.has_diverged &= upto.index + 1 < self.first();
                self.reaches(upto.index);
            }
            Piece::Record(Record::Committed(last)) => self.reaches(last.index),
            Piece::Record(Record::Vote(vote)) => self.vote = Some(vote),
            Piece::Record(Record::Follows(_) | Record::Seal) => {}
            Piece::DamagedEntry => {
                self.end += 1;
                self.note_damage();
            }
            Piece::Gap => {
                self.is_open_ended = true;
                self.note_damage();
            }
        }
    }

    /// Records that the log has had an entry at `index`.
    pub(super) fn reaches(&mut self, index: u64) {
        self.end = self.end.max(index.saturating_add(1));
    }

    fn note_damage(&mut self) {
        if let Some(last) = self.entries.last_mut() {
            last.precedes_damage = true;
        }
    }

    fn append(&mut self, entry: Entry) {
        let id = entry.log_id;
        // An entry replaces all from its index on, so no earlier gap can hide a later one.
        self.truncate(id.index);
        self.end = id.index + 1;
        self.is_open_ended = false;
        self.term = self.term.max(term_of(&id));
        self.has_diverged |= self.base.is_some_and(|base| base.index == id.index && base != id);
        if id.index >= self.first() {
            self.entries.push(Readable { entry, precedes_damage: false });
        }
    }

    fn truncate(&mut self, end: u64) {
        let kept = self.entries.partition_point(|readable| readable.entry.log_id.index < end);
        self.entries.truncate(kept);
        self.end = self.end.min(end);
        self.has_diverged &= end >= self.first();
    }

    /// The last membership among the readable entries, lost ones included.
    pub(super) fn last_membership(&self) -> Option<&Membership> {
        self.entries.iter().rev().find_map(|readable| membership_in(&readable.entry))
    }

    /// Returns the entries that continue the base, and the rest if there is or may be any.
    /// `membership` is that of the base.
    pub(super) fn split(self, membership: &Membership, me: u64) -> (Vec<Entry>, Option<Loss>) {
        let count = self.count_usable(membership, me);
        let lost = self.end.saturating_sub(self.first() + count as u64);
        let mut usable: Vec<_> = self.entries.into_iter().map(|readable| readable.entry).collect();
        if lost == 0 && !self.is_open_ended {
            return (usable, None);
        }
        let rest = usable.split_off(count);
        let mut loss = Loss {
            entries: lost,
            unreadable: lost - rest.len() as u64,
            is_open_ended: self.is_open_ended,
            ..Loss::default()
        };
        rest.into_iter().for_each(|entry| loss.note(entry));
        (usable, Some(loss))
    }

    fn count_usable(&self, membership: &Membership, me: u64) -> usize {
        let mut has_had_peers = self.base.is_some() && !is_alone(membership, me);
        let mut term = self.base.as_ref().map_or(0, term_of);
        let mut may_be_replaced = false;
        for (count, Readable { entry, precedes_damage }) in self.entries.iter().enumerate() {
            let own_term = term_of(&entry.log_id);
            // Neighbours of one term are one leader's, whatever was written between them.
            let follows = own_term == term || (own_term > term && !may_be_replaced);
            if entry.log_id.index != self.first() + count as u64 || !follows {
                return count;
            }
            has_had_peers |= membership_in(entry).is_some_and(|new| !is_alone(new, me));
            may_be_replaced = has_had_peers && *precedes_damage;
            term = own_term;
        }
        self.entries.len()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::raft::types::{MemberNode, log_id};

    /// A log after the base 1.2. `T.I` is an entry, `x` a damaged one, `?` a gap, `<I` a truncation and `=I` a commit.
    fn tail(log: &str) -> Tail {
        let number = |text: &str| text.parse::<u64>().expect("a number");
        let mut tail = Tail::after(Some(log_id(1, 2)));
        for word in log.split_whitespace() {
            tail.observe(match word.split_at(1) {
                ("x", _) => Piece::DamagedEntry,
                ("?", _) => Piece::Gap,
                ("<", index) => Piece::Record(Record::TruncateAfter(Some(number(index)))),
                ("=", index) => Piece::Record(Record::Committed(log_id(1, number(index)))),
                (term, index) => Piece::Record(Record::Entry(Entry {
                    log_id: log_id(number(term), number(&index[1..])),
                    payload: EntryPayload::Blank,
                })),
            });
        }
        tail
    }

    #[test]
    fn only_a_tail_that_provably_ends_the_log_is_without_loss() {
        // The log, its members, the usable entries, and the loss: entries, unreadable ones, open end.
        let cases = [
            ("1.0 ? 1.2", 1, 0, None),
            ("1.0 ? 1.3 1.4", 1, 2, None),
            ("1.1 x", 1, 0, None),
            ("1.1 x x", 1, 0, Some((1, 1, false))),
            ("1.1 ?", 1, 0, Some((0, 0, true))),
            ("1.2 ? =5", 1, 0, Some((3, 3, true))),
            ("1.3 x 1.5 1.6", 1, 1, Some((3, 1, false))),
            ("1.3 ? 2.4", 1, 2, None),
            ("1.3 ? 1.4", 3, 2, None),
            ("1.3 ? 2.4", 3, 1, Some((1, 0, false))),
            ("1.3 x 1.5 <3", 3, 1, None),
            ("1.3 1.4 ? 2.3", 3, 1, None),
        ];
        for (log, members, usable, expected) in cases {
            let nodes: BTreeMap<u64, _> =
                (1..=members).map(|id| (id, MemberNode::default())).collect();
            let membership = Membership::new(vec![(1..=members).collect()], nodes).expect("valid");
            let (entries, loss) = tail(log).split(&membership, 1);
            let loss = loss.map(|loss| (loss.entries, loss.unreadable, loss.is_open_ended));
            assert_eq!((entries.len(), loss), (usable, expected), "{log}");
        }
    }

    #[test]
    fn a_state_from_another_history_is_noticed() {
        assert!(tail("2.2 2.3").has_diverged);
        assert!(!tail("0.2 <1 1.2").has_diverged);
    }
}
