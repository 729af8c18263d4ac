//! The allocator of the value file. No file, no clock.
//!
//! Values are appended to a *run* of free blocks, so that a batch is one write. Runs are taken from
//! the gaps between values, in laps from the start of the file; at its end the file grows until a
//! quarter of it has been freed. So its length follows what is held, not what was ever written.

use std::collections::BTreeMap;
use std::iter::once;
use std::ops::Range;

/// The least unit in which file systems give space back.
pub(super) const BLOCK: u64 = 4096;

/// Greatest length of the file. Further values stay in memory, as on a full disk.
const MAX_LENGTH: u64 = 256 << 30;

/// Smaller gaps are not reused: a batch would take a write for every few values.
const MIN_RUN: u64 = 4 * BLOCK;
const MAX_RUN: u64 = 4 << 20;

/// A map that never had so many values is not worth [`Extents::repack`].
const MIN_REPACKED: usize = 4096;

#[derive(Debug)]
struct Used<T> {
    end: u64,
    owner: T,
}

/// The used and free parts of the file. Each used part has an owner of type `T`.
#[derive(Debug)]
pub(super) struct Extents<T> {
    used: BTreeMap<u64, Used<T>>,
    /// The file system's block.
    block: u64,
    /// The most values since the map was last built.
    most_used: usize,
    /// The rest of the present run.
    run: Range<u64>,
    run_bytes: u64,
    freed_in_lap: u64,
    /// Ranges that were freed and may still take space on disk, and their bytes.
    dead: Vec<Range<u64>>,
    dead_bytes: u64,
}

fn round_down(offset: u64, unit: u64) -> u64 {
    offset - offset % unit
}

impl<T: Default> Extents<T> {
    /// An empty file. `run_bytes` is the wanted size of a run.
    pub(super) fn new(run_bytes: u64, block: u64) -> Self {
        Self {
            block: block.clamp(BLOCK, MAX_RUN),
            used: BTreeMap::new(),
            most_used: 0,
            run: 0..0,
            run_bytes: run_bytes.clamp(MIN_RUN, MAX_RUN),
            freed_in_lap: 0,
            dead: Vec::new(),
            dead_bytes: 0,
        }
    }

    /// The end of the last value.
    pub(super) fn end(&self) -> u64 {
        self.used.last_key_value().map_or(0, |(_, used)| used.end)
    }

    /// The offsets and owners of the values from `offset` on.
    pub(super) fn owners(&self, offset: u64) -> impl Iterator<Item = (u64, &T)> {
        self.used.range(offset..).map(|(offset, used)| (*offset, &used.owner))
    }

    /// Finds room for a value, and returns its offset and a place for its owner. `None` if the file has reached
    /// its greatest length.
    pub(super) fn allocate(&mut self, length: u64) -> Option<(u64, &mut T)> {
        if self.run.end - self.run.start < length {
            self.run = self.next_run(length)?;
        }
        let offset = self.run.start;
        self.run.start += length;
        Some((offset, self.occupy(offset..offset + length)))
    }

    fn occupy(&mut self, range: Range<u64>) -> &mut T {
        &mut self
            .used
            .entry(range.start)
            .or_insert(Used { end: range.end, owner: T::default() })
            .owner
    }

    fn next_run(&mut self, length: u64) -> Option<Range<u64>> {
        let end = self.end();
        let mut from = self.run.start.min(end);
        if from == end && self.freed_in_lap >= self.run_bytes.max(end / 4) {
            (from, self.freed_in_lap) = (0, 0);
        }
        let least = length.max(MIN_RUN);
        // Whole blocks only: a write into a block with an older value would have to read it first.
        self.gaps(from..MAX_LENGTH).find_map(|gap| {
            let start = gap.start.next_multiple_of(BLOCK);
            let run = start..round_down(gap.end, BLOCK).min(start + least.max(self.run_bytes));
            (start + least <= run.end).then_some(run)
        })
    }

    /// The free ranges within `range`, in order.
    fn gaps(&self, range: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let taken = |(offset, used): (&u64, &Used<T>)| *offset..used.end;
        let before = self.used.range(..range.start).next_back().map(taken);
        let mut at = before.map_or(0, |before| before.end).max(range.start);
        let end = once(range.end..range.end);
        self.used.range(range).map(taken).chain(end).filter_map(move |used| {
            let gap = std::mem::replace(&mut at, used.end)..used.start;
            (!gap.is_empty()).then_some(gap)
        })
    }

    /// The owner of a value of an earlier process, before anything is allocated. Several records may name the
    /// same value. `None` if no allocation can have had that range.
    pub(super) fn adopt(&mut self, range: Range<u64>) -> Option<&mut T> {
        let is_known = self.used.get(&range.start).is_some_and(|used| used.end == range.end);
        let is_free =
            || range.end <= MAX_LENGTH && self.gaps(range.clone()).next().as_ref() == Some(&range);
        (is_known || is_free()).then(|| self.occupy(range))
    }

    pub(super) fn free(&mut self, offset: u64) {
        self.most_used = self.most_used.max(self.used.len());
        if let Some(used) = self.used.remove(&offset) {
            self.note_dead(offset..used.end);
        }
    }

    /// Builds the map anew if half of its values have gone, and returns true then. The nodes of the others
    /// are half empty, and keep most pages of the allocator that the map ever had.
    pub(super) fn repack(&mut self) -> bool {
        let is_sparse = self.most_used >= MIN_REPACKED.max(2 * self.used.len());
        if is_sparse {
            self.used = std::mem::take(&mut self.used).into_iter().collect();
            self.most_used = 0;
        }
        is_sparse
    }

