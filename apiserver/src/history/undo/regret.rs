//! The change that a user means by the name of an object. Pure.

use apiserver_core::journal::{Action, Record};

/// Updates of the same labels or annotations from which on a program's updates count as chatter.
const CHATTER_REPEATS: usize = 3;
/// Changes of an object that the choice looks at, not counting further repeats of chatter. An older change has to be
/// named by its number.
const MAX_CHANGES: usize = 256;
/// Time after the creation of a deleted object's successor within which a label counts as part of setting it up.
const SETUP_MICROS: i64 = 3600 * 1_000_000;

/// An object's deletions and changes by clients, the newest first. There is at least one.
pub(super) struct Candidates(Vec<Record>);

pub(super) struct Choice<'a> {
    pub meant: &'a Record,
    /// The latest change and a person's latest change, where they are other updates than the one that is meant.
    pub alternatives: Vec<Record>,
}

impl Candidates {
    pub fn new(latest: Record) -> Self {
        Self(vec![latest])
    }

    /// False once no older change can alter the choice.
    pub fn wants_more(&self) -> bool {
        let is_deletion = self.0.last().is_some_and(Record::begins_deletion);
        self.0.len() < MAX_CHANGES && !is_deletion
    }

    pub fn push(&mut self, older: Record) {
        if older.key == self.0[0].key && !self.is_chatter(&older) {
            self.0.push(older);
        }
    }

    pub fn choose(&self) -> Choice<'_> {
        let latest = &self.0[0];
        let deliberate = self.0.iter().find(|it| !self.is_chatter(it));
        // Passing over changes must never end in the deletion of the object.
        let deliberate = deliberate.filter(|it| it.action() != Action::Created);
        let meant = self.deletion_of_predecessor().or(deliberate).unwrap_or(latest);
        let personal = self.0.iter().find(|it| !it.is_by_operator() && !self.is_chatter(it));
        let alternatives = [latest].into_iter().chain(personal);
        let alternatives = alternatives
            .filter(|it| it.revision != meant.revision && it.action() == Action::Updated);
        Choice { meant, alternatives: alternatives.cloned().collect() }
    }

    /// True if all changes after this one are chatter.
    pub fn has_only_chatter_after(&self, revision: i64) -> bool {
        let later: Vec<_> = self.0.iter().filter(|it| it.revision > revision).collect();
        !later.is_empty() && later.iter().all(|it| self.is_chatter(it))
    }

    /// A pipeline makes a deleted object anew at once, and the user wants back what was lost.
    fn deletion_of_predecessor(&self) -> Option<&Record> {
        let [later @ .., creation, deletion] = &self.0[..] else { return None };
        let is_harmless = |it: &Record| {
            let is_setup = it.relabelled != 0 && it.time - creation.time <= SETUP_MICROS;
            it.uid == creation.uid && (is_setup || self.is_chatter(it))
        };
        let is_made_anew = deletion.begins_deletion() && creation.action() == Action::Created;
        (is_made_anew && later.iter().all(is_harmless)).then_some(deletion)
    }

    /// A CronJob may stamp with kubectl, so here the repeats outweigh the tool.
    fn is_chatter(&self, record: &Record) -> bool {
        let is_alike = |it: &&Record| it.relabelled == record.relabelled && it.user == record.user;
        record.relabelled != 0
            && (record.is_by_operator() || record.is_by_service_account())
            && self.0.iter().filter(is_alike).count() >= CHATTER_REPEATS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A person creates, deletes, updates or labels, or labels a day `L`ater. A program stamps or overwrites.
    fn record((letter, revision): (char, i64)) -> Record {
        let action = match letter {
            'c' => Action::Created,
            'd' => Action::Deleted,
            _ => Action::Updated,
        };
        Record {
            revision,
            action: action.into(),
            time: if letter == 'L' { 24 * SETUP_MICROS } else { 0 },
            user: if "so".contains(letter) { "system:serviceaccount:a:b" } else { "jane" }.into(),
            relabelled: "slL".contains(letter).into(),
            ..Record::default()
        }
    }

    #[test]
    fn a_name_reaches_past_chatter_and_past_the_setup_of_a_successor() {
        for (changes, meant, alternative) in [
            ("c", 0, None),
            ("cul", 2, None),
            ("cssus", 3, Some(4)),
            ("cusssss", 1, Some(6)),
            ("cus", 2, Some(1)),
            ("cuooo", 4, Some(1)),
            ("csss", 3, None),
            ("cdc", 1, None),
            ("cdcl", 1, Some(3)),
            ("cdcL", 3, None),
            ("cdcu", 3, None),
        ] {
            let mut records: Vec<Record> = changes.chars().zip(0..).map(record).collect();
            let mut candidates = Candidates::new(records.pop().expect("a change"));
            while candidates.wants_more()
                && let Some(older) = records.pop()
            {
                candidates.push(older);
            }
            let choice = candidates.choose();
            assert_eq!(choice.meant.revision, meant, "{changes}");
            assert_eq!(choice.alternatives.first().map(|it| it.revision), alternative, "{changes}");
        }
    }
}
