//! Caches by type, each started at its first use.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use client::cache::Config as Selection;
use client::{Cache, Decode};
use kube::{Api, Client};
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::lock;
use crate::objects::Light;

/// A kind that a cache can hold.
pub trait Cached: Light + Clone + Debug + Decode + Send + Sync + 'static {
    /// The objects that the cache holds.
    fn source(client: Client) -> (Api<Self>, Selection) {
        (Api::all(client), Selection::default())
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
    started: Mutex<HashMap<TypeId, Box<dyn Any + Send>>>,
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
        let start = || {
            let (api, selection) = K::source(self.0.client.clone());
            Cache::start(api, selection, self.0.cancel.clone())
        };
        let mut started = lock(&self.0.started);
        if self.0.cancel.is_cancelled() {
            // Not stored, because the guard may have cleared the map already.
            return start();
        }
        let entry = started.entry(TypeId::of::<K>()).or_insert_with(|| Box::new(start()));
        entry.downcast_ref::<Cache<K>>().expect("a cache is stored under its kind").clone()
    }
}
