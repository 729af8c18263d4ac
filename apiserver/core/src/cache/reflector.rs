//! The task that watches the store and fills every cache.

use std::collections::HashMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use base::memory::Budget;
use base::task::BoxFuture;
use bytes::Bytes;
use store_contract::{
    Event, EventType, KeyRange, KeyValue, RangeRequest, WATCH_CHANNEL_CAPACITY, WatchItem,
    WatchRequest, Watcher,
};
use tokio::sync::{Mutex, Semaphore, mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::allowance::Shares;
use super::contents::Contents;
use super::forms::FormStore;
use super::growth::Growth;
use super::replay::MAX_REPLAYS;
use super::retention::{self, Aging};
use super::{Clear, Loading, ResourceCache, Source};
use crate::compaction;

/// Prefix of all keys of the apiserver.
const REGISTRY: &str = "/registry/";

/// Keys per range request while loading; limits the size of one response of a remote store.
const LOAD_PAGE: i64 = 10_000;

/// Pause before a restart after an error of the store.
const RESTART_PAUSE: Duration = Duration::from_millis(200);

/// Commands in the queue of the reflector's task. Further senders wait.
const COMMANDS: usize = 1;

/// Caches by storage prefix with the trailing slash.
pub type Caches = HashMap<Bytes, Arc<ResourceCache>>;

#[derive(Debug, thiserror::Error)]
pub enum ReflectorError {
    #[error("cannot load the registry: {0}")]
    Load(store_contract::Error),
    #[error("cannot watch the store: {0}")]
    Watch(store_contract::Error),
    #[error("the store's watch was interrupted during the load of a resource")]
    Interrupted,
    #[error("the apiserver is stopping")]
    Stopped,
}

/// Makes new caches visible to requests.
type Publish = Box<dyn FnOnce() + Send>;

/// Work that the reflector's task does between two revisions.
enum Command {
    /// Notes changes for a load from now on. The answer is the revision before the first of them.
    Follow { loading: Weak<Loading>, revision: oneshot::Sender<i64> },
    Replace {
        caches: Caches,
        loaded: Arc<Loading>,
        publish: Publish,
        done: oneshot::Sender<Result<(), ReflectorError>>,
    },
}

/// A key and its new state; absent when it was deleted.
pub(super) type KeyChange = (Bytes, Option<Clear>);

/// End of the store's watch.
#[derive(Debug, PartialEq, Eq)]
enum Interrupted {
    /// Its history is gone: the caches are loaded again.
    Compacted,
    /// A lost value is back, which no event tells: the caches are loaded again.
    Repaired,
    /// It can go on from where the caches are.
    Closed,
}

pub struct Reflector {
    pub(super) source: Source,
    shares: Shares,
    pub(super) replays: Arc<Semaphore>,
    pub growth: Growth,
    caches: ArcSwap<Caches>,
    revision: watch::Sender<i64>,
    /// The revision to which the apiservers have compacted the store.
    compacted: AtomicI64,
    commands: mpsc::Sender<Command>,
    /// Locked by the task while it runs.
    waiting: Mutex<mpsc::Receiver<Command>>,
}

impl Reflector {
    /// `quota` is that of the store, in bytes.
    pub fn new(source: Source, caches: Caches, budget: Budget, quota: u64) -> Self {
        let (commands, waiting) = mpsc::channel(COMMANDS);
        Self {
            source,
            shares: Shares::of(budget),
            replays: Arc::new(Semaphore::new(MAX_REPLAYS)),
            growth: Growth::new(quota, budget),
            caches: ArcSwap::from_pointee(caches),
            revision: watch::Sender::new(0),
            compacted: AtomicI64::new(0),
            commands,
            waiting: Mutex::new(waiting),
        }
    }

    pub fn forms(&self) -> &FormStore {
        &self.shares.forms
    }

    pub fn caches(&self) -> Arc<Caches> {
        self.caches.load_full()
    }

    /// Loads new caches for `replace_caches`. This runs in the caller's task, and the other caches go on.
    pub async fn load_caches(&self, caches: Caches) -> Result<Arc<Loading>, ReflectorError> {
        let loading = Arc::new(Loading::new(caches));
        let (revision, followed) = oneshot::channel();
        let command = Command::Follow { loading: Arc::downgrade(&loading), revision };
        self.commands.send(command).await.map_err(|_| ReflectorError::Stopped)?;
        let revision = followed.await.map_err(|_| ReflectorError::Stopped)?;
        for (prefix, cache) in &loading.caches {
            let mut objects = Contents::new(&cache.row);
            let load = |stored: Clear| cache.load(&mut objects, &stored, &self.shares);
            self.read(KeyRange::prefix(prefix.clone()), revision, load).await?;
            cache.reset(objects, revision);
        }
        Ok(loading)
    }

    /// Fills these caches from now on, and no others. New ones have to be among the `loaded`. Watches of those that
    /// are gone end.
    ///
    /// `publish` runs when all caches are current, before any is retired and before any further revision is
    /// applied. So a cache that is looked up after the wait for a revision has that revision.
    pub async fn replace_caches(
        &self,
        caches: Caches,
        loaded: Arc<Loading>,
        publish: Publish,
    ) -> Result<(), ReflectorError> {
        let (done, replaced) = oneshot::channel();
        let sent = self.commands.send(Command::Replace { caches, loaded, publish, done }).await;
        sent.map_err(|_| ReflectorError::Stopped)?;
        replaced.await.unwrap_or(Err(ReflectorError::Stopped))
    }

    /// The revision up to which all caches are complete.
    pub fn revision(&self) -> i64 {
        *self.revision.borrow()
    }

    /// The oldest revision that lists may show. The caches may have older ones, but then a list
    /// would expire at one apiserver and go on at another.
    pub fn compacted(&self) -> i64 {
        self.compacted.load(Ordering::Relaxed)
    }

    /// Waits until all caches have everything up to `revision`; `false` on timeout.
    pub async fn reached(&self, revision: i64, timeout: Duration) -> bool {
        let mut announced = self.revision.subscribe();
        let reached = announced.wait_for(|current| *current >= revision);
        matches!(tokio::time::timeout(timeout, reached).await, Ok(Ok(_)))
    }

    /// Loads all caches and opens the watch that continues from that revision.
    pub async fn start(&self) -> Result<Watcher, ReflectorError> {
        let revision = loop {
            match self.load().await {
                // By another server, during a long load.
                Err(ReflectorError::Load(store_contract::Error::Compacted { .. })) => {
                    tracing::warn!("the store was compacted while it was loaded; loading again");
                }
                loaded => break loaded?,
            }
        };
        let watcher = self.watch_after(revision).await?;
        self.revision.send_replace(revision);
        Ok(watcher)
    }

    async fn watch_after(&self, revision: i64) -> Result<Watcher, ReflectorError> {
        let request =
            WatchRequest { range: KeyRange::prefix(Bytes::new()), start_revision: revision + 1 };
        self.source.store.watch(request).await.map_err(ReflectorError::Watch)
    }

    /// The watch that continues from where the caches are, after a lost connection. Clients' watches
    /// go on.
    async fn resume(&self, interrupted: &Interrupted) -> Result<Watcher, ReflectorError> {
        if *interrupted == Interrupted::Closed {
            let revision = self.revision();
            if self.read_compaction(0).await? >= revision {
                return self.watch_after(revision).await;
            }
            tracing::warn!("the store has gone back in time, as after a restore");
        }
        self.start().await
    }

    /// Loads every cache at one revision. Each value is dropped as soon as it has its entry.
    async fn load(&self) -> Result<i64, ReflectorError> {
        let caches = self.caches();
        let mut loaded: HashMap<Bytes, Contents> = HashMap::new();
        let revision = self
            .read(KeyRange::prefix(REGISTRY), 0, |stored| {
                if let Some(cache) = cache_of(&caches, &stored.kv.key) {
                    let objects = loaded.entry(cache.prefix().clone());
                    let objects = objects.or_insert_with(|| Contents::new(&cache.row));
                    cache.load(objects, &stored, &self.shares);
                }
            })
            .await?;
        self.compacted.store(0, Ordering::Relaxed);
        self.read_compaction(revision).await?;
        self.growth.note_change_at(revision);
        for (prefix, cache) in caches.iter() {
            let objects = loaded.remove(prefix).unwrap_or_else(|| Contents::new(&cache.row));
            cache.reset(objects, revision);
        }
        Ok(revision)
    }

    /// Reads what is compacted at a revision (0: the newest), which is returned.
    async fn read_compaction(&self, revision: i64) -> Result<i64, ReflectorError> {
        let key = KeyRange::single(compaction::KEY);
        self.read(key, revision, |stored| self.note_compaction(&stored.kv)).await
    }

    fn note_compaction(&self, kv: &KeyValue) {
        // Without the value, lists of old revisions only expire a round later.
        if let Ok(value) = kv.value.read() {
            self.compacted.fetch_max(compaction::revision_of(&value), Ordering::Relaxed);
        }
    }

    /// Reads a range at a revision (0: the newest), which is returned.
    async fn read(
        &self,
        mut range: KeyRange,
        mut revision: i64,
        mut take: impl FnMut(Clear),
    ) -> Result<i64, ReflectorError> {
        loop {
            let request = RangeRequest {
                range: range.clone(),
                limit: LOAD_PAGE,
                revision,
                ..RangeRequest::default()
            };
            let answer = self.source.store.range(request).await.map_err(ReflectorError::Load)?;
            if revision == 0 {
                revision = answer.header.revision;
            }
            let last = answer.kvs.last().map(|kv| kv.key.clone());
            for kv in answer.kvs {
                take(self.source.clear(kv).await.map_err(ReflectorError::Load)?);
                // The store's tasks share the threads, and have deadlines.
                tokio::task::coop::consume_budget().await;
            }
            match last {
                Some(key) if answer.more => range.key = [&key[..], b"\0"].concat().into(),
                _ => return Ok(revision),
            }
        }
    }

    /// `loads` are those that have seen every event since their start.
    async fn perform(&self, command: Command, loads: &mut Vec<Weak<Loading>>) {
        loads.retain(|loading| loading.strong_count() > 0);
        match command {
            Command::Follow { loading, revision } => {
                loads.push(loading);
                let _ = revision.send(self.revision());
            }
            Command::Replace { caches, loaded, publish, done } => {
                let followed = loads.iter().position(|it| it.ptr_eq(&Arc::downgrade(&loaded)));
                let replaced = match followed {
                    Some(at) => {
                        loads.swap_remove(at);
                        self.replace(caches, &loaded, publish).await
                    }
                    None => Err(ReflectorError::Interrupted),
                };
                // If nobody waits for the answer any more, the caches are replaced all the same.
                let _ = done.send(replaced);
            }
        }
    }

    /// Brings the loaded caches to the revision that the others have reached, and puts them to use.
    async fn replace(
        &self,
        caches: Caches,
        loaded: &Loading,
        publish: Publish,
    ) -> Result<(), ReflectorError> {
        let (present, revision) = (self.caches(), self.revision());
        let is_in = |all: &Caches, prefix: &Bytes, cache: &Arc<ResourceCache>| {
            all.get(prefix).is_some_and(|known| Arc::ptr_eq(known, cache))
        };
        let is_filled = caches.iter().all(|(prefix, cache)| {
            is_in(&present, prefix, cache) || is_in(&loaded.caches, prefix, cache)
        });
        if !is_filled {
            return Err(ReflectorError::Interrupted);
        }
        for event in loaded.take_missed() {
            let Some(cache) = cache_of(&loaded.caches, &event.kv.key) else { continue };
            let change = self.key_change(&event).await.map_err(ReflectorError::Load)?;
            cache.apply(revision, &[change], &self.shares);
            // These changes are merged and out of order, so no watch or list may go back before them.
            cache.shorten_ring(|ring| ring.reset(revision));
            tokio::task::coop::consume_budget().await;
        }
        publish();
        for (_, gone) in present.iter().filter(|(prefix, cache)| !is_in(&caches, prefix, cache)) {
            gone.retire(revision);
        }
        self.caches.store(Arc::new(caches));
        Ok(())
    }

    /// Applies the store's events until cancelled. After an interruption it goes on, or loads again if
    /// history was lost.
    pub fn run(
        self: Arc<Self>,
        mut watcher: Watcher,
        cancel: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut commands = self.waiting.lock().await;
            loop {
                let interrupted = tokio::select! {
                    () = cancel.cancelled() => return refuse_all(&mut commands),
                    interrupted = self.follow(&mut watcher, &mut commands) => interrupted,
                };
                tracing::warn!(?interrupted, "the store's watch ended; it is opened again");
                watcher = loop {
                    tokio::select! {
                        () = cancel.cancelled() => return refuse_all(&mut commands),
                        () = tokio::time::sleep(RESTART_PAUSE) => {}
                    }
                    match self.resume(&interrupted).await {
                        Ok(watcher) => break watcher,
                        Err(error) => tracing::warn!(%error, "the registry is not readable yet"),
                    }
                };
            }
        })
    }

    async fn follow(
        &self,
        watcher: &mut Watcher,
        commands: &mut mpsc::Receiver<Command>,
    ) -> Interrupted {
        let mut aging = Aging::new();
        // An interruption forgets them, because events may be lost.
        let mut loads: Vec<Weak<Loading>> = Vec::new();
        loop {
            let item = tokio::select! {
                item = watcher.items.recv() => item,
                () = aging.due() => {
                    if self.caches().values().any(|cache| cache.has_repaired()) {
                        return Interrupted::Repaired;
                    }
                    self.caches().values().for_each(|cache| cache.age_indexes());
                    aging.age(&self.caches(), self.revision(), &self.shares.changes);
                    self.shares.forms.start_maintenance();
                    continue;
                }
                Some(command) = commands.recv() => {
                    self.perform(command, &mut loads).await;
                    continue;
                }
            };
            let Some(item) = item else { return Interrupted::Closed };
            // Waiting for each, it would yield after a few, and fall behind among thousands of tasks.
            let ready = std::iter::from_fn(|| watcher.items.try_recv().ok());
            let items: Vec<_> =
                [item].into_iter().chain(ready).take(WATCH_CHANNEL_CAPACITY).collect();
            for item in items {
                if let WatchItem::Events { events, .. } = &item {
                    loads.iter().filter_map(Weak::upgrade).for_each(|loading| loading.note(events));
                }
                if let Err(interrupted) = self.take(item).await {
                    return interrupted;
                }
            }
        }
    }

    async fn take(&self, item: WatchItem) -> Result<(), Interrupted> {
        match item {
            WatchItem::Events { revision, events } => {
                // The change is asked for again, instead of losing the object.
                if let Err(error) = self.apply(revision, &events).await {
                    tracing::warn!(%error, "a change cannot be read or decrypted yet");
                    return Err(Interrupted::Closed);
                }
                self.revision.send_replace(revision);
            }
            WatchItem::Progress { revision } => {
                self.revision.send_if_modified(|current| {
                    let newer = revision > *current;
                    *current = revision.max(*current);
                    newer
                });
            }
            WatchItem::Compacted { .. } => return Err(Interrupted::Compacted),
        }
        Ok(())
    }

    async fn key_change(&self, event: &Event) -> Result<KeyChange, store_contract::Error> {
        let stored = match event.event_type {
            EventType::Put => Some(self.source.clear(KeyValue::clone(&event.kv)).await?),
            EventType::Delete => None,
        };
        Ok((event.kv.key.clone(), stored))
    }

    async fn apply(&self, revision: i64, events: &[Event]) -> Result<(), store_contract::Error> {
        let caches = self.caches();
        // One revision rarely changes more than one or two resources.
        let mut touched: Vec<(&Arc<ResourceCache>, Vec<KeyChange>)> = Vec::new();
        for event in events {
            if event.kv.key == compaction::KEY {
                self.note_compaction(&event.kv);
                continue;
            }
            self.growth.note(event);
            let Some(cache) = cache_of(&caches, &event.kv.key) else { continue };
            let change = self.key_change(event).await?;
            match touched.iter_mut().find(|(known, _)| Arc::ptr_eq(known, cache)) {
                Some((_, changes)) => changes.push(change),
                None => touched.push((cache, vec![change])),
            }
        }
        // Before, so that watchers find even a revision that is larger than the share.
        retention::make_room(&caches, &self.shares.changes);
        for (cache, changes) in touched {
            cache.apply(revision, &changes, &self.shares);
        }
        Ok(())
    }
}

/// Ends the wait of every sender, also of one whose command is queued.
fn refuse_all(commands: &mut mpsc::Receiver<Command>) {
    commands.close();
    while commands.try_recv().is_ok() {}
}

/// The cache of a key, whose prefix is like `/registry/pods/` or `/registry/services/specs/`.
pub(super) fn cache_of<'c>(caches: &'c Caches, key: &[u8]) -> Option<&'c Arc<ResourceCache>> {
    let slashes = key.iter().enumerate().filter(|(_, byte)| **byte == b'/');
    slashes.skip(2).take(2).find_map(|(at, _)| caches.get(&key[..=at]))
}
