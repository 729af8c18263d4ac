//! Decides from the members' data hashes which of them are corrupt. No store, no network: every
//! case is a row of a table.
//!
//! The three checks are etcd's, with different assumptions: before serving, no member is known to
//! be right; a leader that has just done a linearizable read is ahead of everyone; and at a
//! compaction all members must be equal.

use std::collections::BTreeMap;

/// The hash of a member's key space at a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fingerprint {
    pub hash: u32,
    /// The revision that was hashed.
    pub revision: i64,
    pub compact_revision: i64,
    /// The latest revision of the member when it answered.
    pub current_revision: i64,
}

/// Another member's answer; `None` if it did not answer.
pub(crate) type Answer = (u64, Option<Fingerprint>);

/// Before serving: the members that differ from this one at the same compaction. Members that have
/// another compaction, lag or do not answer are skipped.
pub(super) fn differing(mine: Fingerprint, others: &[Answer]) -> Vec<u64> {
    let differs = |theirs: &Fingerprint| {
        theirs.hash != mine.hash && theirs.compact_revision == mine.compact_revision
    };
    let different = others.iter().filter(|(_, theirs)| theirs.as_ref().is_some_and(differs));
    different.map(|(id, _)| *id).collect()
}

/// Check of the latest revision by the leader, which hashed it `before` it asked the others, then
/// did a linearizable read, then hashed again (`after`). Returns the first corrupt member.
pub(super) fn corrupt(
    me: u64,
    before: Fingerprint,
    after: Fingerprint,
    others: &[Answer],
) -> Option<u64> {
    let changed_unasked = after.hash != before.hash
        && after.revision == before.revision
        && after.compact_revision == before.compact_revision;
    if changed_unasked {
        return Some(me);
    }
    let wrong = |theirs: &Fingerprint| {
        theirs.current_revision > after.current_revision
            || theirs.compact_revision > after.compact_revision
            || (theirs.compact_revision == before.compact_revision && theirs.hash != before.hash)
    };
    let found = others.iter().find(|(_, theirs)| theirs.as_ref().is_some_and(wrong));
    found.map(|(id, _)| *id)
}

/// Result of the comparison at a compaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// All members answered, and all are equal.
    Same,
    /// The members that answered are equal; others have not answered yet.
    Unsettled,
    /// The members that differ from the majority; 0, the whole cluster, if there is no majority.
    Corrupt(Vec<u64>),
}

/// Check of the last compaction by the leader, whose hash there is `mine`.
pub(super) fn at_compaction(me: u64, mine: Fingerprint, others: &[Answer]) -> Verdict {
    let mut members_by_hash = BTreeMap::from([(mine.hash, vec![me])]);
    let mut silent = 0;
    for (id, theirs) in others {
        match theirs {
            Some(theirs) if theirs.compact_revision == mine.compact_revision => {
                members_by_hash.entry(theirs.hash).or_default().push(*id);
            }
            Some(_) | None => silent += 1,
        }
    }
    if members_by_hash.len() == 1 {
        return if silent == 0 { Verdict::Same } else { Verdict::Unsettled };
    }
    let quorum = others.len().div_ceil(2) + 1;
    let majority = members_by_hash.iter().find(|(_, ids)| ids.len() >= quorum);
    let Some(right) = majority.map(|(hash, _)| *hash) else { return Verdict::Corrupt(vec![0]) };
    members_by_hash.remove(&right);
    Verdict::Corrupt(members_by_hash.into_values().flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: u64 = 1;

    type Theirs<'a> = &'a [Option<Fingerprint>];

    fn at(hash: u32, revision: i64, compact_revision: i64) -> Fingerprint {
        Fingerprint { hash, revision, compact_revision, current_revision: revision }
    }

    fn answers(theirs: &[Option<Fingerprint>]) -> Vec<Answer> {
        (2..).zip(theirs.iter().copied()).collect()
    }

    #[test]
    fn before_serving_only_equal_compactions_compare() {
        let mine = at(7, 10, 5);
        let cases: [(Theirs, &[u64]); 5] = [
            (&[], &[]),
            (&[Some(at(7, 10, 5)), None], &[]),
            (&[Some(at(8, 10, 5)), Some(at(7, 10, 5))], &[2]),
            (&[Some(at(8, 10, 6)), Some(at(8, 10, 4))], &[]),
            (&[Some(at(8, 10, 5)), Some(at(9, 10, 5))], &[2, 3]),
        ];
        for (others, expected) in cases {
            assert_eq!(differing(mine, &answers(others)), expected, "{others:?}");
        }
    }

    #[test]
    fn a_leader_finds_who_is_corrupt() {
        let before = at(7, 10, 5);
        let later = at(99, 12, 5);
        let compacted = at(99, 12, 8);
        let ahead = Fingerprint { current_revision: 13, ..before };
        let cases: [(Fingerprint, Theirs, Option<u64>); 10] = [
            (before, &[], None),
            (before, &[Some(before), None], None),
            // This member's own memory changed.
            (at(8, 10, 5), &[Some(before)], Some(ME)),
            (later, &[Some(before)], None),
            (compacted, &[Some(before)], None),
            (later, &[Some(at(8, 10, 5))], Some(2)),
            (later, &[Some(before), Some(at(8, 10, 5))], Some(3)),
            // No member can be ahead of the leader.
            (later, &[Some(ahead)], Some(2)),
            (later, &[Some(at(7, 10, 6))], Some(2)),
            // Compacted meanwhile, so not comparable.
            (compacted, &[Some(at(8, 10, 8))], None),
        ];
        for (after, others, expected) in cases {
            assert_eq!(corrupt(ME, before, after, &answers(others)), expected, "{others:?}");
        }
    }

    #[test]
    fn the_majority_is_right_at_a_compaction() {
        let mine = at(7, 5, 5);
        let (same, other, third) = (Some(mine), Some(at(8, 5, 5)), Some(at(9, 5, 5)));
        let elsewhere = Some(at(8, 5, 4));
        let cases: [(Theirs, Verdict); 9] = [
            (&[], Verdict::Same),
            (&[same, same], Verdict::Same),
            (&[same, None], Verdict::Unsettled),
            (&[same, elsewhere], Verdict::Unsettled),
            (&[same, other], Verdict::Corrupt(vec![3])),
            (&[other, other], Verdict::Corrupt(vec![ME])),
            (&[other, third], Verdict::Corrupt(vec![0])),
            (&[other, None], Verdict::Corrupt(vec![0])),
            (&[same, same, other, third], Verdict::Corrupt(vec![4, 5])),
        ];
        for (others, expected) in cases {
            assert_eq!(at_compaction(ME, mine, &answers(others)), expected, "{others:?}");
        }
    }
}
