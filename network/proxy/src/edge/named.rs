//! Secrets and ConfigMaps that other objects name. Each has its own watch, so no other one is held in memory.

use std::collections::{BTreeSet, HashMap};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use client::cache::Config as Selectors;
use client::{Cache, Decode, ObjectKey};
use kube::Resource;
use tokio::sync::Notify;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::objects::watch;

/// After it a new object counts as missing until it arrives.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Named<K>(HashMap<ObjectKey, (Cache<K>, DropGuard)>);

impl<K> Default for Named<K> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<K> Named<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + Decode + Send + Sync + 'static,
{
    /// Watches these objects and no others. Returns those that exist.
    pub async fn follow(
        &mut self,
        client: &kube::Client,
        wanted: BTreeSet<ObjectKey>,
        wake: &Arc<Notify>,
    ) -> HashMap<ObjectKey, Arc<K>> {
        self.0.retain(|key, _| wanted.contains(key));
        let mut started = vec![];
        for key in wanted.into_iter().filter(|key| is_plain(&key.namespace) && is_plain(&key.name))
        {
            let fields = format!("metadata.namespace={},metadata.name={}", key.namespace, key.name);
            self.0.entry(key).or_insert_with(|| {
                let stop = CancellationToken::new();
                let cache = watch::<K>(client, Selectors::fields(&fields), wake, &stop);
                started.push(cache.clone());
                (cache, stop.drop_guard())
            });
        }
        let synced = async {
            for cache in started {
                cache.synced().await;
            }
        };
        if tokio::time::timeout(SYNC_TIMEOUT, synced).await.is_err() {
            tracing::warn!("a {} is not read yet; the paths that need it refuse all", K::kind(&()));
        }
        self.0.iter().filter_map(|(key, (cache, _))| Some((key.clone(), cache.get(key)?))).collect()
    }
}

/// True for a name that can be part of a selector.
pub fn is_plain(name: &str) -> bool {
    !name.is_empty()
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte))
}
