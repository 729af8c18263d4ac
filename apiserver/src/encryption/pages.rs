//! Reading the stored values below a prefix, a page at a time.

use store_contract::{Error, KeyRange, KeyValue, RangeRequest, Store};

/// Values that are read, and rewritten, at a time.
const PAGE: i64 = 64;

/// Each page is read at the store's newest revision.
pub struct Pages<'a> {
    store: &'a dyn Store,
    unread: Option<KeyRange>,
}

impl<'a> Pages<'a> {
    pub fn new(store: &'a dyn Store, prefix: String) -> Self {
        Self { store, unread: Some(KeyRange::prefix(prefix)) }
    }

    pub async fn next(&mut self) -> Result<Option<Vec<KeyValue>>, Error> {
        let Some(range) = &mut self.unread else { return Ok(None) };
        let request = RangeRequest { range: range.clone(), limit: PAGE, ..RangeRequest::default() };
        let page = self.store.range(request).await?;
        match page.kvs.last() {
            Some(last) if page.more => range.key = [&last.key[..], b"\0"].concat().into(),
            _ => self.unread = None,
        }
        Ok(Some(page.kvs))
    }
}
