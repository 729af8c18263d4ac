//! Pages of a list at a given revision: from the cache, or from the store's history.

use std::sync::Arc;

use bytes::Bytes;
use resources::Status;
use store_contract::KeyRange;

use super::continue_token::ContinueToken;
use super::list_options::{ListOptions, ReadAt};
use crate::cache::{Entry, ResourceCache, Snapshot};
use crate::filter::Filter;
use crate::registry::{Kind, Registry, refused};

/// Keys per request to the store, for revisions that the cache no longer has.
const HISTORY_PAGE: i64 = 5_000;

/// Objects that a webhook converts before it is checked whether the page is full.
const CONVERTED_PAGE: usize = 500;

/// Waits until the caches have every write acknowledged before this call.
pub async fn wait_for_latest(registry: &Registry) -> Result<(), Status> {
    registry.wait_for(registry.storage.revision().await?).await
}

/// One page of a list.
#[derive(Debug)]
pub struct Page {
    pub entries: Vec<Arc<Entry>>,
    pub revision: i64,
    pub next: Option<String>,
    /// Only known without selectors, as upstream.
    pub remaining: Option<usize>,
}

/// Reads the page that `options` ask for.
pub async fn read_page(
    registry: &Registry,
    kind: &Kind,
    filter: &Filter,
    options: &ListOptions,
) -> Result<Page, Status> {
    let Some(converter) = &kind.converter else {
        let page = stored_page(registry, kind, filter, options).await?;
        // Before the response begins, or the deletion of a collection.
        page.entries.iter().try_for_each(|entry| entry.check_not_lost())?;
        return Ok(page);
    };
    // Selectors are about the converted objects.
    let candidates = filter.before_conversion(kind);
    let is_one_read = options.limit == 0 || filter.is_everything();
    let limit = if is_one_read { options.limit } else { CONVERTED_PAGE };
    let mut part = ListOptions { at: options.at.clone(), limit };
    let mut selection = Selection::new(filter, options.limit);
    loop {
        let mut stored = match stored_page(registry, kind, &candidates, &part).await {
            // The token of a later part would make the client skip the earlier ones.
            Err(status) if status.continue_token.is_some() => return Err(expired(&options.at)),
            read => read?,
        };
        converter.entries(registry, stored.entries.iter_mut().collect()).await?;
        let unread = stored.remaining.unwrap_or(usize::from(stored.next.is_some()));
        let mut left = stored.entries.len() + unread;
        for entry in &stored.entries {
            selection.offer(&kind.suffix(entry.namespace(), entry.name()).into(), entry);
            left -= 1;
            if selection.is_full() {
                return Ok(selection.page(stored.revision, left));
            }
        }
        let Some(next) = stored.next else { return Ok(selection.page(stored.revision, 0)) };
        part.at = ReadAt::Continue(ContinueToken::decode(&next)?);
    }
}

async fn stored_page(
    registry: &Registry,
    kind: &Kind,
    filter: &Filter,
    options: &ListOptions,
) -> Result<Page, Status> {
    let exact = match &options.at {
        ReadAt::Any => None,
        ReadAt::NotOlderThan(revision) => {
            registry.wait_for(*revision).await?;
            None
        }
        ReadAt::Exact(revision) => Some(*revision),
        ReadAt::Continue(token) if token.revision > 0 => Some(token.revision),
        ReadAt::Latest | ReadAt::Continue(_) => {
            wait_for_latest(registry).await?;
            None
        }
    };
    let interest = filter.interest();
    let Some(revision) = exact else {
        let (newest, _) = kind.cache.snapshot_and_cursor(registry.reflector.revision(), &interest);
        kind.cache.check_not_retired()?;
        return Ok(page(&kind.cache, &newest, filter, options));
    };
    if crate::intercept::oldest_if_expired(revision).is_some() {
        return Err(expired(&options.at));
    }
    registry.wait_for(revision).await?;
    if revision >= registry.reflector.compacted()
        && let Some(snapshot) = kind.cache.snapshot_at(revision, &interest)
    {
        kind.cache.check_not_retired()?;
        return Ok(page(&kind.cache, &snapshot, filter, options));
    }
    match past_page(registry, kind, filter, options, revision).await {
        Ok(page) => Ok(page),
        Err(store_contract::Error::Compacted { .. }) => Err(expired(&options.at)),
        Err(error) => Err(refused(error)),
    }
}

