//! Changes that the ring has dropped, read again from the store's history.
//!
//! So a ring can be small, and a watcher that it overtakes need not list again. A replay ends as soon as the
//! ring has the rest. That always comes: the newest change that the ring has dropped is in the history too.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use store_contract::{Event, EventType, KeyRange, KeyValue, WatchItem, WatchRequest, Watcher};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::contents::node_field;
use super::ring::{BATCH_BYTES, BATCH_CHANGES};
use super::{Change, Cursor, Entry, Interest, Reflector, ResourceCache};

/// Replays that run at once. Each is a watch of the store, with its queue.
pub(super) const MAX_REPLAYS: usize = 64;

/// Time for which a replay waits for its turn, and for each answer of the store. After it the watcher gets 410.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);

/// Time after which a replay whose client does not read gives up its turn.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// The place of a watcher in the store's history.
#[derive(Clone, Debug)]
pub struct Position {
    /// The first revision that may have unread changes.
    pub revision: i64,
    /// The key, after the prefix, of the last change that was read in that revision.
    pub read_through: Option<Bytes>,
}

pub enum Replayed {
    /// At least one, all of the same revision.
    Changes(Vec<Arc<Change>>),
    /// The end: the ring has all further changes.
    Rejoined(Cursor),
}

pub struct Replay {
    reflector: Arc<Reflector>,
    cache: Arc<ResourceCache>,
    interest: Interest,
    /// The cursor that the ring has overtaken.
    overtaken: Cursor,
    watcher: Watcher,
    /// Set until the first revision has come, if a part of it was read from the ring.
    read_through: Option<Bytes>,
    /// The last revision that has come, and its unread events.
    revision: i64,
    events: VecDeque<Event>,
    _turn: OwnedSemaphorePermit,
}

/// A replay that waits for its client to read a batch. Nobody polls such a watch, so a timer ends it.
pub struct PausedReplay {
    replay: Arc<Mutex<Option<Box<Replay>>>>,
    _timer: AbortOnDropHandle<()>,
}

impl PausedReplay {
    pub fn new(replay: Box<Replay>) -> Self {
        let replay = Arc::new(Mutex::new(Some(replay)));
        let (shared, pause) = (replay.clone(), tokio::time::sleep(MAX_PAUSE));
        let timer = base::task::spawn(async move {
            pause.await;
            drop(shared.lock().map(|mut replay| replay.take()));
        });
        Self { replay, _timer: AbortOnDropHandle::new(timer) }
    }

    /// `None` if it has to be opened again.
    pub fn resume(self) -> Option<Box<Replay>> {
        self.replay.lock().ok()?.take()
    }
}

impl Replay {
    /// `None`, here and below, if the changes cannot be had and the watcher has to list again.
    pub async fn open(
        reflector: Arc<Reflector>,
        cache: Arc<ResourceCache>,
        interest: Interest,
        overtaken: Cursor,
        from: Position,
    ) -> Option<Self> {
        let revision = from.revision - 1;
        cache.rejoin(overtaken, revision).ok()?;
        let turn = reflector.replays.clone().acquire_owned();
        let _turn = timeout(STEP_TIMEOUT, turn).await.ok()?.ok()?;
        let range = KeyRange::prefix(cache.prefix().clone());
        let request = WatchRequest { range, start_revision: from.revision };
        let opened = timeout(STEP_TIMEOUT, reflector.source.store.watch(request)).await.ok()?;
        let watcher = opened.inspect_err(|error| tracing::debug!(%error, "no history")).ok()?;
        let (read_through, events) = (from.read_through, VecDeque::new());
        Some(Self {
            reflector,
            cache,
            interest,
            overtaken,
            watcher,
            read_through,
            revision,
            events,
            _turn,
        })
    }

    pub async fn next(&mut self) -> Option<Replayed> {
        loop {
            let changes = self.batch().await?;
            if !changes.is_empty() {
                return Some(Replayed::Changes(changes));
            }
            if self.read_through.is_none()
                && let Some(cursor) = self.cache.rejoin(self.overtaken, self.revision).ok()?
            {
                return Some(Replayed::Rejoined(cursor));
            }
            let item = timeout(STEP_TIMEOUT, self.watcher.items.recv()).await.ok()??;
            match item {
                WatchItem::Events { revision, events } => self.begin(revision, &events),
                WatchItem::Progress { .. } => {}
                WatchItem::Compacted { .. } => return None,
            }
        }
    }

    fn begin(&mut self, revision: i64, events: &[Event]) {
        let (read_through, cache) = (self.read_through.take(), &self.cache);
        let last_read = read_through
            .and_then(|key| events.iter().position(|event| cache.suffix(&event.kv.key) == key));
        let unread = events.iter().skip(last_read.map_or(0, |at| at + 1));
        let wanted = unread.filter(|event| self.interest.covers(&cache.suffix(&event.kv.key)));
        self.events = wanted.cloned().collect();
        self.revision = revision;
    }

    async fn batch(&mut self) -> Option<Vec<Arc<Change>>> {
        let (mut changes, mut bytes) = (Vec::new(), 0);
        while changes.len() < BATCH_CHANGES && bytes < BATCH_BYTES {
            let Some(event) = self.events.pop_front() else { break };
            // The oldest revision of a compacted history lacks the values that it has replaced.
            let is_put = event.event_type == EventType::Put;
            if event.prev_kv.is_none() && !(is_put && event.kv.version == 1) {
                return None;
            }
            let current = self.clear(is_put.then_some(&*event.kv)).await?;
            let previous = self.clear(event.prev_kv.as_deref()).await?;
            if current.iter().chain(&previous).any(|(_, value)| self.may_be_on_the_node(value)) {
                let key = self.cache.suffix(&event.kv.key);
                let change =
                    Change::new(self.revision, key, self.entry(current)?, self.entry(previous)?);
                bytes += change.weight();
                changes.push(Arc::new(change));
            }
        }
        Some(changes)
    }

    async fn clear(&self, state: Option<&KeyValue>) -> Option<Option<(KeyValue, Bytes)>> {
        let Some(kv) = state else { return Some(None) };
        let read = self.reflector.source.clear(kv.clone()).await.ok()?;
        Some(Some((read.kv, read.text?.clear)))
    }

    /// Spares thousands of kubelets that return at once the parsing of each other's pods. Every encoding
    /// of a built-in kind has a node's name as it is.
    fn may_be_on_the_node(&self, value: &[u8]) -> bool {
        let row = &self.cache.row;
        let Some(node) = self.interest.node(node_field(row)).filter(|_| row.custom.is_none())
        else {
            return true;
        };
        str::from_utf8(value).ok().is_none_or(|text| text.contains(node))
    }

    /// The ring had an older state in the place of one that cannot be read, so that ends the replay.
    fn entry(&self, state: Option<(KeyValue, Bytes)>) -> Option<Option<Arc<Entry>>> {
        state.map(|(kv, value)| self.cache.past_entry(&kv, &value)).transpose().ok()
    }
}
