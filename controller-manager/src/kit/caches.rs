//! Caches by type, each started at its first use.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex, PoisonError};

use client::Cache;
use kube::{Api, Client};
use serde::de::DeserializeOwned;
use tokio_util::sync::CancellationToken;

use crate::objects::Light;

/// A kind that a cache can hold.
pub trait Cached: Light + Clone + Debug + DeserializeOwned + Send + Sync + 'static {}

impl<K: Light + Clone + Debug + DeserializeOwned + Send + Sync + 'static> Cached for K {}

#[derive(Clone)]
pub struct LazyCaches {
    client: Client,
    cancel: CancellationToken,
    started: Arc<Mutex<HashMap<TypeId, Box<dyn Any + Send>>>>,
}

impl LazyCaches {
    pub fn new(client: &Client, cancel: &CancellationToken) -> Self {
        Self { client: client.clone(), cancel: cancel.clone(), started: Arc::default() }
    }

    /// The cache of all objects of a kind.
    pub fn of<K: Cached>(&self) -> Cache<K> {
        let mut started = self.started.lock().unwrap_or_else(PoisonError::into_inner);
        let cache = started.entry(TypeId::of::<K>()).or_insert_with(|| {
            let api = Api::<K>::all(self.client.clone());
            Box::new(Cache::start(api, Default::default(), self.cancel.clone()))
        });
        cache.downcast_ref::<Cache<K>>().expect("a cache is stored under its type").clone()
    }
}
