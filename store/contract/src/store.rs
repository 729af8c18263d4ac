//! The [`Store`] trait: the interface that the apiserver and the etcd services use.
//!
//! It has two implementations with equal behaviour: `store::Embedded` (the member in this
//! process) and `store::Remote` (any etcd v3 endpoint). One list of conformance cases tests both.

use std::any::Any;
use std::ops::{Deref, DerefMut};

use async_trait::async_trait;
use tokio::sync::mpsc;

use crate::error::Error;
use crate::progress::Progress;
use crate::types::*;

/// Capacity of a watcher's channel. When it is full the watcher counts as slow and is fed from
/// history; it never delays a write.
pub const WATCH_CHANNEL_CAPACITY: usize = 1024;

/// A running watch. Dropping it ends it.
#[derive(Debug)]
pub struct Watcher {
    /// The store's revision when the watch was registered. Without a `start_revision` every later
    /// revision is delivered.
    pub created_revision: i64,
    pub items: WatchItems,
    progress: Option<Progress>,
}

impl Watcher {
    /// A watch that cannot be asked for progress.
    pub fn new(created_revision: i64, items: mpsc::Receiver<WatchItem>) -> Self {
        let items = WatchItems { receiver: items, _registration: None };
        Self { created_revision, items, progress: None }
    }

    /// A watch that can be asked for progress. `registration` is dropped with the items.
    pub fn with_progress(
        created_revision: i64,
        items: mpsc::Receiver<WatchItem>,
        progress: Progress,
        registration: Option<Box<dyn Any + Send + Sync>>,
    ) -> Self {
        let items = WatchItems { receiver: items, _registration: registration };
        Self { created_revision, items, progress: Some(progress) }
    }

    /// A handle that requests [`WatchItem::Progress`], also after `items` has moved elsewhere.
    /// `None` if this watch cannot be asked.
    pub fn progress(&self) -> Option<Progress> {
        self.progress.clone()
    }
}

/// The receiver of a watch's items. Dropping it ends the watch at once, however quiet its keys are.
#[derive(Debug)]
pub struct WatchItems {
    receiver: mpsc::Receiver<WatchItem>,
    _registration: Option<Box<dyn Any + Send + Sync>>,
}

impl Deref for WatchItems {
    type Target = mpsc::Receiver<WatchItem>;

    fn deref(&self) -> &Self::Target {
        &self.receiver
    }
}

impl DerefMut for WatchItems {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.receiver
    }
}

/// A linearizable, revisioned key-value store with etcd v3's semantics.
///
/// Every method may be called concurrently. A write that returns `Ok` is on disk (unless the store
/// was opened in memory).
#[async_trait]
pub trait Store: Send + Sync + 'static {
    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, Error>;

    async fn txn(&self, txn: Txn) -> Result<TxnResponse, Error>;

    /// A transaction that writes, on the way to a deletion. A full store accepts a limited amount of these, unless
    /// it is reached through etcd's protocol.
    async fn cleanup(&self, txn: Txn) -> Result<TxnResponse, Error> {
        self.txn(txn).await
    }

    async fn put(&self, request: PutRequest) -> Result<PutResponse, Error>;

    async fn delete_range(&self, request: DeleteRangeRequest)
    -> Result<DeleteRangeResponse, Error>;

    /// Forgets history before `revision`, which itself stays readable.
    async fn compact(&self, revision: i64) -> Result<Header, Error>;

    async fn watch(&self, request: WatchRequest) -> Result<Watcher, Error>;

    /// Grants a lease of `ttl` seconds; `id` 0 lets the store choose.
    async fn lease_grant(&self, id: i64, ttl: i64) -> Result<LeaseGranted, Error>;

    /// Revokes a lease and deletes its keys in one revision.
    async fn lease_revoke(&self, id: i64) -> Result<Header, Error>;

    /// Renews a lease and returns its TTL in seconds, 0 when it does not exist.
    async fn lease_keep_alive(&self, id: i64) -> Result<LeaseGranted, Error>;

    async fn lease_time_to_live(&self, id: i64, with_keys: bool) -> Result<LeaseStatus, Error>;

    /// The ids of all leases. The leader lists them by expiry, the next one first, as etcd does.
    async fn leases(&self) -> Result<Vec<i64>, Error>;

    async fn members(&self) -> Result<Vec<Member>, Error>;

    async fn status(&self) -> Result<Status, Error>;

    /// The latest revision this process knows of, without waiting. Never goes backwards.
    fn current_revision(&self) -> i64;
}
