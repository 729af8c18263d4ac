//! A cached object.

use std::borrow::Cow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use objects::object::{IndexedMetadata, IndexedMetadataError, Spliced, decode};
use resources::resource::{Resource, UnreadableValue};
use serde_json::Value;

use super::LabelBits;
use super::table_row::RowTemplate;

/// Errors of reading a stored value into the cache.
#[derive(Debug, thiserror::Error)]
pub enum EntryError {
    #[error(transparent)]
    Value(#[from] UnreadableValue),
    #[error(transparent)]
    Metadata(#[from] IndexedMetadataError),
    #[error("stored object is no valid JSON: {0}")]
    Json(#[from] serde_json::Error),
}

/// Stored bytes and indexed metadata. Immutable; shared by snapshots, changes and responses.
#[derive(Debug, PartialEq)]
pub struct Entry {
    pub value: Bytes,
    pub mod_revision: i64,
    pub indexed: IndexedMetadata,
    pub label_bits: LabelBits,
    /// Values of the row's selectable fields, in the row's order.
    pub fields: Box<[Box<str>]>,
    /// Set at once if the object is parsed for its selectable fields and is no Event, else by the first list in table form.
    pub table_row: OnceLock<Option<Box<RowTemplate>>>,
    parsed: OnceLock<Option<Arc<Value>>>,
}

impl Entry {
    /// Reads a value that this or another apiserver stored.
    pub fn read(row: &Resource, stored: &Bytes, mod_revision: i64) -> Result<Self, EntryError> {
        let value = row.stored_form(stored)?.into_owned();
        let indexed = IndexedMetadata::read(&value)?;
        let mut entry = Self::new(value.clone(), mod_revision, indexed);
        if !row.selectable_fields.is_empty() {
            let (object, managed) = decode(&value)?;
            entry.summarize(row, &object, managed);
        }
        Ok(entry)
    }

    /// The entry of a value that was just encoded from `object`, still without a revision.
    pub(super) fn of_written(
        row: &Resource,
        value: &Bytes,
        object: &Value,
        managed: &str,
    ) -> Option<Self> {
        let Ok(Cow::Borrowed(_)) = row.stored_form(value) else { return None };
        let mut entry = Self::new(value.clone(), 0, IndexedMetadata::read_encoded(value).ok()?);
        entry.summarize(row, object, managed);
        Some(entry)
    }

    pub fn new(value: Bytes, mod_revision: i64, indexed: IndexedMetadata) -> Self {
        let label_bits = LabelBits::of_object(&indexed);
        let (fields, table_row, parsed) = Default::default();
        Self { value, mod_revision, indexed, label_bits, fields, table_row, parsed }
    }

    /// Sets what is taken from the parsed object.
    fn summarize(&mut self, row: &Resource, object: &Value, managed: &str) {
        self.fields =
            row.selectable_values(object).into_iter().map(String::into_boxed_str).collect();
        // Events are written far more often than they are listed.
        if row.expires {
            return;
        }
        // A bug in a column must not make the object unreadable.
        let template = AssertUnwindSafe(|| RowTemplate::new(row, self, object, managed));
        self.table_row = catch_unwind(template).unwrap_or_default().into();
    }

    /// Value of a selectable field; `None` if the row does not have it.
    pub fn field(&self, row: &Resource, name: &str) -> Option<&str> {
        match name {
            "metadata.name" => Some(&self.indexed.name),
            "metadata.namespace" => Some(&self.indexed.namespace),
            _ => {
                let at = row.selectable_fields.iter().position(|field| field == name)?;
                self.fields.get(at).map(AsRef::as_ref)
            }
        }
    }

    /// The object as a tree, without its `managedFields`; `None` if it cannot be parsed.
    pub fn object(&self) -> Option<Value> {
        decode(&self.value).ok().map(|(object, _)| object)
    }

    /// The same, parsed once and kept: for small objects that many requests read, such as namespaces.
    pub fn shared_object(&self) -> Option<Arc<Value>> {
        self.parsed.get_or_init(|| self.object().map(Arc::new)).clone()
    }

    pub fn spliced(&self) -> Spliced {
        Spliced::new(&self.value, self.mod_revision)
    }
}
