//! A store that encrypts values on their way in and decrypts them on their way out. Comparisons of
//! values see the cipher text; the apiserver makes none on objects.

use std::sync::Arc;

use async_trait::async_trait;
use store_contract::{
    CompareTarget, DeleteRangeRequest, DeleteRangeResponse, Error, Header, KeyValue, LeaseGranted,
    LeaseStatus, Member, PutRequest, PutResponse, RangeRequest, RangeResponse, RequestOp,
    ResponseOp, Status, Store, Txn, TxnResponse, WATCH_CHANNEL_CAPACITY, WatchItem, WatchRequest,
    Watcher,
};
use tokio::sync::mpsc;

use super::Encryption;

#[derive(Clone)]
pub struct Encrypted {
    pub(super) store: Arc<dyn Store>,
    pub(crate) encryption: Arc<Encryption>,
}

impl Encrypted {
    pub fn new(store: Arc<dyn Store>, encryption: Encryption) -> Self {
        Self { store, encryption: Arc::new(encryption) }
    }

    async fn open(&self, kvs: &mut [KeyValue]) -> Result<(), Error> {
        let keys = self.encryption.keys();
        for kv in kvs {
            if keys.providers(&kv.key).next().is_none() {
                continue;
            }
            let mut value = kv.value.read()?;
            self.encryption.open(&kv.key, &mut value).await?;
            kv.value = value.into();
        }
        Ok(())
    }

    async fn seal_txn(&self, txn: &mut Txn) -> Result<(), Error> {
        for compare in &mut txn.compare {
            // The store logs comparisons too. One with an encrypted value never holds, since nonces differ.
            if let CompareTarget::Value(value) = &mut compare.target {
                self.encryption.seal(&compare.range.key, value).await?;
            }
        }
        for op in txn.success.iter_mut().chain(&mut txn.failure) {
            match op {
                RequestOp::Put(put) => self.encryption.seal(&put.key, &mut put.value).await?,
                RequestOp::Txn(txn) => Box::pin(self.seal_txn(txn)).await?,
                RequestOp::Range(_) | RequestOp::DeleteRange(_) => {}
            }
        }
        Ok(())
    }

    async fn open_txn(&self, txn: &mut TxnResponse) -> Result<(), Error> {
        for op in &mut txn.responses {
            match op {
                ResponseOp::Range(range) => self.open(&mut range.kvs).await?,
                ResponseOp::Put(put) => self.open(put.prev_kv.as_mut_slice()).await?,
                ResponseOp::DeleteRange(deleted) => self.open(&mut deleted.prev_kvs).await?,
                ResponseOp::Txn(txn) => Box::pin(self.open_txn(txn)).await?,
            }
        }
        Ok(())
    }

    async fn open_item(&self, item: &mut WatchItem) -> Result<(), Error> {
        let WatchItem::Events { events, .. } = item else { return Ok(()) };
        for event in Arc::make_mut(events) {
            for kv in event.prev_kv.iter_mut().chain([&mut event.kv]) {
                self.open(std::slice::from_mut(Arc::make_mut(kv))).await?;
            }
        }
        Ok(())
    }

    /// Ends with the store's watch, or with its receiver. So it does when a KMS plug-in fails, instead
    /// of leaving a change out.
    async fn forward(self, mut watcher: Watcher, sender: mpsc::Sender<WatchItem>) {
        loop {
            let item = tokio::select! {
                item = watcher.items.recv() => item,
                () = sender.closed() => None,
            };
            let Some(mut item) = item else { return };
            if let Err(error) = self.open_item(&mut item).await {
                tracing::warn!(%error, "a change cannot be decrypted yet");
                return;
            }
            if sender.send(item).await.is_err() {
                return;
            }
        }
    }
}

#[async_trait]
impl Store for Encrypted {
    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, Error> {
        let mut response = self.store.range(request).await?;
        self.open(&mut response.kvs).await?;
        Ok(response)
    }

    async fn txn(&self, mut txn: Txn) -> Result<TxnResponse, Error> {
        self.seal_txn(&mut txn).await?;
        let mut response = self.store.txn(txn).await?;
        self.open_txn(&mut response).await?;
        Ok(response)
    }

    async fn cleanup(&self, mut txn: Txn) -> Result<TxnResponse, Error> {
        self.seal_txn(&mut txn).await?;
        let mut response = self.store.cleanup(txn).await?;
        self.open_txn(&mut response).await?;
        Ok(response)
    }

    async fn put(&self, mut request: PutRequest) -> Result<PutResponse, Error> {
        self.encryption.seal(&request.key, &mut request.value).await?;
        let mut response = self.store.put(request).await?;
        self.open(response.prev_kv.as_mut_slice()).await?;
        Ok(response)
    }

    async fn delete_range(
        &self,
        request: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Error> {
        let mut response = self.store.delete_range(request).await?;
        self.open(&mut response.prev_kvs).await?;
        Ok(response)
    }

    async fn watch(&self, request: WatchRequest) -> Result<Watcher, Error> {
        let watcher = self.store.watch(request).await?;
        let (sender, items) = mpsc::channel(WATCH_CHANNEL_CAPACITY);
        let opened = Watcher::new(watcher.created_revision, items);
        base::task::spawn(self.clone().forward(watcher, sender));
        Ok(opened)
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
