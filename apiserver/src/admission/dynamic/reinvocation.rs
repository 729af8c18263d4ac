//! The second round of mutation, for those who ask to see what others changed after them.

use std::collections::HashMap;

#[derive(Default)]
pub struct Reinvocation {
    /// 0 or 1.
    pub round: usize,
    /// Number of changes to the object so far.
    pub changes: usize,
    /// Mutators with the policy `IfNeeded`, and the number of changes that each has seen.
    seen: HashMap<String, usize>,
}

impl Reinvocation {
    pub(super) fn is_due(&self, mutator: &str) -> bool {
        self.round == 0 || self.seen.get(mutator).is_some_and(|seen| *seen < self.changes)
    }

    /// Makes the mutator due again if the object changes from now on.
    pub(super) fn subscribe(&mut self, mutator: String) {
        self.seen.insert(mutator, self.changes);
    }
}
