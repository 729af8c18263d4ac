//! Lists that are decoded as they arrive, so that the JSON of only one object is in memory.

use base::task::BoxFuture;
use futures::AsyncBufReadExt;
use kube::api::ListParams;
use kube::core::{ListMeta, Request, request};
use kube::{Client, Error};
use serde::Deserialize;

/// Objects per request, as with client-go's pager.
const PAGE: u32 = 500;

/// `Request::list` or `Request::list_metadata`.
pub type Form = fn(&Request, &ListParams) -> Result<http::Request<Vec<u8>>, request::Error>;

/// Takes the JSON of one object.
pub type Visit<'a> = dyn FnMut(&str) -> serde_json::Result<()> + Send + 'a;

/// Visits each object of a consistent list, page by page. Returns the list's resourceVersion.
pub fn for_each<'a>(
    client: &'a Client,
    requests: &'a Request,
    form: Form,
    params: ListParams,
    visit: &'a mut Visit<'_>,
) -> BoxFuture<'a, kube::Result<Option<String>>> {
    Box::pin(async move {
        let mut params = params.limit(PAGE);
        loop {
            let request = form(requests, &params).map_err(Error::BuildRequest)?;
            let mut body = Box::pin(client.request_stream(request).await?);
            let mut splitter = Splitter::default();
            loop {
                let chunk = body.fill_buf().await.map_err(Error::ReadEvents)?;
                if chunk.is_empty() {
                    break;
                }
                let length = chunk.len();
                splitter.push(chunk, visit).map_err(Error::SerdeError)?;
                body.consume_unpin(length);
            }
            let page = splitter.finish().map_err(Error::SerdeError)?;
            params.continue_token = page.continue_.filter(|token| !token.is_empty());
            if params.continue_token.is_none() {
                return Ok(page.resource_version.filter(|version| !version.is_empty()));
            }
        }
    })
}

#[derive(Clone, Copy, Default)]
enum Place {
    #[default]
    Outside,
    InString,
    AfterBackslash,
}

/// Brackets that are open within an item: those of the page, of `items` and of the item.
const ITEM_DEPTH: usize = 3;

/// Cuts the items out of a page. They are its only array. serde checks the syntax of all pieces.
#[derive(Default)]
struct Splitter {
    /// The page with a zero in the place of each item.
    envelope: Vec<u8>,
    item: Vec<u8>,
    depth: usize,
    is_in_array: bool,
    place: Place,
}

impl Splitter {
    fn push(&mut self, chunk: &[u8], visit: &mut Visit<'_>) -> serde_json::Result<()> {
        let mut start = 0;
        for (at, byte) in chunk.iter().copied().enumerate() {
            match (self.place, byte) {
                (Place::InString, b'"') => self.place = Place::Outside,
                (Place::InString, b'\\') => self.place = Place::AfterBackslash,
                (Place::InString, _) => {}
                (Place::AfterBackslash, _) | (Place::Outside, b'"') => self.place = Place::InString,
                (Place::Outside, b'{' | b'[') => {
                    self.depth += 1;
                    if self.depth == ITEM_DEPTH - 1 {
                        self.is_in_array = byte == b'[';
                    } else if self.depth == ITEM_DEPTH && self.is_in_array {
                        self.envelope.extend_from_slice(&chunk[start..at]);
                        self.envelope.push(b'0');
                        start = at;
                    }
                }
                (Place::Outside, b'}' | b']') => {
                    if self.depth == ITEM_DEPTH && self.is_in_array {
                        self.item.extend_from_slice(&chunk[start..=at]);
                        visit(str::from_utf8(&self.item).map_err(serde::de::Error::custom)?)?;
                        self.item.clear();
                        start = at + 1;
                    }
                    self.depth = self.depth.saturating_sub(1);
                }
                (Place::Outside, _) => {}
            }
        }
        let is_in_item = self.depth >= ITEM_DEPTH && self.is_in_array;
        let unfinished = if is_in_item { &mut self.item } else { &mut self.envelope };
        unfinished.extend_from_slice(&chunk[start..]);
        Ok(())
    }

    fn finish(self) -> serde_json::Result<ListMeta> {
        #[derive(Deserialize)]
        struct Envelope {
            #[serde(default)]
            metadata: ListMeta,
        }
        serde_json::from_slice::<Envelope>(&self.envelope).map(|page| page.metadata)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn split(page: &[u8], chunk_size: usize) -> serde_json::Result<(Vec<Value>, ListMeta)> {
        let (mut splitter, mut items) = (Splitter::default(), Vec::<Value>::new());
        for chunk in page.chunks(chunk_size) {
            splitter
                .push(chunk, &mut |json| serde_json::from_str(json).map(|one| items.push(one)))?;
        }
        Ok((items, splitter.finish()?))
    }

    #[test]
    fn items_are_found_wherever_chunks_end() {
        let items =
            vec![json!({"a": "}]\"\\", "b": [{"c": {}}, []]}), json!({}), json!({"é": "{"})];
        let page = json!({"items": items, "metadata": {"continue": "[{", "more": {"a": [{}]}}});
        for text in [page.to_string(), format!("{page:#}")] {
            for size in 1..=text.len() {
                let (found, metadata) = split(text.as_bytes(), size).unwrap();
                assert_eq!((&found, metadata.continue_.as_deref()), (&items, Some("[{")));
            }
        }
        assert!(split(br#"{"items":null,"metadata":{}}"#, 5).unwrap().0.is_empty());
    }

    #[test]
    fn a_page_that_breaks_off_is_an_error() {
        let page = br#"{"metadata":{"resourceVersion":"5"},"items":[{"a":1},{"a":2}]}"#;
        for length in 0..page.len() {
            assert!(split(&page[..length], 7).is_err_and(|error| error.is_eof()), "{length}");
        }
    }
}
