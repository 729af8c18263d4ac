//! The reconstructed sequence of changes.

use crate::check::facts::Facts;
use crate::check::model::Change;

/// Number of revisions that are searched backwards for a key's last change.
const LOOKED_BACK: usize = 10_000;

/// The cause of a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::check) enum Cause {
    Operation(usize),
    /// Expiry of this lease.
    Expiry(i64),
    /// No known cause.
    Unexplained,
}

/// Changes and causes of every revision. Indexed by revision; 0 and 1 are empty.
#[derive(Clone, Debug)]
pub(in crate::check) struct Timeline {
    pub causes: Vec<Cause>,
    pub changes: Vec<Vec<Change>>,
}

impl Default for Timeline {
    fn default() -> Self {
        Self { causes: vec![Cause::Unexplained; 2], changes: vec![Vec::new(); 2] }
    }
}

impl Timeline {
    pub(in crate::check) fn last_revision(&self) -> i64 {
        self.causes.len() as i64 - 1
    }

    pub(in crate::check) fn at(&self, revision: i64) -> &[Change] {
        let index = usize::try_from(revision).unwrap_or(usize::MAX);
        self.changes.get(index).map_or(&[], Vec::as_slice)
    }

    /// The last revision up to `revision` that changed `key`, if it is recent.
    pub(in crate::check) fn last_change(&self, key: &str, revision: i64) -> Option<i64> {
        (2..=revision)
            .rev()
            .take(LOOKED_BACK)
            .find(|at| self.at(*at).iter().any(|change| change.kv.key == key))
    }

    /// The operation that made `revision`.
    pub(in crate::check) fn writer_of(&self, revision: i64) -> Option<usize> {
        match self.causes.get(usize::try_from(revision).ok()?)? {
            Cause::Operation(operation) => Some(*operation),
            Cause::Expiry(_) | Cause::Unexplained => None,
        }
    }

    /// By revision: a line before which it cannot have been made, because its operation, or that of
    /// an earlier revision, had not been invoked.
    pub(in crate::check) fn earliest_lines(&self, facts: &Facts<'_>) -> Vec<usize> {
        let mut floor = 0;
        let earliest_lines = self.causes.iter().map(|cause| {
            match cause {
                Cause::Operation(index) => floor = facts.operations[*index].invoked.max(floor),
                Cause::Expiry(_) | Cause::Unexplained => {}
            }
            floor
        });
        earliest_lines.collect()
    }
}
