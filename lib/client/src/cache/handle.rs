//! Cache handle: reads, and registration of change handlers.

use std::any::TypeId;
use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};

use base::task::Panic;
use kube::{Api, Resource};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::Span;

use super::feed::{Config, Event, follow};
use super::index::{Delta, Index};
use super::long_work::LongWork;
use super::lookup::Indexer;
use super::terms::Postings;
use crate::{Decode, ObjectKey};

type Callback<K> = Box<dyn Fn(&Delta<K>) + Send + Sync>;

struct Handler<K> {
    callback: Callback<K>,
    /// Of the registration: tells the log whose handler this is.
    span: Span,
}

impl<K: Resource> Handler<K> {
    /// A panic would end the feeding task, and leave all readers with a cache that no longer changes.
    fn call(&self, delta: &Delta<K>) {
        if let Err(payload) = catch_unwind(AssertUnwindSafe(|| (self.callback)(delta))) {
            let (key, error) = (ObjectKey::of(&**delta.object()), Panic::from(payload));
            let kind = std::any::type_name::<K>();
            tracing::error!(parent: &self.span, kind, %key, %error, "change not handled");
        }
    }
}

/// A cache of one kind, kept up to date by a task. Clones share it.
pub struct Cache<K>(Arc<Shared<K>>);

struct Shared<K> {
    index: RwLock<Index<K>>,
    /// Locked while a change is applied and passed on, so that every handler gets every change once
    /// and in order. Locked before `index`, never after it.
    handlers: Mutex<Vec<Handler<K>>>,
    long_work: LongWork,
    synced: watch::Sender<bool>,
    position: watch::Sender<u64>,
}

impl<K> Clone for Cache<K> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K: Resource> Default for Cache<K> {
    fn default() -> Self {
        Self(Arc::new(Shared {
            index: RwLock::default(),
            handlers: Mutex::default(),
            long_work: LongWork::default(),
            synced: watch::Sender::new(false),
            position: watch::Sender::new(0),
        }))
    }
}

impl<K: Resource> Cache<K> {
    /// Starts the task that feeds the cache; it ends with `cancel`. Must be called within a tokio
    /// runtime. Returns at once: await [`Cache::synced`] before relying on the content.
    pub fn start(api: Api<K>, config: Config, cancel: CancellationToken) -> Self
    where
        K: Clone + Debug + Decode + Send + Sync + 'static,
    {
        Self::start_pruned(api, config, cancel, |_| {})
    }

    /// As `start`, but `prune` removes unused fields from each object before it is stored or passed
    /// on. It must keep the metadata's name, namespace, uid, resourceVersion and owners.
    pub fn start_pruned(
        api: Api<K>,
        config: Config,
        cancel: CancellationToken,
        prune: fn(&mut K),
    ) -> Self
    where
        K: Clone + Debug + Decode + Send + Sync + 'static,
    {
        let cache = Self::default();
        let (fed, mut listed) = (cache.clone(), Vec::new());
        let feed = follow(api, config, move |event| fed.apply(event, prune, &mut listed));
        tokio::spawn(cancel.run_until_cancelled_owned(feed));
        cache
    }

    /// `listed` is the list under way. It shares the objects that have not changed with the cache.
    fn apply(&self, event: Event<K>, prune: fn(&mut K), listed: &mut Vec<Arc<K>>) {
        let pruned = |mut object: K| {
            prune(&mut object);
            Arc::new(object)
        };
        match event {
            Event::ListStarted => listed.clear(),
            Event::Listed(object) => {
                let same = self.read(|index| index.same(&object).cloned());
                listed.push(same.unwrap_or_else(|| pruned(object)));
            }
            Event::ListEnded => self.replace(std::mem::take(listed)),
            Event::Changed(object) => {
                let object = pruned(object);
                self.change(|index| index.upsert(object));
            }
            Event::Deleted(object) => {
                let object = pruned(object);
                self.change(|index| index.remove(object));
            }
            Event::Reached(version) => _ = self.0.position.send_replace(version),
        }
    }

