//! Sets of completion indexes, written `0,2-5`.

use std::fmt;
use std::ops::Range;

/// Sorted ranges that do not touch each other.
#[derive(Clone, Debug, Default)]
pub struct Indexes(Vec<Range<usize>>);

impl Indexes {
    /// Ignores indexes from `completions` on, which a Job that was scaled down has.
    pub fn parse(text: &str, completions: usize) -> Self {
        let mut indexes = Self::default();
        for part in text.split(',') {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            if let (Ok(first), Ok(last)) = (first.parse(), last.parse::<usize>()) {
                indexes.add(first..last.saturating_add(1).min(completions));
            }
        }
        indexes
    }

    pub fn insert(&mut self, index: usize) {
        self.add(index..index + 1);
    }

    pub fn union(&self, other: &Self) -> Self {
        let mut both = self.clone();
        other.0.iter().for_each(|range| both.add(range.clone()));
        both
    }

    pub fn contains(&self, index: usize) -> bool {
        let at = self.0.partition_point(|range| range.end <= index);
        self.0.get(at).is_some_and(|range| range.contains(&index))
    }

    pub fn count(&self) -> usize {
        self.0.iter().map(Range::len).sum()
    }

    /// The indexes below `completions` that are not in the set, in order.
    pub fn missing(&self, completions: usize) -> impl Iterator<Item = usize> {
        let starts = [0].into_iter().chain(self.0.iter().map(|range| range.end));
        let ends = self.0.iter().map(|range| range.start).chain([completions]);
        starts.zip(ends).flat_map(|(start, end)| start..end)
    }

    fn add(&mut self, mut new: Range<usize>) {
        if new.is_empty() {
            return;
        }
        let from = self.0.partition_point(|range| range.end < new.start);
        let to = self.0.partition_point(|range| range.start <= new.end);
        for touched in self.0.drain(from..to) {
            new = new.start.min(touched.start)..new.end.max(touched.end);
        }
        self.0.insert(from, new);
    }
}

impl fmt::Display for Indexes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.0.iter().map(|range| match range.len() {
            1 => range.start.to_string(),
            2 => format!("{},{}", range.start, range.end - 1),
            _ => format!("{}-{}", range.start, range.end - 1),
        });
        f.write_str(&parts.collect::<Vec<_>>().join(","))
    }
}
