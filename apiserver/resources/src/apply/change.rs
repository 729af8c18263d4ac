//! A change of an object, seen in the versions of those who own its fields.

use serde_json::Value;

use super::compare::{Difference, compare};
use super::entry::Entry;
use super::set::Set;
use super::writer::{Versions, Writer};

pub(super) struct Change<'c> {
    pub writer: &'c Writer<'c>,
    pub versions: &'c dyn Versions,
    /// Both as stored.
    pub old: &'c Value,
    pub new: &'c Value,
    /// In the writer's version.
    pub difference: &'c Difference<'c>,
}

impl Change<'_> {
    /// Takes what has changed from another manager. Returns the fields that now have another value;
    /// removed ones are no conflict. An entry in a version that is gone loses all its fields.
    pub(super) fn take_from<'a>(&self, entry: &mut Entry<'a>) -> Result<Set<'a>, String> {
        let Some(shape) = self.versions.shape(&entry.api_version)? else {
            entry.fields = Set::default();
            return Ok(Set::default());
        };
        entry.fields.fit(shape);
        if entry.api_version == self.writer.api_version {
            return Ok(take(entry, self.difference));
        }
        let view = |object| self.versions.view(object, &entry.api_version);
        let (old, new) = (view(self.old), view(self.new));
        let mut difference = compare(shape, &old, &new);
        self.writer.limit(&mut difference.written);
        self.writer.limit(&mut difference.removed);
        Ok(take(entry, &difference))
    }
}

fn take<'a>(entry: &mut Entry<'a>, difference: &Difference<'_>) -> Set<'a> {
    let taken = entry.fields.intersection(&difference.written);
    entry.fields.subtract(&taken);
    entry.fields.subtract(&difference.removed);
    taken
}
