//! Body of a LIST, copied from the shared bytes while it is sent.

use std::sync::Arc;

use axum::body::Body;
use objects::object::Spliced;
use resources::resource::Resource;

use super::read::Page;
use crate::cache::DamagedObject;
use crate::cache::encoding::{converted_item_into, item_into, object_into};
use crate::registry::Kind;
use crate::response::array_body;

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
pub fn list_body(served: &Arc<Kind>, page: Page, form: ItemForm) -> Result<Body, DamagedObject> {
    let (served, (version, kind)) = (served.clone(), form.list_kind(&served.row));
    let mut metadata = list_metadata(&page);
    if form == ItemForm::Whole && page.next.is_none() {
        // Untyped clients read this field of custom lists without asking whether it is there.
        metadata.insert_str(1, "\"continue\":\"\",");
    }
    let head = format!(
        "{{\"kind\":\"{kind}\",\"apiVersion\":\"{version}\",\"metadata\":{metadata},\"items\":["
    );
    array_body(head.into_bytes(), page.entries, b"]}\n", move |out, entry| {
        let revision = entry.mod_revision;
        match form {
            ItemForm::Object if served.converts_entries() => {
                served.value(entry).map(|value| converted_item_into(out, &value, revision))
            }
            ItemForm::Object => item_into(out, entry),
            ItemForm::Whole => {
                served.value(entry).map(|value| object_into(out, &Spliced::new(&value, revision)))
            }
            ItemForm::Metadata { version } => served.metadata_into(out, entry, version, revision),
        }
    })
}
