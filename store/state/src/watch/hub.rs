//! The watch hub: registered watchers, and the delivery of each revision to them.
//!
//! Ordering: a revision's state is published before the hub is notified of it, and a watcher
//! becomes synced only under the hub's lock, when it has received everything up to the hub's
//! revision. So each watcher receives each revision once, in order.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use arc_swap::ArcSwap;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use super::catch_up::CatchUp;
use super::index::{Index, WatcherId};
use crate::mvcc::{Changes, State};
use crate::types::*;
use crate::{Progress, WATCH_CHANNEL_CAPACITY, Watcher};

/// Hasher for watcher ids. This module assigns them, so nobody can choose colliding ones.
#[derive(Debug, Default)]
struct IdHasher(u64);

impl Hasher for IdHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64(u64::from(*byte)));
    }

    fn write_u64(&mut self, id: u64) {
        // An odd factor spreads consecutive numbers over all bits.
        self.0 = (self.0 ^ id).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    }
}

/// Delivers the changes of one store.
#[derive(Debug)]
pub struct Hub {
    published: Arc<ArcSwap<State>>,
    inner: Mutex<Inner>,
    me: Weak<Hub>,
}

#[derive(Debug, Default)]
struct Inner {
    /// The last revision delivered to synced watchers.
    revision: i64,
    next_id: WatcherId,
    watchers: HashMap<WatcherId, Entry, BuildHasherDefault<IdHasher>>,
    index: Index,
    closed: bool,
    scratch: Vec<WatcherId>,
}

#[derive(Debug)]
struct Entry {
    range: KeyRange,
    sender: mpsc::Sender<WatchItem>,
    /// Revisions below this are not delivered.
    first: i64,
    synced: bool,
    /// A progress item is pending until the watcher has caught up.
    owes_progress: bool,
}

/// The events of one revision inside `range` as a watch item; `None` if there are none.
pub(super) fn item(range: &KeyRange, revision: i64, changes: &Changes) -> Option<WatchItem> {
    let inside = |event: &&Event| range.contains(&event.kv.key);
    let matching = changes.events.iter().filter(inside).count();
    let events = match matching {
        0 => return None,
        all if all == changes.events.len() => Arc::clone(&changes.events),
        _ => changes.events.iter().filter(inside).cloned().collect(),
    };
    Some(WatchItem::Events { revision, events })
}

impl Hub {
    pub fn new(published: Arc<ArcSwap<State>>) -> Arc<Self> {
        let revision = published.load().revision;
        let inner = Mutex::new(Inner { revision, ..Inner::default() });
        Arc::new_cyclic(|me| Self { published, inner, me: Weak::clone(me) })
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no code panics while it holds the watch hub")
    }

    pub(super) fn state(&self) -> Arc<State> {
        self.published.load_full()
    }

    /// Registers a watch. It ends when the receiver is dropped.
    pub fn watch(&self, request: WatchRequest) -> Watcher {
        let (sender, items) = mpsc::channel(WATCH_CHANNEL_CAPACITY);
        let mut inner = self.lock();
        let current = self.published.load().revision.max(inner.revision);
        let first = if request.start_revision > 0 { request.start_revision } else { current + 1 };
        let first = first + i64::from(failpoint!(ResumeOneLate) && first <= current);
        let synced = first > inner.revision;
        let id = inner.next_id;
        inner.next_id += 1;
        let mut catch_up = None;
        if !inner.closed {
            if synced {
                inner.index.insert(&request.range, id);
            } else {
                catch_up = Some(self.catch_up(id, request.range.clone(), first, sender.clone()));
            }
            let range = request.range;
            let entry = Entry { range, sender, first, synced, owes_progress: false };
            inner.watchers.insert(id, entry);
        }
        drop(inner);
        if let Some(catch_up) = catch_up {
            catch_up.start(&self.state());
        }
        let hub = Weak::clone(&self.me);
        let progress = Progress::new(move || {
            if let Some(hub) = hub.upgrade() {
                hub.request_progress(id);
            }
        });
        let registration = Registration { hub: Weak::clone(&self.me), id };
        Watcher::with_progress(current, items, progress, Some(Box::new(registration)))
    }

    fn catch_up(
        &self,
        id: WatcherId,
        range: KeyRange,
        next: i64,
        sender: mpsc::Sender<WatchItem>,
    ) -> CatchUp {
        CatchUp { hub: Weak::clone(&self.me), id, range, next, sender }
    }

    /// Delivers a published revision to the synced watchers of its keys. Never waits.
    pub fn notify(&self, revision: i64, changes: &Changes) {
        let mut inner = self.lock();
        inner.revision = revision;
        let mut found = std::mem::take(&mut inner.scratch);
        found.clear();
        for event in changes.events.iter() {
            inner.index.find(&event.kv.key, &mut found);
        }
        if changes.events.len() > 1 {
            found.sort_unstable();
            found.dedup();
        }
        for id in found.drain(..) {
            self.deliver(&mut inner, id, revision, changes);
        }
        inner.scratch = found;
    }

