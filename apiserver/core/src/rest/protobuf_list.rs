//! Body of a LIST in protobuf.
//!
//! The length of all items comes first, so each is encoded before anything is sent. What exceeds
//! `MAX_HELD_BYTES` is not kept, but encoded again when its turn comes: a list of any length costs
//! its connection a limited amount of memory.

use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderValue, Response};
use objects::protobuf::List;
use resources::Status;

use super::list_response::{ItemForm, list_metadata};
use super::read::Page;
use crate::cache::Entry;
use crate::cache::encoding::{metadata_into, object_into};
use crate::negotiation::{MediaType, not_encodable};
use crate::registry::Kind;
use crate::response::Reply;

/// Size at which a chunk is sent.
const CHUNK_BYTES: usize = 64 << 10;

/// Maximum size of encoded items that wait for the length of the rest.
const MAX_HELD_BYTES: usize = 8 << 20;

pub async fn protobuf_list(kind: &Arc<Kind>, page: Page, form: ItemForm) -> Reply {
    let (api_version, name) = form.list_kind(&kind.row);
    let list = List::new(&api_version, &name, &list_metadata(&page)).map_err(not_encodable)?;
    let mut items =
        Items { kind: kind.clone(), list, form, entries: page.entries, next: 0, json: Vec::new() };
    let mut held = Vec::new();
    let (mut length, mut sent_later) = (0, items.entries.len());
    while let Some(chunk) = items.chunk()? {
        length += chunk.len();
        if length <= MAX_HELD_BYTES {
            held.push(chunk);
            sent_later = items.next;
        }
        // Other requests go on meanwhile, and this one can time out.
        tokio::task::yield_now().await;
    }
    items.next = sent_later;
    let begin = Bytes::from(items.list.begin(length));
    let length = begin.len() + length + List::END.len();
    let later = std::iter::from_fn(move || items.chunk().map_err(|it| it.message).transpose());
    let parts = std::iter::once(begin).chain(held).map(Ok);
    let parts = parts.chain(later).chain([Ok(Bytes::from_static(List::END))]);
    let mut response = Response::new(Body::from_stream(futures::stream::iter(parts)));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(MediaType::Protobuf.name()));
    headers.insert(CONTENT_LENGTH, HeaderValue::from(length));
    Ok(response)
}

struct Items {
    kind: Arc<Kind>,
    list: List,
    form: ItemForm,
    entries: Vec<Arc<Entry>>,
    next: usize,
    /// The current object, with its resourceVersion.
    json: Vec<u8>,
}

impl Items {
    /// The next items; `None` at the end. The same entries give the same bytes.
    fn chunk(&mut self) -> Result<Option<Bytes>, Status> {
        let mut out = Vec::new();
        while let Some(entry) = self.entries.get(self.next) {
            let entry = &*self.kind.entry(entry)?;
            self.json.clear();
            match self.form {
                ItemForm::Object | ItemForm::Whole => {
                    object_into(&mut self.json, &entry.spliced()?)
                }
                ItemForm::Metadata { version } => {
                    metadata_into(&mut self.json, entry, version, entry.mod_revision)?;
                }
            }
            self.list.item_into(&mut out, &self.json).map_err(not_encodable)?;
            self.next += 1;
            if out.len() >= CHUNK_BYTES {
                break;
            }
        }
        Ok((!out.is_empty()).then(|| out.into()))
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;
    use objects::object::encode;
    use serde_json::{Value, json};

    use super::*;
    use crate::cache::ResourceCache;

    fn page(count: usize, bytes: usize) -> (Arc<Kind>, Page) {
        let row = resources::resource::builtin().into_iter().find(|row| row.plural == "configmaps");
        let row = row.expect("in the table");
        let entry = |index: usize| {
            let object = json!({
                "apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": format!("c{index}"), "namespace": "default"},
                "data": {"text": "x".repeat(bytes)},
            });
            let entry = Entry::read(&row, &encode(&object).into(), index as i64 + 1);
            Arc::new(entry.expect("readable"))
        };
        let entries = (0..count).map(entry).collect();
        let kind = Kind::new(row.clone(), Arc::new(ResourceCache::new(row.clone())));
        (Arc::new(kind), Page { entries, revision: 99, next: None, remaining: None })
    }

    async fn sent(count: usize, bytes: usize, form: ItemForm) -> Value {
        let (kind, page) = page(count, bytes);
        let response = protobuf_list(&kind, page, form).await.expect("a list");
        let length = response.headers()[CONTENT_LENGTH].to_str().expect("a number").to_owned();
        let body = response.into_body().collect().await.expect("no error").to_bytes();
        assert_eq!(body.len().to_string(), length);
        objects::protobuf::decode(&body).expect("readable")
    }

    #[tokio::test]
    async fn lists_of_any_size_are_whole() {
        // The last one exceeds what is held.
        for (count, bytes) in [(0, 0), (3, 10), (40, 5_000), (12, 1 << 20)] {
            let list = sent(count, bytes, ItemForm::Object).await;
            assert_eq!(list["kind"], "ConfigMapList");
            assert_eq!(list["metadata"], json!({"resourceVersion": "99"}));
            let items = list["items"].as_array().map_or(&[][..], Vec::as_slice);
            assert_eq!(items.len(), count);
            for (index, item) in items.iter().enumerate() {
                assert_eq!(item["metadata"]["resourceVersion"], (index + 1).to_string());
                assert_eq!(item["data"]["text"].as_str().map(str::len), Some(bytes));
            }
        }
    }

    #[tokio::test]
    async fn metadata_has_a_list_of_its_own() {
        let list = sent(2, 10, ItemForm::Metadata { version: "v1" }).await;
        assert_eq!(
            (&list["apiVersion"], &list["kind"]),
            (&json!("meta.k8s.io/v1"), &json!("PartialObjectMetadataList"))
        );
        let metadata = json!({"name": "c1", "namespace": "default", "resourceVersion": "2"});
        assert_eq!(list["items"][1], json!({"metadata": metadata}));
    }
}
