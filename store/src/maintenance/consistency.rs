//! Decides from the members' data hashes which of them are corrupt. No store, no network: every
//! case is a row of a table.
//!
//! A false alarm makes a cluster read-only, so the only evidence is a different hash of the same
//! revision after the same compaction. That does not depend on who leads, or on how far a member lags.

use std::collections::BTreeMap;

/// The hash of a member's key space at a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fingerprint {
    pub hash: u32,
    /// The revision that was hashed.
    pub revision: i64,
    pub compact_revision: i64,
}

impl Fingerprint {
    fn is_comparable(&self, other: &Self) -> bool {
        (self.revision, self.compact_revision) == (other.revision, other.compact_revision)
    }
}

/// Another member's answer; `None` if it did not answer.
pub(crate) type Answer = (u64, Option<Fingerprint>);

/// Before serving: the members that differ from this one at the same compaction. Members that have
/// another compaction, lag or do not answer are skipped.
pub(super) fn differing(mine: Fingerprint, others: &[Answer]) -> Vec<u64> {
    let differs = |theirs: &Fingerprint| theirs.hash != mine.hash && theirs.is_comparable(&mine);
    let different = others.iter().filter(|(_, theirs)| theirs.as_ref().is_some_and(differs));
    different.map(|(id, _)| *id).collect()
}

/// Result of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// All members answered, and all are equal.
    Same,
    /// The members that answered are equal; others have not answered yet.
    Unsettled,
    /// The members that differ from the majority of the answers; 0, the whole cluster, if there is none.
    Corrupt(Vec<u64>),
}

/// Compares the hashes of one revision. That of the leader, `mine`, counts as any other.
pub(super) fn by_majority(me: u64, mine: Fingerprint, others: &[Answer]) -> Verdict {
    let mut members_by_hash = BTreeMap::new();
    members_by_hash.insert(mine.hash, vec![me]);
    let mut silent = 0;
    for (id, theirs) in others {
        match theirs {
            Some(theirs) if theirs.is_comparable(&mine) => {
                members_by_hash.entry(theirs.hash).or_default().push(*id);
            }
            Some(_) | None => silent += 1,
        }
    }
    if members_by_hash.len() == 1 {
        return if silent == 0 { Verdict::Same } else { Verdict::Unsettled };
    }
    let quorum = (others.len() - silent).div_ceil(2) + 1;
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
        Fingerprint { hash, revision, compact_revision }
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
    fn the_majority_is_right() {
        let mine = at(7, 5, 5);
        let (same, other, third) = (Some(mine), Some(at(8, 5, 5)), Some(at(9, 5, 5)));
        let elsewhere = Some(at(8, 5, 4));
        let cases: [(Theirs, Verdict); 11] = [
            (&[], Verdict::Same),
            (&[same, same], Verdict::Same),
            (&[same, None], Verdict::Unsettled),
            (&[same, elsewhere], Verdict::Unsettled),
            (&[same, other], Verdict::Corrupt(vec![3])),
            (&[same, Some(at(8, 6, 5))], Verdict::Unsettled),
            (&[same, other, None], Verdict::Corrupt(vec![3])),
            (&[other, other], Verdict::Corrupt(vec![ME])),
            (&[other, third], Verdict::Corrupt(vec![0])),
            (&[other, None], Verdict::Corrupt(vec![0])),
            (&[same, same, other, third], Verdict::Corrupt(vec![4, 5])),
        ];
        for (others, expected) in cases {
            assert_eq!(by_majority(ME, mine, &answers(others)), expected, "{others:?}");
        }
    }
}
