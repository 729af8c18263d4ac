//! Server-side apply: merges a configuration into an object.

use std::borrow::Cow;

use serde_json::Value;

use super::change::Change;
use super::check::{Misfit, check};
use super::compare::compare;
use super::conflict::Conflicts;
use super::element::is_same;
use super::entry::{Entry, MalformedEntries, Operation, read, write};
use super::field_set::field_set;
use super::last_applied;
use super::merge::{merge, remove};
use super::prune::across_versions;
use super::set::Set;
use super::shape::Shape;
use super::update::{UpdateError, all_of};
use super::writer::{Versions, Writer};

/// Manager of all fields of an object that was not tracked before its first apply.
const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// The object to apply to.
#[derive(Clone, Copy)]
pub struct Live<'a> {
    /// As stored; `None` if the apply creates the object.
    pub object: Option<&'a Value>,
    /// Its `managedFields` in JSON; empty for none.
    pub managed: &'a str,
    /// An object of the writer's version in which no field has been set.
    pub unset: &'a Value,
}

#[derive(Clone, Debug)]
pub struct Applied {
    /// In the writer's version. May have nulls, and lacks the defaults of removed fields.
    pub object: Value,
    pub managed: String,
}

#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    #[error("{0}")]
    Conflicts(Conflicts),
    /// The configuration does not fit the schema.
    #[error("{0}")]
    Misfit(#[from] Misfit),
    #[error("failed to decode managed fields: {0}")]
    Entries(#[from] MalformedEntries),
    /// Of [`Versions::shape`].
    #[error("{0}")]
    Version(String),
    #[error("no corresponding type for {0}")]
    NoVersion(String),
}

impl From<UpdateError> for ApplyError {
    fn from(error: UpdateError) -> Self {
        match error {
            UpdateError::Entries(error) => Self::Entries(error),
            UpdateError::Version(error) => Self::Version(error),
        }
    }
}

/// Applies `config`, an object of the writer's version that names what the writer wants.
///
/// A field that the writer named last time and names no longer is removed, unless somebody else owns it. A
/// field that has another value and another owner is a conflict; `force` takes it over.
pub fn apply(
    writer: &Writer<'_>,
    versions: &dyn Versions,
    live: Live<'_>,
    config: &Value,
    force: bool,
) -> Result<Applied, ApplyError> {
    let shape = versions.shape(writer.api_version).map_err(ApplyError::Version)?;
    let shape = shape.ok_or_else(|| ApplyError::NoVersion(writer.api_version.to_owned()))?;
    check(shape, config)?;
    let before = match live.object {
        Some(object) => versions.view(object, writer.api_version),
        None => Cow::Borrowed(live.unset),
    };
    let mut entries = read(live.managed)?;
    if entries.is_empty() && live.object.is_some() {
        let nobody = Writer { manager: BEFORE_FIRST_APPLY, ..*writer };
        entries.extend(all_of(&nobody, versions, live.unset, &before)?);
    }

    let named = field_set(shape, config);
    let mut own = writer.entry(Operation::Apply);
    let last = entries.iter().position(|entry| entry.has_owner(&own));
    let last = last.map(|position| entries.swap_remove(position));
    let mut merged = before.clone().into_owned();
    merge(shape, &mut merged, config);
    let is_foreign = |entry: &Entry<'_>| entry.api_version != writer.api_version;
    if let Some(last) = &last
        && versions.moves_fields()
        && entries.iter().chain([last]).any(is_foreign)
    {
        merged = across_versions(versions, &merged, last, &own.with(named.clone()), &entries)
            .map_err(ApplyError::Version)?;
    } else if let Some(last) =
        last.as_ref().filter(|last| has_same_fields(writer, versions, last, &merged))
    {
        let gone = no_longer_owned(shape, &merged, &last.fields, &named, &entries);
        remove(shape, &mut merged, &gone);
    }

    let mut difference = compare(shape, &before, &merged);
    writer.limit(&mut difference.written);
    writer.limit(&mut difference.removed);
    let new = match entries.iter().any(is_foreign) {
        true => versions.stored(&merged, writer.api_version),
        false => Cow::Borrowed(&merged),
    };
    let old = live.object.unwrap_or(&before);
    let change = Change { writer, versions, old, new: &new, difference: &difference };
    let mut conflicts = Vec::new();
    for entry in &mut entries {
        let fields = change.take_from(entry).map_err(ApplyError::Version)?;
        if !force && !fields.is_empty() {
            conflicts.push(entry.with(fields));
        }
    }
    if !conflicts.is_empty() && writer.manager == last_applied::MANAGER {
        last_applied::settle(shape, &before, &mut conflicts);
    }
    if !conflicts.is_empty() {
        return Err(ApplyError::Conflicts(Conflicts::with(conflicts)));
    }

    own.fields = named;
    writer.limit(&mut own.fields);
    if is_same(&before, &merged) {
        own.time = last.and_then(|last| last.time);
    }
    entries.push(own);
    entries.retain(|entry| !entry.fields.is_empty());
    let managed = write(entries);
    if writer.manager == last_applied::MANAGER {
        last_applied::refresh(&mut merged, config);
    }
    Ok(Applied { object: merged, managed })
}

/// True if the fields of an entry have the same names in the writer's version.
fn has_same_fields(
    writer: &Writer<'_>,
    versions: &dyn Versions,
    entry: &Entry<'_>,
    object: &Value,
) -> bool {
    entry.api_version == writer.api_version
        || matches!(versions.stored(object, writer.api_version), Cow::Borrowed(_))
            && matches!(versions.view(object, &entry.api_version), Cow::Borrowed(_))
}

/// The fields that were applied last and that nobody owns any more: neither this configuration names
/// them nor another manager.
fn no_longer_owned<'l>(
    shape: Shape<'_>,
    merged: &Value,
    last: &Set<'l>,
    named: &Set<'_>,
    others: &[Entry<'_>],
) -> Set<'l> {
    let mut gone = last.clone();
    gone.subtract(named);
    if gone.is_empty() {
        return gone;
    }
    let mut last = last.clone();
    last.add_parents(shape);
    let mut owned = named.clone();
    others.iter().for_each(|entry| owned.unite(entry.fields.clone()));
    owned.add_parents(shape);
    let mut all = field_set(shape, merged);
    all.add_parents(shape);
    // First goes all that was applied last, with whatever is below it. Then comes back what has an
    // owner, and what was not applied: defaults below a field that stays.
    let mut kept = all.clone();
    kept.subtract_whole(&last);
    let mut unowned = all.clone();
    unowned.subtract(&kept);
    unowned.subtract(&owned);
    let mut rest = all.clone();
    rest.subtract_whole(&unowned);
    all.subtract(&rest);
    last.intersection(&all)
}
