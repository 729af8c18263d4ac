//! Ownership after a write that is no apply: what it has changed belongs to the writer.

use serde_json::Value;

use super::ancient;
use super::change::Change;
use super::compare::compare;
use super::entry::{Entry, MalformedEntries, Operation, read, write};
use super::writer::{Versions, Writer};

/// Reasons why ownership cannot be updated. The object then keeps the entries it had.
#[derive(Debug, thiserror::Error)]
pub enum UpdateError {
    #[error(transparent)]
    Entries(#[from] MalformedEntries),
    /// Of [`Versions::shape`].
    #[error("{0}")]
    Version(String),
}

/// The `managedFields` of a new object, whose fields all belong to the writer. Both objects are in
/// the writer's version; in `unset` no field has been set.
pub fn create(
    writer: &Writer<'_>,
    versions: &dyn Versions,
    unset: &Value,
    object: &Value,
) -> Result<String, UpdateError> {
    let entry = all_of(writer, versions, unset, object)?;
    Ok(write(entry.into_iter().collect()))
}

/// An entry that has all fields of an object.
pub(super) fn all_of<'a>(
    writer: &Writer<'a>,
    versions: &'a dyn Versions,
    unset: &'a Value,
    object: &'a Value,
) -> Result<Option<Entry<'a>>, UpdateError> {
    let shape = versions.shape(writer.api_version).map_err(UpdateError::Version)?;
    let Some(shape) = shape else { return Ok(None) };
    let mut fields = compare(shape, unset, object).written;
    writer.limit(&mut fields);
    let entry = Entry { fields, ..writer.entry(Operation::Update) };
    Ok((!entry.fields.is_empty()).then_some(entry))
}

/// The `managedFields` after an update of an object, given before and after it as stored. `None` if
/// nothing has changed that anybody could own. An object without entries gets none: it is not
/// tracked until it is applied.
pub fn update(
    writer: &Writer<'_>,
    versions: &dyn Versions,
    old: &Value,
    new: &Value,
    managed: &str,
) -> Result<Option<String>, UpdateError> {
    if managed.is_empty() {
        return Ok(None);
    }
    let shape = versions.shape(writer.api_version).map_err(UpdateError::Version)?;
    let Some(shape) = shape else { return Ok(None) };
    let (before, after) =
        (versions.view(old, writer.api_version), versions.view(new, writer.api_version));
    let mut difference = compare(shape, &before, &after);
    writer.limit(&mut difference.written);
    writer.limit(&mut difference.removed);
    if difference.is_empty() {
        return Ok(None);
    }
    let mut entries = read(managed)?;
    let change = Change { writer, versions, old, new, difference: &difference };
    for entry in &mut entries {
        change.take_from(entry).map_err(UpdateError::Version)?;
    }
    let mut own = Entry { fields: difference.written, ..writer.entry(Operation::Update) };
    if !own.fields.is_empty() {
        if let Some(before) = entries.iter_mut().find(|entry| entry.has_owner(&own)) {
            own.fields.unite(std::mem::take(&mut before.fields));
        }
        entries.push(own);
    }
    entries.retain(|entry| !entry.fields.is_empty());
    ancient::fold(&mut entries);
    Ok(Some(write(entries)))
}
