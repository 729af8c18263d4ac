//! The typed handle of a cache. It is compiled for each kind, so it only decodes and downcasts.

use std::any::type_name;
use std::marker::PhantomData;
use std::sync::Arc;

use base::task::BoxFuture;
use kube::{Api, Resource};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::feed::{Config, Decoded, Source};
use super::object::{Delta, Object, downcast, downcast_all};
use super::untyped::AnyCache;
use crate::{Decode, ObjectKey};

/// A cache of one kind, kept up to date by a task. Clones share it.
pub struct Cache<K> {
    pub(super) untyped: AnyCache,
    kind: PhantomData<fn() -> K>,
}

impl<K> Clone for Cache<K> {
    fn clone(&self) -> Self {
        Self::from_untyped(self.untyped.clone())
    }
}

impl<K> Default for Cache<K> {
    fn default() -> Self {
        Self::from_untyped(AnyCache::new(type_name::<K>()))
    }
}

impl<K: Resource + Object + Decode> Cache<K> {
    /// Starts the task that feeds the cache; it ends with `cancel`. Must be called within a tokio
    /// runtime. Returns at once: await [`Cache::synced`] before relying on the content.
    pub fn start(api: Api<K>, config: Config, cancel: CancellationToken) -> Self {
        Self::start_pruned(api, config, cancel, |_| {})
    }

    /// As `start`, but `prune` removes unused fields from each object before it is stored or passed
    /// on. It must keep the metadata's name, namespace, uid, resourceVersion and owners.
    pub fn start_pruned(
        api: Api<K>,
        config: Config,
        cancel: CancellationToken,
        prune: fn(&mut K),
    ) -> Self {
        Self::start_from(Source::from_api(api, config), cancel, prune)
    }

    /// As `start_pruned`, without an `Api`, whose construction is compiled for each kind.
    pub fn start_from(source: Source, cancel: CancellationToken, prune: fn(&mut K)) -> Self {
        let decode = move |json: &str| {
            let mut object = K::decode(json)?;
            let version = object.meta().resource_version.clone();
            prune(&mut object);
            Ok(Decoded { object: Arc::new(object) as Arc<dyn Object>, version })
        };
        Self::from_untyped(AnyCache::start(type_name::<K>(), source, cancel, Box::new(decode)))
    }
}

impl<K: Object> Cache<K> {
    /// A cache with fixed content and no feeding task, for tests.
    pub fn of(objects: impl IntoIterator<Item = K>) -> Self {
        let cache = Self::default();
        let objects = objects.into_iter().map(|object| Arc::new(object) as Arc<dyn Object>);
        cache.untyped.replace(objects.collect());
        cache
    }

    pub fn get(&self, key: &ObjectKey) -> Option<Arc<K>> {
        self.find(&key.namespace, &key.name)
    }

    /// As `get`, by namespace and name. The namespace of a cluster-scoped object is empty.
    pub fn find(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        self.untyped.find(namespace, name).map(downcast)
    }

    /// All objects, in no particular order.
    pub fn list(&self) -> Vec<Arc<K>> {
        downcast_all(self.untyped.list())
    }

    /// The objects of one namespace, sorted by name.
    pub fn list_namespace(&self, namespace: &str) -> Vec<Arc<K>> {
        downcast_all(self.untyped.list_namespace(namespace))
    }

    /// Calls `handler` for every object now in the cache (as `Added`), then for every change, in
    /// order. Handlers run on the feeding task: they must be quick and must not block. They may
    /// read caches, including this one, which then contains at least the reported change. They must
    /// not register handlers on this cache. One that panics misses that change; the others get it.
    pub fn on_change(&self, handler: impl Fn(&Delta<K>) + Send + Sync + 'static) {
        self.untyped.on_change(Box::new(move |delta| handler(&delta.typed())));
    }
}

impl<K> Cache<K> {
    /// The inverse of [`Cache::into_untyped`]. Reads panic if the objects have another type than `K`.
    pub fn from_untyped(untyped: AnyCache) -> Self {
        Self { untyped, kind: PhantomData }
    }

    pub fn into_untyped(self) -> AnyCache {
        self.untyped
    }

    /// The objects that exist, but are not in the cache because they have never decoded. Handlers are not told of them.
    pub fn missing(&self) -> Vec<ObjectKey> {
        self.untyped.missing()
    }

    pub fn len(&self) -> usize {
        self.untyped.len()
    }

    pub fn is_empty(&self) -> bool {
        self.untyped.is_empty()
    }

    /// Returns once the first complete list is in the cache and was passed to the handlers. Never
    /// returns if the feeding task is cancelled before that: race it against the same token.
    pub fn synced(&self) -> BoxFuture<'_, ()> {
        self.untyped.synced()
    }

    /// The resourceVersion up to which the cache is complete, for waiting until it has a write.
    pub fn position(&self) -> watch::Receiver<u64> {
        self.untyped.position()
    }

    pub fn is_synced(&self) -> bool {
        self.untyped.is_synced()
    }
}
