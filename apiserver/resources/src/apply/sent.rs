//! `managedFields` that clients write themselves, in a PUT or a patch.

use std::borrow::Cow;

use serde_json::Value;

use super::entry::{read, write};
use super::set::Set;
use super::writer::Versions;
use objects::bounds::{MAX_DEPTH, Size};
use objects::schema::definition;

const ENTRY: &str = "apimachinery.pkg.apis.meta.v1.ManagedFieldsEntry";

/// The `managedFields` that an update begins with, from those sent and those stored.
///
/// Clients that know nothing of them leave them out, and must not lose them by that; so does a list
/// that cannot be read or nests too deeply. An empty one, or one with an empty entry,
/// ends the tracking of the object.
pub fn sent_or_stored<'m>(
    versions: &dyn Versions,
    sent: Option<Value>,
    stored: &'m str,
) -> Cow<'m, str> {
    let Some(Value::Array(mut sent)) = sent else { return Cow::Borrowed(stored) };
    let is_reset = match &sent[..] {
        [] => true,
        [Value::Object(entry)] => entry.values().all(Value::is_null),
        _ => false,
    };
    if is_reset {
        return Cow::Borrowed("");
    }
    // Around an entry are the object, its metadata and the list.
    if sent.iter().any(|entry| Size::of(entry).depth + 3 > MAX_DEPTH) {
        return Cow::Borrowed(stored);
    }
    if let Some(schema) = definition(ENTRY) {
        sent.iter_mut().for_each(|entry| schema.default(entry));
    }
    match fit(versions, &Value::Array(sent).to_string()) {
        Some(fitted) => Cow::Owned(fitted),
        None => Cow::Borrowed(stored),
    }
}

/// Brings entries into the form that is stored, without those in unknown versions.
fn fit(versions: &dyn Versions, sent: &str) -> Option<String> {
    let mut entries = read(sent).ok()?;
    for entry in &mut entries {
        match versions.shape(&entry.api_version).ok()? {
            Some(shape) => entry.fields.fit(shape),
            None => entry.fields = Set::default(),
        }
    }
    entries.retain(|entry| !entry.fields.is_empty());
    Some(write(entries))
}
