//! The cache itself, compiled once for all kinds: its feeding task, its locks and its handlers.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use base::task::{BoxFuture, Panic};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::Span;

use super::feed::{Decoder, Event, Options, Source, Undecodable, follow_decoded};
use super::index::{AnyIndexer, Index};
use super::long_work::LongWork;
use super::object::{Delta, Object};
use super::terms::Postings;
use crate::ObjectKey;

type Callback = Box<dyn Fn(&Delta<dyn Object>) + Send + Sync>;

struct Handler {
    callback: Callback,
    /// Of the registration: tells the log whose handler this is.
    span: Span,
}

impl Handler {
    /// A panic would end the feeding task, and leave all readers with a cache that no longer changes.
    fn call(&self, kind: &str, delta: &Delta<dyn Object>) {
        if let Err(payload) = catch_unwind(AssertUnwindSafe(|| (self.callback)(delta))) {
            let key = delta.object().key();
            let error = Panic::from(payload);
            tracing::error!(parent: &self.span, kind, %key, %error, "change not handled");
        }
    }
}

/// A [`Cache`](super::Cache) without the type of its objects, for code that serves all kinds. Its methods have the
/// contracts of those of `Cache`. Clones share it.
#[derive(Clone)]
pub struct AnyCache(Arc<Shared>);

struct Shared {
    /// Name of the objects' type, for the log.
    kind: &'static str,
    index: RwLock<Index>,
    /// Locked while a change is applied and passed on, so that every handler gets every change once
    /// and in order. Locked before `index`, never after it.
    handlers: Mutex<Vec<Handler>>,
    /// Objects that exist, but have never decoded. A key leaves only after the index has changed.
    missing: Mutex<HashSet<ObjectKey>>,
    long_work: LongWork,
    synced: watch::Sender<bool>,
    position: watch::Sender<u64>,
}

/// A list that is under way. It shares the objects that have not changed with the cache.
#[derive(Default)]
struct Listed {
    objects: Vec<Arc<dyn Object>>,
    missing: HashSet<ObjectKey>,
}

impl AnyCache {
    pub(super) fn new(kind: &'static str) -> Self {
        Self(Arc::new(Shared {
            kind,
            index: RwLock::default(),
            handlers: Mutex::default(),
            missing: Mutex::default(),
            long_work: LongWork::default(),
            synced: watch::Sender::new(false),
            position: watch::Sender::new(0),
        }))
    }

    pub(super) fn start(
        kind: &'static str,
        source: Source,
        cancel: CancellationToken,
        decode: Decoder<Arc<dyn Object>>,
    ) -> Self {
        let cache = Self::new(kind);
        let fed = cache.clone();
        let mut listed = Listed::default();
        let apply = Box::new(move |event| fed.apply(event, &mut listed));
        let feed = follow_decoded(source, Options::default(), decode, apply);
        base::task::spawn(async move {
            cancel.run_until_cancelled(feed).await;
        });
        cache
    }

    fn apply(&self, event: Event<Arc<dyn Object>>, listed: &mut Listed) {
        match event {
            Event::ListStarted => *listed = Listed::default(),
            Event::Listed(object) => {
                let same = self.read(|index| index.same(&object).cloned());
                listed.objects.push(same.unwrap_or(object));
            }
            Event::ListedUndecodable(object) => {
                if let Some(last) = self.last_state(&object) {
                    listed.objects.push(last);
                } else {
                    self.lock_missing().insert(object.key.clone());
                    listed.missing.insert(object.key);
                }
            }
            Event::ListEnded => {
                let Listed { objects, missing } = std::mem::take(listed);
                self.replace(objects);
                *self.lock_missing() = missing;
            }
            Event::Changed(object) => {
                self.change(|index| index.upsert(object.clone()));
                self.clear_missing(&*object);
            }
            Event::ChangedUndecodable(object) if self.last_state(&object).is_some() => {}
            Event::ChangedUndecodable(object) => _ = self.lock_missing().insert(object.key),
            Event::Deleted(object) => {
                self.change(|index| index.remove(object.clone()));
                self.clear_missing(&*object);
            }
            Event::DeletedUndecodable(object) => {
                if let Some(last) = self.last_state(&object) {
                    self.change(|index| index.remove(last));
                }
                self.lock_missing().remove(&object.key);
            }
            Event::Reached(version) => _ = self.0.position.send_replace(version),
        }
    }

