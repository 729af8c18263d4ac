//! A cached object.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;

use api::object::{IndexedMetadata, IndexedMetadataError, Spliced, decode};
use api::resource::{Resource, UnreadableValue};
use bytes::Bytes;
use serde_json::Value;
use store::KeyValue;

use super::LabelBits;
use crate::table::RowTemplate;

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
#[derive(Debug)]
pub struct Entry {
    pub value: Bytes,
    pub mod_revision: i64,
    pub indexed: IndexedMetadata,
    pub label_bits: LabelBits,
    /// Values of the row's selectable fields, in the row's order.
    pub fields: Box<[Box<str>]>,
    /// Set at once if the object is parsed for its selectable fields, else by the first list in table form.
    pub table_row: OnceLock<Option<Box<RowTemplate>>>,
}

impl Entry {
    /// Reads a value that this or another apiserver stored.
    pub fn read(row: &Resource, kv: &KeyValue) -> Result<Self, EntryError> {
        let value = row.stored_form(&kv.value)?.into_owned();
        let indexed = IndexedMetadata::read(&value)?;
        let (mut fields, mut table_row) = (Box::default(), OnceLock::new());
        if !row.selectable_fields.is_empty() {
            let decoded = decode(&value)?;
            let values = row.selectable_values(&decoded.0);
            fields = values.into_iter().map(String::into_boxed_str).collect();
            // A bug in a column must not make the object unreadable.
            let template = AssertUnwindSafe(|| RowTemplate::new(row, &value, &indexed, &decoded));
            table_row = catch_unwind(template).unwrap_or_default().into();
        }
        Ok(Self {
            value,
            mod_revision: kv.mod_revision,
            label_bits: LabelBits::of_object(&indexed),
            indexed,
            fields,
            table_row,
        })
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

    pub fn spliced(&self) -> Spliced {
        Spliced::new(&self.value, self.mod_revision)
    }
}
