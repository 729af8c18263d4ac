//! Store leases with which Events expire.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use resources::Status;
use store_contract::Store;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

use super::storage::refused;
use crate::clock::SharedSources;

/// Lifetime of an Event after its last write, as upstream.
const EVENT_TTL_SECONDS: i64 = 3600;

/// Events written within this time share one lease: a lease per Event would cost the store a timer
/// and a write each.
const SHARED_FOR_SECONDS: i64 = 60;

/// Maximum number of Events on one lease, to limit the transaction of its expiry.
const MAX_SHARERS: u32 = 1000;

struct Shared {
    id: i64,
    granted: Timestamp,
    sharers: u32,
}

pub struct EventLeases {
    store: Arc<dyn Store>,
    sources: SharedSources,
    current: Mutex<Option<Shared>>,
    revocations: Mutex<JoinSet<()>>,
}

impl EventLeases {
    pub fn new(store: Arc<dyn Store>, sources: SharedSources) -> Self {
        Self { store, sources, current: Mutex::new(None), revocations: Mutex::default() }
    }

    /// The lease for an Event written now. The lock is held while a lease is granted, so that
    /// concurrent writers share it.
    pub async fn current(&self) -> Result<i64, Status> {
        let mut current = self.current.lock().await;
        let now = self.sources.now();
        if let Some(shared) = current.as_mut() {
            let young =
                now.duration_since(shared.granted) < SignedDuration::from_secs(SHARED_FOR_SECONDS);
            if young && shared.sharers < MAX_SHARERS {
                shared.sharers += 1;
                return Ok(shared.id);
            }
        }
        let ttl = EVENT_TTL_SECONDS + SHARED_FOR_SECONDS;
        let granted = self.store.lease_grant(0, ttl).await.map_err(refused)?;
        *current = Some(Shared { id: granted.id, granted: now, sharers: 1 });
        if self.sources.clock().is_adjustable() {
            self.revoke_at(granted.id, base::time::add_seconds(now, ttl)).await;
        }
        Ok(granted.id)
    }

    /// The store counts real time, so a clock that is advanced has to end the lease itself.
    async fn revoke_at(&self, id: i64, end: Timestamp) {
        let (store, clock) = (self.store.clone(), self.sources.clock().clone());
        let mut revocations = self.revocations.lock().await;
        while revocations.try_join_next().is_some() {}
        base::task::spawn_in(&mut revocations, async move {
            clock.sleep_until(clock.instant_at(end)).await;
            if let Err(error) = store.lease_revoke(id).await {
                tracing::debug!(%error, "the lease of some Events was not revoked");
            }
        });
    }

    /// Drops a lease that the store no longer has.
    pub async fn forget(&self) {
        *self.current.lock().await = None;
    }
}
