//! The resource versions that an injected fault has made too old. Pure.
//!
//! A real compaction would do the same, but to every client and resource, and so to the test too.

use std::collections::BTreeMap;

/// Pairs of user and resource that are remembered; a suite can make up both without end.
const MAX_READERS: usize = 4096;

/// One user's view of one resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reader {
    pub user: String,
    pub group: String,
    pub resource: String,
}

#[derive(Default)]
struct History {
    /// The oldest revision that is still served.
    oldest: i64,
    /// The revision of the latest stale list.
    stale: Option<i64>,
}

#[derive(Default)]
pub struct Expiries(BTreeMap<Reader, History>);

impl Expiries {
    /// Makes all revisions before `oldest` too old, for good.
    pub fn expire(&mut self, reader: Reader, oldest: i64) {
        if self.0.len() < MAX_READERS || self.0.contains_key(&reader) {
            let history = self.0.entry(reader).or_default();
            *history = History { oldest: history.oldest.max(oldest), stale: None };
        }
    }

    /// A stale list stands for another server, which is behind and so can go on from the list's revision. Otherwise
    /// a client whose lists are all stale could never watch again.
    pub fn note_stale_list(&mut self, reader: &Reader, revision: i64) {
        if let Some(history) = self.0.get_mut(reader) {
            history.stale = Some(revision);
        }
    }

    /// Returns the oldest revision that is served, if `revision` is too old.
    pub fn oldest_if_expired(&self, reader: &Reader, revision: i64) -> Option<i64> {
        let history = self.0.get(reader)?;
        (revision < history.oldest && history.stale != Some(revision)).then_some(history.oldest)
    }
}