/// 410, and for a continued list a token to continue at the current revision.
fn expired(at: &ReadAt) -> Status {
    let ReadAt::Continue(token) = at else {
        return Status::expired("The resourceVersion for the provided list is too old.");
    };
    let mut status = Status::expired(
        "The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter, or use the continue token in this response to retrieve the remainder of the results. Continuing with the provided token results in an inconsistent list - objects that were created, modified, or deleted between the time the first chunk was returned and now may show up in the list.",
    );
    status.continue_token =
        Some(ContinueToken { revision: -1, start: token.start.clone() }.encode());
    status
}

/// The objects of a page while they are picked.
struct Selection<'a> {
    filter: &'a Filter,
    limit: usize,
    entries: Vec<Arc<Entry>>,
    /// Key of the last one.
    last: Bytes,
}

impl<'a> Selection<'a> {
    fn new(filter: &'a Filter, limit: usize) -> Self {
        Self { filter, limit, entries: Vec::new(), last: Bytes::new() }
    }

    fn is_full(&self) -> bool {
        self.limit > 0 && self.entries.len() >= self.limit
    }

    fn offer(&mut self, key: &Bytes, entry: &Arc<Entry>) {
        if self.filter.matches(entry) {
            self.last = key.clone();
            self.entries.push(entry.clone());
        }
    }

    /// The page, if `left` objects follow its last one. As upstream, they need not match: a last
    /// page can be empty.
    fn page(self, revision: i64, left: usize) -> Page {
        let has_more = left > 0 && self.is_full();
        let next = has_more.then(|| {
            let shown = &self.last[self.filter.key_prefix().len().min(self.last.len())..];
            let start = format!("{}\0", String::from_utf8_lossy(shown));
            ContinueToken { revision, start }.encode()
        });
        let remaining = (has_more && self.filter.is_everything()).then_some(left);
        Page { entries: self.entries, revision, next, remaining }
    }
}

/// Keys of the page, after the resource's prefix: the filter's, from the token on. `None` if the
/// token is beyond them, as one of another namespace can be.
fn keys(filter: &Filter, at: &ReadAt) -> Option<(Vec<u8>, Option<Vec<u8>>)> {
    let (mut start, end) = filter.range();
    if let ReadAt::Continue(token) = at {
        start = start.max(format!("{}{}", filter.key_prefix(), token.start).into_bytes());
    }
    if end.as_ref().is_some_and(|end| start >= *end) { None } else { Some((start, end)) }
}

/// Selects one page from a snapshot that `cache` has taken for the filter's interest.
pub fn page(
    cache: &Arc<ResourceCache>,
    snapshot: &Snapshot,
    filter: &Filter,
    options: &ListOptions,
) -> Page {
    let mut selection = Selection::new(filter, options.limit);
    let Some((start, end)) = keys(filter, &options.at) else {
        return selection.page(snapshot.revision, 0);
    };
    let end = end.as_deref();
    let found = snapshot.search(&start, end, options.limit, &|entry| filter.matches(entry));
    // The index of a selector that most objects match would be large, and save little.
    if found.misses > found.entries.len() {
        cache.note_misses(&filter.interest(), found.misses);
    }
    let left = match &found.stopped_at {
        Some(last) if filter.is_everything() => snapshot.count_after(last, end),
        // With selectors the number is not shown, and one more object is as good as all.
        Some(last) => usize::from(snapshot.has_after(last, end)),
        None => 0,
    };
    selection.entries = found.entries;
    selection.last = found.stopped_at.unwrap_or_default();
    selection.page(snapshot.revision, left)
}