    /// A cache with fixed content and no feeding task, for tests.
    pub fn of(objects: impl IntoIterator<Item = K>) -> Self {
        let cache = Self::default();
        cache.replace(objects.into_iter().map(Arc::new).collect());
        cache
    }

    pub fn get(&self, key: &ObjectKey) -> Option<Arc<K>> {
        self.find(&key.namespace, &key.name)
    }

    /// As `get`, by namespace and name. The namespace of a cluster-scoped object is empty.
    pub fn find(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        self.read(|index| index.get(namespace, name).cloned())
    }

    /// All objects, in no particular order.
    pub fn list(&self) -> Vec<Arc<K>> {
        self.read(|index| index.iter().cloned().collect())
    }

    /// The objects of one namespace, sorted by name.
    pub fn list_namespace(&self, namespace: &str) -> Vec<Arc<K>> {
        self.read(|index| index.namespace(namespace).cloned().collect())
    }

    pub fn len(&self) -> usize {
        self.read(Index::len)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns once the first complete list is in the cache and was passed to the handlers. Never
    /// returns if the feeding task is cancelled before that: race it against the same token.
    pub async fn synced(&self) {
        let mut synced = self.0.synced.subscribe();
        // The sender lives in `self`, so the channel cannot close here.
        let _ = synced.wait_for(|synced| *synced).await;
    }

    /// The resourceVersion up to which the cache is complete, for waiting until it has a write.
    pub fn position(&self) -> watch::Receiver<u64> {
        self.0.position.subscribe()
    }

    pub fn is_synced(&self) -> bool {
        *self.0.synced.borrow()
    }

    /// Calls `handler` for every object now in the cache (as `Added`), then for every change, in
    /// order. Handlers run on the feeding task: they must be quick and must not block. They may
    /// read caches, including this one, which then contains at least the reported change. They must
    /// not register handlers on this cache. One that panics misses that change; the others get it.
    pub fn on_change(&self, handler: impl Fn(&Delta<K>) + Send + Sync + 'static) {
        self.add_handler(Handler { callback: Box::new(handler), span: Span::current() });
    }

    fn add_handler(&self, handler: Handler<K>) {
        let mut handlers = self.lock_handlers();
        self.0.long_work.run(self.len(), || {
            self.list().into_iter().for_each(|object| handler.call(&Delta::Added(object)));
        });
        handlers.push(handler);
    }

    /// Stores the result of a complete list; from then on the cache is synced.
    fn replace(&self, all: Vec<Arc<K>>) {
        self.0.long_work.run(all.len(), || self.change(|index| index.replace(all)));
        self.0.synced.send_replace(true);
    }

    fn change<D>(&self, apply: impl FnOnce(&mut Index<K>) -> D)
    where
        D: IntoIterator<Item = Delta<K>>,
    {
        let handlers = self.lock_handlers();
        let deltas = apply(&mut self.write());
        for delta in deltas {
            handlers.iter().for_each(|handler| handler.call(&delta));
        }
    }

    /// Builds the secondary index if this is its first use.
    pub(super) fn read_postings<F: Indexer<K>, T>(
        &self,
        terms: F,
        read: impl FnOnce(&Postings<K>) -> T,
    ) -> T {
        const { assert!(size_of::<F>() == 0, "an index is known by the type of its function") };
        let id = TypeId::of::<F>();
        if self.read(|index| index.postings(id).is_none()) {
            self.0.long_work.run(self.len(), || self.write().build(terms));
        }
        self.read(|index| read(index.postings(id).expect("an index stays once it is built")))
    }

    fn read<T>(&self, read: impl FnOnce(&Index<K>) -> T) -> T {
        read(&self.read_index())
    }

    fn read_index(&self) -> RwLockReadGuard<'_, Index<K>> {
        self.0.long_work.lock(self.0.index.try_read(), || self.0.index.read())
    }

    fn write(&self) -> RwLockWriteGuard<'_, Index<K>> {
        self.0.long_work.lock(self.0.index.try_write(), || self.0.index.write())
    }

    fn lock_handlers(&self) -> MutexGuard<'_, Vec<Handler<K>>> {
        self.0.long_work.lock(self.0.handlers.try_lock(), || self.0.handlers.lock())
    }
}
