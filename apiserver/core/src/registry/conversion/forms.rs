//! Cached objects in the version and encoding that a reader asks for, each converted once.
//!
//! With a conversion webhook, the entries here are those that the `Converter` has returned.

use std::sync::Arc;

use bytes::Bytes;
use objects::object::{IndexedMetadata, splice};
use objects::protobuf::{EncodeError, Framing};
use resources::Status;

use crate::cache::encoding::{metadata_into, metadata_members, partial_metadata_into};
use crate::cache::forms::{FormKey, Shape};
use crate::cache::{DamagedObject, Entry};
use crate::negotiation::not_encodable;
use crate::registry::Kind;

impl Kind {
    /// True if the entries that readers get have another version than this one.
    pub fn converts_entries(&self) -> bool {
        !self.is_stored() && self.converter.is_none()
    }

    pub fn form_key(&self, shape: Shape) -> FormKey {
        FormKey { version: self.version_id, shape }
    }

    /// An entry's value in this version, for a caller that keeps or shares what it makes of it.
    pub fn convert_value(&self, entry: &Entry) -> Result<Bytes, DamagedObject> {
        let value = entry.value()?;
        if !self.converts_entries() {
            return Ok(value);
        }
        let Some(renamed) = self.renamed(entry, &value) else { return Ok(self.view_bytes(&value)) };
        debug_assert_eq!(renamed, self.view_bytes(&value));
        Ok(renamed)
    }

    /// A custom object under this version's name, if that is all of its conversion: both versions have one schema,
    /// and the cache has found nothing to prune or to default by it.
    fn renamed(&self, entry: &Entry, value: &[u8]) -> Option<Bytes> {
        let custom = self.row.custom.as_ref().filter(|_| self.cache.has_as_stored(entry))?;
        let definition = &custom.definition;
        let storage = definition.storage();
        if !Arc::ptr_eq(definition.schema(storage), custom.schema()) {
            return None;
        }
        let head = |version| format!("{{\"apiVersion\":\"{}\"", definition.api_version(version));
        let rest = value.strip_prefix(head(storage).as_bytes())?;
        Some([head(custom.version).as_bytes(), rest].concat().into())
    }

    /// An entry's value in this version, which is kept for later readers.
    pub fn value(&self, entry: &Entry) -> Result<Bytes, DamagedObject> {
        if !self.converts_entries() {
            return entry.value();
        }
        entry.derived.get_or_make(self.form_key(Shape::Json), || self.convert_value(entry))
    }

    /// Appends an entry's PartialObjectMetadata in JSON.
    pub fn metadata_into(
        &self,
        out: &mut Vec<u8>,
        entry: &Entry,
        meta_version: &str,
        revision: i64,
    ) -> Result<(), DamagedObject> {
        // Only the conversion of a built-in kind changes metadata: `autoscaling/v1` has fields in annotations.
        if self.row.conversion.is_none() {
            return metadata_into(out, entry, meta_version, revision);
        }
        let convert = || {
            self.convert_value(entry).map(|value| {
                let place = IndexedMetadata::read(&value).map(|indexed| indexed.metadata);
                value.slice_ref(metadata_members(&value, &place.unwrap_or_default()))
            })
        };
        let members = entry.derived.get_or_make(self.form_key(Shape::JsonMetadata), convert)?;
        partial_metadata_into(out, meta_version, revision, &members);
        Ok(())
    }
}

#[derive(Debug, thiserror::Error)]
pub enum MessageError {
    #[error(transparent)]
    Damaged(#[from] DamagedObject),
    #[error(transparent)]
    Encode(#[from] EncodeError),
}

impl From<MessageError> for Status {
    fn from(error: MessageError) -> Self {
        match error {
            MessageError::Damaged(damaged) => damaged.into(),
            MessageError::Encode(error) => not_encodable(error),
        }
    }
}

/// Room for an envelope, a frame and a tag beside a message, so that its buffer need not grow.
const FRAMING_BYTES: usize = 192;

/// The protobuf messages of one kind's entries, whole or as metadata. Each has its entry's own revision.
pub struct Messages {
    framing: Framing,
    pub key: FormKey,
}

impl Messages {
    /// With a version of meta.k8s.io, the messages are PartialObjectMetadata.
    pub fn new(kind: &Kind, meta_version: Option<&str>) -> Result<Self, EncodeError> {
        let Some(version) = meta_version else {
            let framing = Framing::new(&kind.row.api_version(), &kind.row.kind)?;
            return Ok(Self { framing, key: kind.form_key(Shape::Protobuf) });
        };
        let framing = Framing::new(&format!("meta.k8s.io/{version}"), "PartialObjectMetadata")?;
        Ok(Self { framing, key: kind.form_key(Shape::ProtobufMetadata) })
    }

    /// Converts an entry, without keeping the result.
    pub fn make(&self, kind: &Kind, entry: &Entry) -> Result<Vec<u8>, MessageError> {
        if self.key.shape == Shape::Protobuf {
            let json = splice(&kind.convert_value(entry)?, entry.mod_revision);
            return Ok(self.framing.message(&json)?);
        }
        // A message has no apiVersion, so all versions of meta.k8s.io share it.
        let mut json = Vec::with_capacity(entry.metadata.len() + FRAMING_BYTES);
        kind.metadata_into(&mut json, entry, "v1", entry.mod_revision)?;
        Ok(self.framing.message(&json)?)
    }

    /// Appends what `begin` writes for the message's length, and then the message.
    pub fn append(
        &self,
        out: &mut Vec<u8>,
        kind: &Kind,
        entry: &Entry,
        begin: &dyn Fn(&mut Vec<u8>, usize),
    ) -> Result<(), MessageError> {
        let start = out.len();
        if let Some(length) = entry.derived.length(self.key) {
            out.reserve(length + FRAMING_BYTES);
            begin(out, length);
            if entry.derived.read_into(out, self.key) {
                return Ok(());
            }
            out.truncate(start);
        }
        let message = self.make(kind, entry)?;
        entry.derived.keep(self.key, &message);
        out.reserve(message.len() + FRAMING_BYTES);
        begin(out, message.len());
        out.extend_from_slice(&message);
        Ok(())
    }

    /// The response to a get.
    pub fn object(&self, kind: &Kind, entry: &Entry) -> Result<Bytes, MessageError> {
        let mut out = Vec::new();
        self.append(&mut out, kind, entry, &|out, length| self.framing.begin_object(out, length))?;
        out.extend_from_slice(Framing::END);
        Ok(out.into())
    }

    /// Appends the frame of a watch event.
    pub fn event_into(
        &self,
        out: &mut Vec<u8>,
        kind: &Kind,
        entry: &Entry,
        event_type: &str,
    ) -> Result<(), MessageError> {
        self.append(out, kind, entry, &|out, length| {
            self.framing.begin_event(out, event_type, length)
        })?;
        out.extend_from_slice(Framing::END);
        Ok(())
    }
}
