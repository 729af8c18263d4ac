//! Encoding of one watch's events in the accepted form.

use std::sync::Arc;

use bytes::Bytes;
use resources::Status;

use super::events::{bookmark, bookmark_metadata, error_event};
use crate::cache::encoding::metadata_into;
use crate::cache::{Change, ChangeType, Entry, frame};
use crate::negotiation::{Form, MediaType, event};
use crate::registry::Kind;
use crate::table;

pub struct Renderer {
    kind: Arc<Kind>,
    form: Form,
    media_type: MediaType,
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
        Self { kind, form, media_type, options, columns_sent: false }
    }

    /// One change for this watcher.
    pub fn change(&mut self, change: &Change, seen_as: ChangeType) -> Bytes {
        match self.form {
            // Encoded once for all watchers of the stored version.
            Form::Objects if self.kind.is_stored() => change.frame(self.media_type, seen_as),
            _ => match change.shown(seen_as) {
                Some(entry) => self.entry(entry, seen_as, change.revision),
                None => Bytes::new(),
            },
        }
    }

    /// An object that existed when the watch began.
    pub fn initial(&mut self, entry: &Arc<Entry>) -> Bytes {
        self.entry(entry, ChangeType::Added, entry.mod_revision)
    }

    fn entry(&mut self, entry: &Arc<Entry>, seen_as: ChangeType, revision: i64) -> Bytes {
        let entry = &*self.kind.entry(entry);
        let mut object = Vec::with_capacity(entry.value.len() + 96);
        match self.form {
            Form::Objects => return frame(self.media_type, seen_as, &entry.value, revision),
            Form::Metadata { version } => metadata_into(&mut object, entry, version, revision),
            Form::Table { version } => {
                let columns = !std::mem::replace(&mut self.columns_sent, true);
                table::object_into(
                    &mut object,
                    &self.kind.row,
                    entry,
                    revision,
                    version,
                    columns,
                    &self.options,
                );
            }
        }
        event(self.media_type, seen_as.as_str(), &object)
    }

    pub fn bookmark(&mut self, revision: i64, ends_initial: bool) -> Bytes {
        let row = &self.kind.row;
        let (api_version, kind) = match self.form {
            Form::Objects => (row.api_version(), &*row.kind),
            Form::Metadata { version } => {
                (format!("meta.k8s.io/{version}"), "PartialObjectMetadata")
            }
            Form::Table { version } => return self.table_bookmark(version, revision, ends_initial),
        };
        bookmark(self.media_type, (&api_version, kind), revision, ends_initial)
    }

    /// The last event of a watch that cannot continue.
    pub fn error(&self, status: &Status) -> Bytes {
        error_event(self.media_type, status)
    }

    fn table_bookmark(&mut self, version: &str, revision: i64, ends_initial: bool) -> Bytes {
        let columns = !std::mem::replace(&mut self.columns_sent, true);
        let metadata = bookmark_metadata(revision, ends_initial).to_string();
        let mut table = Vec::new();
        table::bookmark_into(
            &mut table,
            &self.kind.row,
            &metadata,
            version,
            columns,
            &self.options,
        );
        event(self.media_type, "BOOKMARK", &table)
    }
}