    fn deliver(&self, inner: &mut Inner, id: WatcherId, revision: i64, changes: &Changes) {
        let Some(entry) = inner.watchers.get(&id) else { return };
        if revision < entry.first {
            return;
        }
        let Some(item) = item(&entry.range, revision, changes) else { return };
        match entry.sender.try_send(item) {
            Ok(()) => {}
            Err(TrySendError::Full(_)) => self.fall_behind(inner, id, revision),
            Err(TrySendError::Closed(_)) => inner.remove(id),
        }
    }

    /// Makes a watcher catch up from `next`, because its channel is full.
    fn fall_behind(&self, inner: &mut Inner, id: WatcherId, next: i64) {
        let Some(entry) = inner.watchers.get_mut(&id) else { return };
        entry.synced = false;
        base::task::spawn(self.catch_up(id, entry.range.clone(), next, entry.sender.clone()).run());
        inner.index.remove(&entry.range, id);
    }

    pub(super) fn request_progress(&self, id: WatcherId) {
        let mut inner = self.lock();
        let revision = inner.revision;
        let published = self.published.load().revision;
        let Some(entry) = inner.watchers.get_mut(&id) else { return };
        if !entry.synced {
            entry.owes_progress = true;
            return;
        }
        let in_future = entry.first > published.max(revision) + 1;
        if in_future && !failpoint!(ProgressBeforeStart) {
            return;
        }
        if entry.first > revision + 1 && !in_future {
            // Its start revision is published, but the hub has not been notified of it yet.
            entry.owes_progress = true;
            let first = entry.first;
            return self.fall_behind(&mut inner, id, first);
        }
        match entry.sender.try_send(WatchItem::Progress { revision }) {
            Ok(()) => {}
            Err(TrySendError::Full(_)) => {
                entry.owes_progress = true;
                self.fall_behind(&mut inner, id, revision + 1);
            }
            Err(TrySendError::Closed(_)) => inner.remove(id),
        }
    }

    /// Makes a watcher synced that has received everything before `next`, unless there is more to
    /// read or a progress item to send first.
    pub(super) fn try_attach(&self, id: WatcherId, next: i64) -> Attach {
        let mut inner = self.lock();
        let revision = inner.revision;
        let Some(entry) = inner.watchers.get_mut(&id) else { return Attach::Done };
        if next <= revision {
            return Attach::Behind;
        }
        if std::mem::take(&mut entry.owes_progress) {
            return Attach::Progress(next - 1);
        }
        entry.synced = true;
        entry.first = next;
        let range = entry.range.clone();
        inner.index.insert(&range, id);
        Attach::Done
    }

    /// Number of watchers, and how many of them are not synced.
    pub fn watchers(&self) -> (usize, usize) {
        let inner = self.lock();
        let slow = inner.watchers.values().filter(|entry| !entry.synced).count();
        (inner.watchers.len(), slow)
    }

    /// Removes a watcher.
    pub(super) fn end(&self, id: WatcherId) {
        self.lock().remove(id);
    }

    /// Ends every watch: the channels close once drained.
    pub fn close(&self) {
        let mut inner = self.lock();
        inner.closed = true;
        inner.watchers.clear();
        inner.index = Index::default();
    }

    /// Restarts delivery after the whole state was replaced by a snapshot: every watcher catches
    /// up from history.
    pub fn reset(&self, revision: i64) {
        let mut inner = self.lock();
        let previous = std::mem::replace(&mut inner.revision, revision);
        let synced: Vec<WatcherId> =
            inner.watchers.iter().filter(|(_, entry)| entry.synced).map(|(id, _)| *id).collect();
        for id in synced {
            let first = inner.watchers.get(&id).map_or(0, |entry| entry.first);
            self.fall_behind(&mut inner, id, first.max(previous + 1));
        }
    }
}

/// A watcher's place in the hub, removed when this is dropped.
#[derive(Debug)]
struct Registration {
    hub: Weak<Hub>,
    id: WatcherId,
}

impl Drop for Registration {
    fn drop(&mut self) {
        if let Some(hub) = self.hub.upgrade() {
            hub.end(self.id);
        }
    }
}

/// Result of [`Hub::try_attach`].
pub(super) enum Attach {
    Done,
    Behind,
    Progress(i64),
}

impl Inner {
    fn remove(&mut self, id: WatcherId) {
        if let Some(entry) = self.watchers.remove(&id)
            && entry.synced
        {
            self.index.remove(&entry.range, id);
        }
    }
}
