//! Encoding of one watch's events in the accepted form.

use std::sync::Arc;

use bytes::Bytes;
use objects::object::Spliced;
use resources::Status;
use serde_json::json;

use crate::cache::{Change, ChangeType, DamagedObject, Entry, FrameKind, frame, json_frame_into};
use crate::negotiation::{Form, MediaType, event, not_encodable};
use crate::registry::Kind;
use crate::registry::conversion::{MessageError, Messages};
use crate::table;

/// Writes a part of an entry's value as JSON, with a revision.
pub type Projection = fn(&mut Vec<u8>, &Entry, &[u8], i64);

pub struct Renderer {
    projection: Option<Projection>,
    kind: Arc<Kind>,
    form: Form,
    media_type: MediaType,
    /// Set for a watch in protobuf.
    messages: Option<Messages>,
    options: table::Options,
    /// A Table's columns are sent with its first event only.
    columns_sent: bool,
}

impl Renderer {
    pub fn new(
        kind: Arc<Kind>,
        (form, media_type): (Form, MediaType),
        options: table::Options,
    ) -> Self {
        let meta_version = match form {
            Form::Metadata { version } => Some(version),
            Form::Objects | Form::Table { .. } => None,
        };
        let messages = if media_type == MediaType::Protobuf {
            Messages::new(&kind, meta_version).ok()
        } else {
            None
        };
        Self { projection: None, kind, form, media_type, messages, options, columns_sent: false }
    }

    /// Sends a projection in the place of each object.
    #[must_use]
    pub fn showing(self, projection: Option<Projection>) -> Self {
        Self { projection, ..self }
    }

    /// One change for this watcher, with `version` as the object's resourceVersion.
    pub fn change(
        &mut self,
        change: &Change,
        seen_as: ChangeType,
        version: i64,
    ) -> Result<Bytes, DamagedObject> {
        let Some(entry) = change.shown(seen_as) else { return Ok(Bytes::new()) };
        let is_shared = match self.form {
            Form::Objects => true,
            // In JSON it is a copy, and often the garbage collector is its only reader.
            Form::Metadata { .. } => self.media_type == MediaType::Protobuf,
            Form::Table { .. } => false,
        };
        if !is_shared || version != change.revision {
            return self.entry(entry, seen_as, version);
        }
        // After a webhook, watchers share the entries but not the changes.
        if self.kind.converter.is_some() && version == entry.mod_revision {
            let mut out = Vec::new();
            self.kept_into(&mut out, entry, seen_as)?;
            return Ok(out.into());
        }
        let kind = FrameKind {
            version: self.kind.version_id,
            form: self.form,
            media_type: self.media_type,
            seen_as,
            is_projected: self.projection.is_some(),
        };
        change.frame(kind, || self.entry(entry, seen_as, version))
    }

    /// Appends an event at the entry's own revision, from the forms that it keeps for lists.
    pub fn kept_into(
        &mut self,
        out: &mut Vec<u8>,
        entry: &Entry,
        seen_as: ChangeType,
    ) -> Result<(), DamagedObject> {
        if let Some(messages) = &self.messages {
            match messages.event_into(out, &self.kind, entry, seen_as.as_str()) {
                Ok(()) => {}
                Err(MessageError::Damaged(damaged)) => return Err(damaged),
                Err(MessageError::Encode(error)) => {
                    tracing::error!(%error, "an object of a watch cannot be encoded");
                    out.extend_from_slice(&self.error(&not_encodable(error)));
                }
            }
        } else if self.form == Form::Objects
            && self.projection.is_none()
            && self.media_type != MediaType::Protobuf
        {
            let object = Spliced::new(&self.kind.value(entry)?, entry.mod_revision);
            json_frame_into(out, seen_as, &object);
        } else {
            out.extend_from_slice(&self.entry(entry, seen_as, entry.mod_revision)?);
        }
        Ok(())
    }

    /// An event whose object the entry does not keep: most states are replaced before anybody lists them.
    fn entry(
        &mut self,
        entry: &Entry,
        seen_as: ChangeType,
        revision: i64,
    ) -> Result<Bytes, DamagedObject> {
        let kind = &*self.kind;
        let mut object = Vec::new();
        match self.form {
            Form::Objects => match self.projection {
                Some(write) => write(&mut object, entry, &entry.value()?, revision),
                None => {
                    return Ok(frame(
                        self.media_type,
                        seen_as,
                        &kind.convert_value(entry)?,
                        revision,
                    ));
                }
            },
            Form::Metadata { version } => {
                kind.metadata_into(&mut object, entry, version, revision)?
            }
            Form::Table { version } => {
                let columns = !std::mem::replace(&mut self.columns_sent, true);
                let table = self.options.renderer(&self.kind.row, version);
                table.cached_into(&mut object, kind, entry, revision, columns)?;
            }
        }
        Ok(event(self.media_type, seen_as.as_str(), &object))
    }

    /// An object of the watched kind with only a resourceVersion. `ends_initial` marks the end of the
    /// initial objects.
    pub fn bookmark(&mut self, revision: i64, ends_initial: bool) -> Bytes {
        let mut metadata = json!({ "resourceVersion": revision.to_string() });
        if ends_initial {
            metadata["annotations"] = json!({ "k8s.io/initial-events-end": "true" });
        }
        let row = &self.kind.row;
        let (api_version, kind) = match self.form {
            Form::Objects | Form::Table { .. } => (row.api_version(), &*row.kind),
            Form::Metadata { version } => {
                (format!("meta.k8s.io/{version}"), "PartialObjectMetadata")
            }
        };
        let object = json!({ "kind": kind, "apiVersion": api_version, "metadata": metadata });
        let Form::Table { version } = self.form else {
            return event(self.media_type, "BOOKMARK", object.to_string().as_bytes());
        };
        let columns = !std::mem::replace(&mut self.columns_sent, true);
        let mut table = Vec::new();
        let renderer = self.options.renderer(&self.kind.row, version);
        renderer.bookmark_into(&mut table, &object, revision, columns);
        event(self.media_type, "BOOKMARK", &table)
    }

    /// The last event of a watch that cannot continue.
    pub fn error(&self, status: &Status) -> Bytes {
        event(self.media_type, "ERROR", status.to_json().to_string().as_bytes())
    }
}
