//! A store whose ranges and watches return handles that a test can damage, and whose ranges it can stall.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use bytes::Bytes;
use store_contract::*;
use tokio::sync::{OwnedRwLockWriteGuard, RwLock, mpsc};

#[derive(Default)]
struct KeyState {
    damage: Option<Damaged>,
    reads: usize,
    expiries: usize,
    /// Ranges that succeed before the first expiry.
    spared: usize,
    stall: Arc<RwLock<()>>,
    rival: Option<PutRequest>,
}

#[derive(Clone, Default)]
pub struct Disk(Arc<Mutex<HashMap<Bytes, KeyState>>>);

impl Disk {
    fn with<T>(&self, key: Bytes, change: impl FnOnce(&mut KeyState) -> T) -> T {
        change(self.0.lock().unwrap().entry(key).or_default())
    }

    /// Applies to all values of the key, also future ones.
    pub fn set(&self, key: &'static str, damage: Option<Damaged>) {
        self.with(key.into(), |state| state.damage = damage);
    }

    /// Number of reads since the last call.
    pub fn take_reads(&self, key: &'static str) -> usize {
        self.with(key.into(), |state| std::mem::take(&mut state.reads))
    }

    /// Holds up the ranges that start at this key, until the result is dropped.
    pub async fn stall(&self, key: &'static str) -> OwnedRwLockWriteGuard<()> {
        self.with(key.into(), |state| state.stall.clone()).write_owned().await
    }

    /// Reports a compaction to the next `count` ranges that start at this key and name a revision.
    pub fn expire(&self, key: &'static str, count: usize) {
        self.with(key.into(), |state| state.expiries = count);
    }

    /// Reports a compaction to one such range, after `spared` others.
    pub fn expire_after(&self, key: &'static str, spared: usize) {
        self.with(key.into(), |state| {
            state.expiries = 1;
            state.spared = spared;
        });
    }

    fn take_expiry(&self, key: Bytes) -> bool {
        self.with(key, |state| {
            if state.spared > 0 {
                state.spared -= 1;
                return false;
            }
            let is_due = state.expiries > 0;
            state.expiries -= usize::from(is_due);
            is_due
        })
    }

    /// Lets `rival` commit just before the next transaction on this key.
    pub fn overtake(&self, key: &'static str, rival: PutRequest) {
        self.with(key.into(), |state| state.rival = Some(rival));
    }

    fn hold(&self, kv: &mut KeyValue) {
        let handle = Handle { disk: self.clone(), kv: kv.clone() };
        kv.value = Value::stored(Arc::new(handle), kv.value.len());
    }
}

struct Handle {
    disk: Disk,
    kv: KeyValue,
}

impl Stored for Handle {
    fn read(self: Arc<Self>) -> Result<Bytes, Damaged> {
        self.disk.with(self.kv.key.clone(), |state| {
            state.reads += 1;
            state.damage.map_or(Ok(()), Err)
        })?;
        Ok(Bytes::copy_from_slice(&self.kv.value.read()?))
    }
}

pub struct FaultyStore {
    pub store: Arc<dyn Store>,
    pub disk: Disk,
}

#[async_trait]
impl Store for FaultyStore {
    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, Error> {
        let stall = self.disk.with(request.range.key.clone(), |state| state.stall.clone());
        drop(stall.read().await);
        if request.revision > 0 && self.disk.take_expiry(request.range.key.clone()) {
            return Err(Error::Compacted { compact_revision: request.revision + 1 });
        }
        let mut response = self.store.range(request).await?;
        response.kvs.iter_mut().for_each(|kv| self.disk.hold(kv));
        Ok(response)
    }

    async fn watch(&self, request: WatchRequest) -> Result<Watcher, Error> {
        let (mut watcher, disk) = (self.store.watch(request).await?, self.disk.clone());
        let (sender, items) = mpsc::channel(WATCH_CHANNEL_CAPACITY);
        let opened = Watcher::new(watcher.created_revision, items);
        tokio::spawn(async move {
            while let Some(mut item) = watcher.items.recv().await {
                if let WatchItem::Events { events, .. } = &mut item {
                    for event in Arc::make_mut(events) {
                        disk.hold(Arc::make_mut(&mut event.kv));
                    }
                }
                if sender.send(item).await.is_err() {
                    return;
                }
            }
        });
        Ok(opened)
    }

    async fn txn(&self, txn: Txn) -> Result<TxnResponse, Error> {
        if let Some(first) = txn.compare.first()
            && let Some(rival) = self.disk.with(first.range.key.clone(), |state| state.rival.take())
        {
            self.store.put(rival).await?;
        }
        self.store.txn(txn).await
    }

    async fn put(&self, request: PutRequest) -> Result<PutResponse, Error> {
        self.store.put(request).await
    }

    async fn delete_range(&self, keys: DeleteRangeRequest) -> Result<DeleteRangeResponse, Error> {
        self.store.delete_range(keys).await
    }

    async fn compact(&self, revision: i64) -> Result<Header, Error> {
        self.store.compact(revision).await
    }

    async fn lease_grant(&self, id: i64, ttl: i64) -> Result<LeaseGranted, Error> {
        self.store.lease_grant(id, ttl).await
    }

    async fn lease_revoke(&self, id: i64) -> Result<Header, Error> {
        self.store.lease_revoke(id).await
    }

    async fn lease_keep_alive(&self, id: i64) -> Result<LeaseGranted, Error> {
        self.store.lease_keep_alive(id).await
    }

    async fn lease_time_to_live(&self, id: i64, with_keys: bool) -> Result<LeaseStatus, Error> {
        self.store.lease_time_to_live(id, with_keys).await
    }

    async fn leases(&self) -> Result<Vec<i64>, Error> {
        self.store.leases().await
    }

    async fn members(&self) -> Result<Vec<Member>, Error> {
        self.store.members().await
    }

    async fn status(&self) -> Result<Status, Error> {
        self.store.status().await
    }

    fn current_revision(&self) -> i64 {
        self.store.current_revision()
    }
}
