//! The Secrets with users that Ingresses name. Each has its own watch, so no other Secret is held in memory.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use client::cache::Config as Selectors;
use client::light::Secret;
use client::{Cache, ObjectKey};
use tokio::sync::Notify;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::access::secret_name;
use super::annotations::Annotations;
use super::passwords::UserSecret;
use super::views::Ingress;
use crate::objects::{namespace, watch};

/// After it a new Secret counts as missing until it arrives.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct NamedSecrets(HashMap<ObjectKey, (Cache<Secret>, DropGuard)>);

impl NamedSecrets {
    /// Watches the Secrets of these Ingresses and no others.
    pub async fn follow(
        &mut self,
        client: &kube::Client,
        ingresses: &[Arc<Ingress>],
        wake: &Arc<Notify>,
    ) {
        let wanted = named(ingresses);
        self.0.retain(|key, _| wanted.contains(key));
        let mut started = vec![];
        for key in wanted {
            let fields = format!("metadata.namespace={},metadata.name={}", key.namespace, key.name);
            self.0.entry(key).or_insert_with(|| {
                let stop = CancellationToken::new();
                let cache = watch::<Secret>(client, Selectors::fields(&fields), wake, &stop);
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
            tracing::warn!(
                "the Secret of an Ingress's users is not read yet; its paths refuse all"
            );
        }
    }

    /// The Secrets that exist, as they are now.
    pub fn current(&self) -> HashMap<ObjectKey, Arc<UserSecret>> {
        let found = self.0.iter().filter_map(|(key, (cache, _))| {
            Some((key.clone(), Arc::new(UserSecret::new(cache.get(key)?))))
        });
        found.collect()
    }
}

fn named(ingresses: &[Arc<Ingress>]) -> BTreeSet<ObjectKey> {
    let key = |ingress: &Arc<Ingress>| {
        Some(ObjectKey::new(namespace(&**ingress), secret_name(Annotations(ingress))?))
    };
    ingresses.iter().filter_map(key).collect()
}
