//! Body of a LIST, encoded while it is sent.
//!
//! Items are copied from the shared bytes into chunks of limited size, one chunk at a time, so a
//! list of any length costs its connection one chunk of memory.

use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use resources::resource::Resource;

use super::read::Page;
use crate::cache::Entry;
use crate::cache::encoding::{item_into, metadata_into, object_into};

/// Size at which a chunk is sent.
const CHUNK_BYTES: usize = 64 << 10;

/// Encoding of one item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemForm {
    /// The object without apiVersion and kind, which are in the list.
    Object,
    /// The whole object, as upstream lists custom resources.
    Whole,
    /// `PartialObjectMetadata` of this version of meta.k8s.io.
    Metadata { version: &'static str },
}

impl ItemForm {
    /// apiVersion and kind of a list of such items.
    pub fn list_kind(self, row: &Resource) -> (String, String) {
        match self {
            ItemForm::Object | ItemForm::Whole => (row.api_version(), row.list_kind()),
            ItemForm::Metadata { version } => {
                (format!("meta.k8s.io/{version}"), "PartialObjectMetadataList".to_owned())
            }
        }
    }
}

/// The metadata of a list, as a JSON object.
pub fn list_metadata(page: &Page) -> String {
    let mut text = format!("{{\"resourceVersion\":\"{}\"", page.revision);
    if let Some(token) = &page.next {
        text.push_str(&format!(",\"continue\":\"{token}\""));
    }
    if let Some(remaining) = page.remaining {
        text.push_str(&format!(",\"remainingItemCount\":{remaining}"));
    }
    text.push('}');
    text
}

/// The list as a body.
pub fn list_body(row: &Resource, page: Page, form: ItemForm) -> Body {
    let (version, kind) = form.list_kind(row);
    let mut metadata = list_metadata(&page);
    if form == ItemForm::Whole && page.next.is_none() {
        // Untyped clients read this field of custom lists without asking whether it is there.
        metadata.insert_str(1, "\"continue\":\"\",");
    }
    let head = format!(
        "{{\"kind\":\"{kind}\",\"apiVersion\":\"{version}\",\"metadata\":{},\"items\":[",
        metadata
    );
    let mut chunks = Chunks {
        head: Some(head),
        entries: page.entries.into_iter(),
        form,
        first: true,
        done: false,
    };
    // A short list is sent as one buffer with a Content-Length.
    match (chunks.next(), chunks.next()) {
        (Some(only), None) => Body::from(only),
        (first, second) => {
            let all = first.into_iter().chain(second).chain(chunks);
            Body::from_stream(futures::stream::iter(all.map(Ok::<_, std::convert::Infallible>)))
        }
    }
}

struct Chunks {
    head: Option<String>,
    entries: std::vec::IntoIter<Arc<Entry>>,
    form: ItemForm,
    first: bool,
    done: bool,
}

impl Iterator for Chunks {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if self.done {
            return None;
        }
        let mut out = Vec::with_capacity(if self.first { 4096 } else { CHUNK_BYTES + 4096 });
        if let Some(head) = self.head.take() {
            out.extend_from_slice(head.as_bytes());
        }
        for entry in self.entries.by_ref() {
            if !std::mem::take(&mut self.first) {
                out.push(b',');
            }
            match self.form {
                ItemForm::Object => item_into(&mut out, &entry),
                ItemForm::Whole => object_into(&mut out, &entry.spliced()),
                ItemForm::Metadata { version } => {
                    metadata_into(&mut out, &entry, version, entry.mod_revision);
                }
            }
            if out.len() >= CHUNK_BYTES {
                return Some(out.into());
            }
        }
        out.extend_from_slice(b"]}\n");
        self.done = true;
        Some(out.into())
    }
}