    /// Records that the gaps in `range` may take space on disk.
    pub(super) fn note_dead(&mut self, range: Range<u64>) {
        self.freed_in_lap += range.end - range.start;
        self.dead_bytes += range.end - range.start;
        // A block is freed only by one hole that covers it, so earlier gaps in it are punched again.
        let blocks = round_down(range.start, self.block)..range.end.next_multiple_of(self.block);
        add_range(&mut self.dead, blocks);
    }

    /// True once enough was freed to be worth the system calls.
    pub(super) fn has_dead(&self) -> bool {
        self.dead_bytes >= self.run_bytes / 4
    }

    /// The blocks in which something was freed since the last call, in order.
    pub(super) fn take_dead(&mut self) -> Vec<Range<u64>> {
        self.dead_bytes = 0;
        let mut dead = std::mem::take(&mut self.dead);
        dead.sort_unstable_by_key(|range| range.start);
        let mut merged = Vec::new();
        dead.into_iter().for_each(|range| add_range(&mut merged, range));
        merged
    }

    /// Keeps values out of the first gap in `within`, in whole `unit`s and at most a run's size,
    /// until [`Extents::unclaim`]. It can then be cleared without a lock.
    pub(super) fn claim(&mut self, within: Range<u64>, unit: u64) -> Option<Range<u64>> {
        let gap = self.gaps(within).find_map(|gap| {
            let start = gap.start.next_multiple_of(unit);
            let whole = start..round_down(gap.end, unit).min(start + MAX_RUN);
            (!whole.is_empty()).then_some(whole)
        })?;
        self.occupy(gap.clone());
        if gap.start < self.run.end && self.run.start < gap.end {
            self.run.end = self.run.start;
        }
        Some(gap)
    }

    pub(super) fn unclaim(&mut self, gap: &Range<u64>) {
        self.used.remove(&gap.start);
    }
}

/// Appends `range`, or extends the last range by it.
fn add_range(ranges: &mut Vec<Range<u64>>, range: Range<u64>) {
    match ranges.last_mut() {
        Some(last) if (last.start..=last.end).contains(&range.start) => {
            last.end = last.end.max(range.end);
        }
        _ => ranges.push(range),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    fn allocate(extents: &mut Extents<()>, length: u64) -> Range<u64> {
        let (offset, ()) = extents.allocate(length).expect("there is room");
        offset..offset + length
    }

    fn used(extents: &Extents<()>) -> Vec<Range<u64>> {
        extents.used.iter().map(|(offset, used)| *offset..used.end).collect()
    }

    #[test]
    fn the_last_value_of_a_large_block_frees_all_of_it() {
        let mut extents = Extents::new(MAX_RUN, 64 << 10);
        let holes = [30_000, 30_000].map(|length| allocate(&mut extents, length)).map(|value| {
            extents.free(value.start);
            let dead = extents.take_dead().remove(0);
            extents.claim(dead, BLOCK).inspect(|hole| extents.unclaim(hole))
        });
        assert_eq!(holes, [Some(0..7 * BLOCK), Some(0..64 << 10)]);
    }

    #[test]
    fn churn_between_values_that_stay_does_not_grow_the_file() {
        let mut extents = Extents::new(64 << 10, BLOCK);
        let mut recent = VecDeque::new();
        for turn in 0..50_000 {
            let place = allocate(&mut extents, 300 + turn % 7 * 500);
            if turn % 1000 != 0 {
                recent.push_back(place);
            }
            if recent.len() > 200 {
                extents.free(recent.pop_front().expect("it has some").start);
            }
        }
        // 90 MB were written, and 450 kB are held.
        assert!(extents.end() < 2 << 20, "{}", extents.end());
        let places = used(&extents);
        assert_eq!(places.len(), 250);
        assert!(places.windows(2).all(|pair| pair[0].end <= pair[1].start));
    }

    #[test]
    fn the_map_is_repacked_once_for_each_halving_and_keeps_its_values() {
        let mut extents = Extents::new(MAX_RUN, BLOCK);
        let places: Vec<_> = (0..2 * MIN_REPACKED).map(|_| allocate(&mut extents, 300)).collect();
        let (kept, gone) = places.split_at(100);
        let mut repacked_at = Vec::new();
        for place in gone {
            extents.free(place.start);
            if extents.repack() {
                repacked_at.push(extents.used.len());
            }
        }
        assert_eq!(repacked_at, [MIN_REPACKED, MIN_REPACKED / 2]);
        assert_eq!(used(&extents), kept);
    }

    #[test]
    fn a_claimed_gap_has_only_free_blocks_and_gets_no_value() {
        let mut extents = Extents::new(MIN_RUN, BLOCK);
        let places = [1000, 12_000, 1000].map(|length| allocate(&mut extents, length));
        extents.free(places[1].start);
        let dead = extents.take_dead().pop().expect("blocks are dead");
        assert_eq!(dead, 0..4 * BLOCK);
        assert_eq!(extents.claim(dead.clone(), BLOCK), Some(BLOCK..3 * BLOCK));
        assert_eq!(extents.claim(dead, BLOCK), None);
        assert_eq!(extents.claim(13_000..20_000, 1), Some(14_000..20_000));
        assert!(allocate(&mut extents, 300).start >= 20_000);
    }

    #[test]
    fn only_possible_places_are_adopted() {
        let mut extents = Extents::new(MIN_RUN, BLOCK);
        let cases = [
            (1000, 500, true),
            (1000, 500, true),
            (1000, 400, false),
            (600, 401, false),
            (1499, 300, false),
            (1500, 300, true),
            (5000, 0, false),
            (u64::MAX, 300, false),
        ];
        for (offset, length, expected) in cases {
            let range = offset..offset.saturating_add(length);
            assert_eq!(extents.adopt(range.clone()), expected.then_some(&mut ()), "{range:?}");
        }
    }
}