    fn clear_missing(&self, object: &dyn Object) {
        let mut missing = self.lock_missing();
        // A key costs two allocations.
        if !missing.is_empty() {
            missing.remove(&object.key());
        }
    }

    /// The object as it was last decoded. An earlier object of the same name does not count.
    fn last_state(&self, object: &Undecodable) -> Option<Arc<dyn Object>> {
        self.find(&object.key.namespace, &object.key.name)
            .filter(|known| known.metadata().uid.as_deref().unwrap_or_default() == object.uid)
    }

    pub fn find(&self, namespace: &str, name: &str) -> Option<Arc<dyn Object>> {
        self.read(|index| index.get(namespace, name).cloned())
    }

    pub fn list(&self) -> Vec<Arc<dyn Object>> {
        let index = self.read_index();
        let mut all = Vec::with_capacity(index.len());
        all.extend(index.iter().cloned());
        all
    }

    pub fn list_namespace(&self, namespace: &str) -> Vec<Arc<dyn Object>> {
        self.read(|index| index.namespace(namespace).cloned().collect())
    }

    pub fn missing(&self) -> Vec<ObjectKey> {
        self.lock_missing().iter().cloned().collect()
    }

    pub fn len(&self) -> usize {
        self.read(Index::len)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn synced(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut synced = self.0.synced.subscribe();
            // The sender lives in `self`, so the channel cannot close here.
            let _ = synced.wait_for(|synced| *synced).await;
        })
    }

    pub fn position(&self) -> watch::Receiver<u64> {
        self.0.position.subscribe()
    }

    pub fn is_synced(&self) -> bool {
        *self.0.synced.borrow()
    }

    pub fn on_change(&self, callback: Callback) {
        let handler = Handler { callback, span: Span::current() };
        let mut handlers = self.lock_handlers();
        self.0.long_work.run(self.len(), || {
            self.list()
                .into_iter()
                .for_each(|object| handler.call(self.0.kind, &Delta::Added(object)));
        });
        handlers.push(handler);
    }

    /// Stores the result of a complete list; from then on the cache is synced.
    pub(super) fn replace(&self, all: Vec<Arc<dyn Object>>) {
        self.0.long_work.run(all.len(), || self.change(|index| index.replace(all)));
        self.0.synced.send_replace(true);
    }

    fn change<D>(&self, apply: impl FnOnce(&mut Index) -> D)
    where
        D: IntoIterator<Item = Delta<dyn Object>>,
    {
        let handlers = self.lock_handlers();
        let deltas = apply(&mut self.write());
        for delta in deltas {
            handlers.iter().for_each(|handler| handler.call(self.0.kind, &delta));
        }
    }

    /// Builds the secondary index if this is its first use.
    pub(super) fn read_postings<T>(
        &self,
        indexer: AnyIndexer,
        read: impl FnOnce(&Postings<dyn Object>) -> T,
    ) -> T {
        let id = indexer.id;
        self.ensure_index(indexer);
        self.read(|index| read(index.postings(id).expect("an index stays once it is built")))
    }

    fn ensure_index(&self, indexer: AnyIndexer) {
        if self.read(|index| index.postings(indexer.id).is_none()) {
            self.0.long_work.run(self.len(), || self.write().build(indexer));
        }
    }

    fn read<T>(&self, read: impl FnOnce(&Index) -> T) -> T {
        read(&self.read_index())
    }

    fn read_index(&self) -> RwLockReadGuard<'_, Index> {
        self.0.long_work.lock(self.0.index.try_read(), || self.0.index.read())
    }

    fn write(&self) -> RwLockWriteGuard<'_, Index> {
        self.0.long_work.lock(self.0.index.try_write(), || self.0.index.write())
    }

    fn lock_missing(&self) -> MutexGuard<'_, HashSet<ObjectKey>> {
        self.0.missing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_handlers(&self) -> MutexGuard<'_, Vec<Handler>> {
        self.0.long_work.lock(self.0.handlers.try_lock(), || self.0.handlers.lock())
    }
}
