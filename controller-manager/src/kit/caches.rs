//! Caches by type, each started at its first use.

use std::any::TypeId;
use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use client::cache::{AnyCache, Config as Selection, Object, Source};
use client::{Cache, Decode, ResourceType};
use kube::Client;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::lock;
use crate::objects::Light;

/// A kind that a cache can hold.
pub trait Cached: Light + Clone + Debug + Decode + Send + Sync + 'static {
    /// The namespace whose objects the cache holds; empty for all.
    const NAMESPACE: &'static str = "";
    /// The field selector of the objects that the cache holds.
    const FIELDS: Option<&'static str> = None;
}

/// A [`Cached`] type as a value, for code that is compiled once for all kinds.
pub struct CachedKind {
    id: fn() -> TypeId,
    resource: fn() -> ResourceType,
    namespace: &'static str,
    fields: Option<&'static str>,
    start: fn(Source, CancellationToken) -> AnyCache,
}

impl CachedKind {
    pub fn of<K: Cached>() -> &'static Self {
        &const {
            Self {
                id: TypeId::of::<K>,
                resource: ResourceType::of::<K>,
                namespace: K::NAMESPACE,
                fields: K::FIELDS,
                start: |source, cancel| {
                    Cache::<K>::start_from(source, cancel, |_| {}).into_untyped()
                },
            }
        }
    }

    pub fn resource(&self) -> ResourceType {
        (self.resource)()
    }
}

/// An object of any [`Cached`] type.
pub trait CachedObject: Object {
    fn cached_kind(&self) -> &'static CachedKind;
}

impl<K: Cached> CachedObject for K {
    fn cached_kind(&self) -> &'static CachedKind {
        CachedKind::of::<K>()
    }
}

impl dyn CachedObject {
    pub fn namespace(&self) -> &str {
        <dyn Object>::namespace(self)
    }

    pub fn name(&self) -> &str {
        <dyn Object>::name(self)
    }

    pub fn uid(&self) -> &str {
        self.metadata().uid.as_deref().unwrap_or_default()
    }
}

/// A view with all fields of its kind, apart from those that the controller alone sets. Only such a
/// view may be written back.
pub trait Whole: Cached + Serialize {}

#[derive(Clone)]
pub struct Caches(Arc<Shared>);

struct Shared {
    client: Client,
    cancel: CancellationToken,
    started: Mutex<HashMap<TypeId, AnyCache>>,
}

/// Cancels the token and frees the caches when dropped. They would otherwise keep each other alive
/// through their handlers.
pub struct Guard(Caches);

impl Drop for Guard {
    fn drop(&mut self) {
        self.0.0.cancel.cancel();
        lock(&self.0.0.started).clear();
    }
}

impl Caches {
    pub fn new(client: Client, cancel: CancellationToken) -> (Self, Guard) {
        let caches = Self(Arc::new(Shared { client, cancel, started: Mutex::default() }));
        (caches.clone(), Guard(caches))
    }

    pub fn of<K: Cached>(&self) -> Cache<K> {
        Cache::from_untyped(self.untyped(CachedKind::of::<K>()))
    }

    pub(super) fn untyped(&self, kind: &CachedKind) -> AnyCache {
        let start = || {
            let selection = kind.fields.map(Selection::fields).unwrap_or_default();
            let source = Source::new(&self.0.client, kind.resource(), kind.namespace, selection);
            (kind.start)(source, self.0.cancel.clone())
        };
        let mut started = lock(&self.0.started);
        if self.0.cancel.is_cancelled() {
            // Not stored, because the guard may have cleared the map already.
            return start();
        }
        started.entry((kind.id)()).or_insert_with(start).clone()
    }
}
