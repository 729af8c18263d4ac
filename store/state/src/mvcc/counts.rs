//! Counts of large ranges, derived from earlier ones.
//!
//! Each page of a list tells the number of all keys from its start on, so counting them anew would make the list
//! quadratic. The keys of a revision never change. A page's count therefore follows from that of the page before:
//! less the keys between their starts, and adjusted for the keys that were changed between their revisions.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use super::state::State;
use crate::types::KeyRange;

/// Counts that are kept, and the bytes that the bounds of one range may have.
const MAX_COUNTS: usize = 256;
const MAX_BOUNDS_BYTES: usize = 1024;

/// Following one revision costs about as much as counting this many keys.
const KEYS_PER_REVISION: u64 = 8;

/// The latest counts of one member. All states that are passed to it must be committed states of that member.
#[derive(Debug, Default)]
pub struct Counts(Mutex<VecDeque<Count>>);

#[derive(Clone, Debug)]
struct Count {
    range: KeyRange,
    revision: i64,
    keys: i64,
}

impl Counts {
    /// The number of keys in `range`, which has an end, at the readable `revision`.
    pub(super) fn count(&self, state: &State, range: &KeyRange, revision: i64) -> i64 {
        let keys = match self.nearest(state, range, revision) {
            Some(known) => known.derive(state, range, revision),
            None => state.at(range, revision).count() as i64,
        };
        self.remember(range, revision, keys);
        keys
    }

    /// The best count of a range that includes `range` and has the same end.
    fn nearest(&self, state: &State, range: &KeyRange, revision: i64) -> Option<Count> {
        let counts = self.lock();
        let usable = counts.iter().filter(|known| {
            known.range.end == range.end
                && known.range.key <= range.key
                && known.revision.abs_diff(revision) <= known.keys as u64 / KEYS_PER_REVISION
                && state.check_revision(known.revision).is_ok()
        });
        usable.max_by_key(|&known| (known.revision == revision, &known.range.key)).cloned()
    }

    fn remember(&self, range: &KeyRange, revision: i64, keys: i64) {
        if range.key.len() + range.end.len() > MAX_BOUNDS_BYTES {
            return;
        }
        // A slice would pin its whole request.
        let key = Bytes::copy_from_slice(&range.key);
        let end = Bytes::copy_from_slice(&range.end);
        let mut counts = self.lock();
        if counts.len() == MAX_COUNTS {
            counts.pop_front();
        }
        counts.push_back(Count { range: KeyRange { key, end }, revision, keys });
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Count>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Count {
    /// The count of `range`. It walks that range and the keys before it in step, and so only as far as the shorter.
    fn derive(&self, state: &State, range: &KeyRange, revision: i64) -> i64 {
        let before = state.at(&self.range, self.revision).take_while(|kv| kv.key < range.key);
        let mut within = state.at(range, revision);
        let mut walked = 0;
        for _ in before {
            if within.next().is_none() {
                return walked;
            }
            walked += 1;
        }
        self.keys - walked + growth(state, range, self.revision, revision)
    }
}

/// The keys of `range` at the revision `to`, less those at `from`. Either may be the later one.
fn growth(state: &State, range: &KeyRange, from: i64, to: i64) -> i64 {
    let between = state.changes_from(from.min(to) + 1).take_while(|(at, _)| *at <= from.max(to));
    let events = between.flat_map(|(_, changes)| changes.events.iter());
    let changed: BTreeSet<&[u8]> =
        events.map(|event| &event.kv.key[..]).filter(|key| range.contains(key)).collect();
    let growth_of = |key: &[u8]| {
        let single = KeyRange::single(Bytes::copy_from_slice(key));
        state.at(&single, to).count() as i64 - state.at(&single, from).count() as i64
    };
    changed.into_iter().map(growth_of).sum()
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::command::Command;
    use crate::mvcc::{Identity, Machine, read_page, read_range};
    use crate::testing::{delete, put};
    use crate::types::{Header, RangeRequest};

    const KEYS: i64 = 1000;

    fn key(number: i64) -> String {
        format!("k{number:04}")
    }

    fn filled() -> Machine {
        let mut machine = Machine::new(Identity::default(), State::default());
        for number in 0..KEYS {
            drop(machine.apply(1, Command::Put(put(&key(number), "v"))));
        }
        machine
    }

    fn page(from: i64, revision: i64) -> RangeRequest {
        let range = KeyRange { key: key(from).into(), end: "l".into() };
        RangeRequest { range, revision, limit: 10, ..RangeRequest::default() }
    }

    #[test]
    fn a_page_does_not_count_the_rest_again() {
        // A surplus in the first count survives only while no page counts for itself.
        const SURPLUS: i64 = 7;
        for revision in [KEYS + 1, 0] {
            let mut machine = filled();
            let counts = Counts::default();
            counts.remember(&page(0, 0).range, KEYS + 1, KEYS + SURPLUS);
            for from in (0..700).step_by(10) {
                drop(machine.apply(1, Command::DeleteRange(delete(&key(from - 1)))));
                let request = page(from, revision);
                let answer = read_page(machine.state(), &counts, Header::default(), &request);
                assert_eq!(answer.expect("it is read").count, KEYS - from + SURPLUS);
            }
        }
    }

    #[test]
    fn derived_counts_are_exact_and_bounded() {
        let mut machine = filled();
        let counts = Counts::default();
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..2000 {
            let earlier = machine.state().clone();
            let changed = key(random.random_range(0..40) * 30);
            let command = match random.random_range(0..50) {
                0 => Command::Compact { revision: earlier.revision - 5 },
                1..25 => Command::DeleteRange(delete(&changed)),
                _ => Command::Put(put(&changed, "w")),
            };
            drop(machine.apply(1, command));
            // A slow reader has a state that is older than the latest count.
            for state in [machine.state(), &earlier] {
                let revision = state.revision - random.random_range(0..8);
                let mut request = page(random.random_range(0..KEYS), revision);
                request.count_only = random.random_bool(0.2);
                let header = Header::default();
                let derived = read_page(state, &counts, header, &request);
                assert_eq!(derived, read_range(state, header, &request));
            }
        }
        assert_eq!(counts.lock().len(), MAX_COUNTS);
    }
}