/// The same from the store's history.
async fn past_page(
    registry: &Registry,
    kind: &Kind,
    filter: &Filter,
    options: &ListOptions,
    revision: i64,
) -> Result<Page, store_contract::Error> {
    let mut selection = Selection::new(filter, options.limit);
    let Some((start, end)) = keys(filter, &options.at) else {
        return Ok(selection.page(revision, 0));
    };
    let prefix = kind.cache.prefix();
    let mut range = KeyRange::prefix(prefix.clone());
    range.key = [&prefix[..], &start].concat().into();
    if let Some(end) = end {
        range.end = [&prefix[..], &end].concat().into();
    }
    let wanted = i64::try_from(options.limit).unwrap_or(0);
    let size = if wanted > 0 && filter.is_everything() { wanted } else { HISTORY_PAGE };
    loop {
        let answer = registry.storage.range_at(range.clone(), revision, size).await?;
        let found = usize::try_from(answer.count).unwrap_or(0);
        for (at, kv) in answer.kvs.iter().enumerate() {
            let entry = match kind.cache.unchanged_entry(kv) {
                None => kind.cache.past_entry(kv, &kv.value.read()?).ok(),
                cached => cached,
            };
            if let Some(entry) = entry {
                selection.offer(&kv.key.slice(prefix.len()..), &entry);
            }
            if selection.is_full() {
                return Ok(selection.page(revision, found.saturating_sub(at + 1)));
            }
        }
        match answer.kvs.last() {
            Some(last) if answer.more => range.key = [&last.key[..], b"\0"].concat().into(),
            _ => return Ok(selection.page(revision, 0)),
        }
    }
}

#[cfg(test)]
mod tests {
    use objects::object::encode;
    use serde_json::json;

    use super::*;
    use crate::request::Query;

    fn snapshot(keys: &[&str]) -> (Arc<resources::resource::Resource>, Snapshot) {
        let rows = resources::resource::builtin();
        let row = rows.into_iter().find(|row| row.plural == "configmaps").unwrap();
        let objects = keys.iter().map(|key| {
            let (namespace, name) = key.split_once('/').unwrap();
            let object = json!({
                "apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"namespace": namespace, "name": name, "labels": {"name": name}},
            });
            let entry = Entry::read(&row, &encode(&object).into(), 0).unwrap();
            (Bytes::from(key.to_string()), Arc::new(entry))
        });
        (row.clone(), Snapshot::new(objects.collect(), 9))
    }

    /// Names of a page, the start of the next one, and what remains.
    type Shown = (Vec<String>, Option<String>, Option<usize>);

    fn ask(namespace: &str, selectors: &str, limit: usize, start: Option<&str>) -> Shown {
        let (row, snapshot) = snapshot(&["a/p", "b/p", "b/q", "b/r", "b/s", "c/p"]);
        let filter = Filter::new(&row, &row, namespace, &Query::parse(Some(selectors))).unwrap();
        let token = |start: &str| ContinueToken { revision: 9, start: start.to_owned() };
        let at = start.map_or(ReadAt::Latest, |start| ReadAt::Continue(token(start)));
        let cache = Arc::new(ResourceCache::new(row));
        let page = page(&cache, &snapshot, &filter, &ListOptions { at, limit });
        let names =
            page.entries.iter().map(|entry| format!("{}/{}", entry.namespace(), entry.name()));
        let next = page.next.map(|token| ContinueToken::decode(&token).unwrap().start);
        (names.collect(), next, page.remaining)
    }

    #[test]
    fn pages_follow_each_other() {
        let shown = |names: &[&str], next: Option<&str>, remaining| -> Shown {
            let names = names.iter().map(|name| name.to_string()).collect();
            (names, next.map(str::to_owned), remaining)
        };
        let label = "labelSelector=name%3Dp";
        let rows = [
            (ask("b", "", 0, None), shown(&["b/p", "b/q", "b/r", "b/s"], None, None)),
            (ask("b", "", 4, None), shown(&["b/p", "b/q", "b/r", "b/s"], None, None)),
            (ask("b", "", 3, None), shown(&["b/p", "b/q", "b/r"], Some("r\0"), Some(1))),
            (ask("b", "", 3, Some("r\0")), shown(&["b/s"], None, None)),
            (ask("", "", 2, None), shown(&["a/p", "b/p"], Some("b/p\0"), Some(4))),
            (ask("", "", 2, Some("b/p\0")), shown(&["b/q", "b/r"], Some("b/r\0"), Some(2))),
            // What follows need not match, and is not counted.
            (ask("b", label, 1, None), shown(&["b/p"], Some("p\0"), None)),
            (ask("b", label, 1, Some("p\0")), shown(&[], None, None)),
            (ask("", label, 5, None), shown(&["a/p", "b/p", "c/p"], None, None)),
            (ask("b", "fieldSelector=metadata.name%3Dq", 1, None), shown(&["b/q"], None, None)),
            // A token of another list selects nothing outside of this one.
            (ask("a", "", 2, Some("q\0")), shown(&[], None, None)),
        ];
        for (at, (found, expected)) in rows.into_iter().enumerate() {
            assert_eq!(found, expected, "row {at}");
        }
    }
}
