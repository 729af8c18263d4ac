//! A store whose keys have another prefix than their users know.
//!
//! Several clusters can so share one etcd: each sees its own keys under the prefix that it expects, and
//! none of the others'. Keys outside of both prefixes are the same for all.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::mpsc;

use crate::error::Error;
use crate::store::{Store, WATCH_CHANNEL_CAPACITY, Watcher};
use crate::types::*;

/// The two prefixes. They end where a segment of a path does.
#[derive(Clone, Debug)]
struct Prefixes {
    /// `/registry`
    known: &'static str,
    stored: Arc<str>,
}

impl Prefixes {
    /// Bounds of ranges are keys too: `/registry0` ends the range of everything in `/registry/`.
    fn to_stored(&self, key: Bytes) -> Bytes {
        match key.strip_prefix(self.known.as_bytes()) {
            Some(rest) => [self.stored.as_bytes(), rest].concat().into(),
            None => key,
        }
    }

    /// `None` for a key that only another user of the store knows.
    fn to_known(&self, key: &Bytes) -> Option<Bytes> {
        let below = |prefix: &str| {
            key.strip_prefix(prefix.as_bytes()).filter(|rest| rest.starts_with(b"/"))
        };
        match (below(&self.stored), below(self.known)) {
            (Some(rest), _) => Some([self.known.as_bytes(), rest].concat().into()),
            (None, Some(_)) => None,
            (None, None) => Some(key.clone()),
        }
    }

    fn range(&self, range: KeyRange) -> KeyRange {
        KeyRange { key: self.to_stored(range.key), end: self.to_stored(range.end) }
    }

    fn put(&self, put: PutRequest) -> PutRequest {
        PutRequest { key: self.to_stored(put.key), ..put }
    }

    fn request(&self, op: RequestOp) -> RequestOp {
        match op {
            RequestOp::Range(request) => {
                RequestOp::Range(RangeRequest { range: self.range(request.range), ..request })
            }
            RequestOp::Put(request) => RequestOp::Put(self.put(request)),
            RequestOp::DeleteRange(request) => RequestOp::DeleteRange(DeleteRangeRequest {
                range: self.range(request.range),
                ..request
            }),
            RequestOp::Txn(txn) => RequestOp::Txn(self.txn(txn)),
        }
    }

    fn txn(&self, txn: Txn) -> Txn {
        let compare = |compare: Compare| Compare { range: self.range(compare.range), ..compare };
        Txn {
            compare: txn.compare.into_iter().map(compare).collect(),
            success: txn.success.into_iter().map(|op| self.request(op)).collect(),
            failure: txn.failure.into_iter().map(|op| self.request(op)).collect(),
        }
    }

    fn key_value(&self, kv: &KeyValue) -> Option<KeyValue> {
        Some(KeyValue { key: self.to_known(&kv.key)?, ..kv.clone() })
    }

    fn key_values(&self, kvs: &[KeyValue]) -> Vec<KeyValue> {
        kvs.iter().filter_map(|kv| self.key_value(kv)).collect()
    }

    fn response(&self, op: ResponseOp) -> ResponseOp {
        match op {
            ResponseOp::Range(response) => {
                ResponseOp::Range(RangeResponse { kvs: self.key_values(&response.kvs), ..response })
            }
            ResponseOp::Put(response) => ResponseOp::Put(self.put_response(response)),
            ResponseOp::DeleteRange(response) => ResponseOp::DeleteRange(DeleteRangeResponse {
                prev_kvs: self.key_values(&response.prev_kvs),
                ..response
            }),
            ResponseOp::Txn(response) => ResponseOp::Txn(self.txn_response(response)),
        }
    }

    fn put_response(&self, response: PutResponse) -> PutResponse {
        let prev_kv = response.prev_kv.and_then(|kv| self.key_value(&kv));
        PutResponse { prev_kv, ..response }
    }

    fn txn_response(&self, response: TxnResponse) -> TxnResponse {
        let responses = response.responses.into_iter().map(|op| self.response(op)).collect();
        TxnResponse { responses, ..response }
    }

    fn event(&self, event: &Event) -> Option<Event> {
        let kv = Arc::new(self.key_value(&event.kv)?);
        let prev_kv = event.prev_kv.as_deref().and_then(|kv| self.key_value(kv)).map(Arc::new);
        Some(Event { event_type: event.event_type, kv, prev_kv })
    }

    /// A revision that changes only others' keys is reported as progress.
    fn item(&self, item: WatchItem) -> WatchItem {
        let WatchItem::Events { revision, events } = item else { return item };
        let events: Vec<Event> = events.iter().filter_map(|event| self.event(event)).collect();
        if events.is_empty() {
            WatchItem::Progress { revision }
        } else {
            WatchItem::Events { revision, events: events.into() }
        }
    }
}

/// A [`Store`] over another one.
pub struct Prefixed {
    store: Arc<dyn Store>,
    prefixes: Prefixes,
}

impl Prefixed {
    /// Users know keys that begin with `known` (`/registry`), the store has them with `stored`.
    pub fn new(store: Arc<dyn Store>, known: &'static str, stored: &str) -> Self {
        Self { store, prefixes: Prefixes { known, stored: stored.into() } }
    }
}

#[async_trait]
impl Store for Prefixed {
    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, Error> {
        let range = self.prefixes.range(request.range);
        let response = self.store.range(RangeRequest { range, ..request }).await?;
        Ok(RangeResponse { kvs: self.prefixes.key_values(&response.kvs), ..response })
    }

    async fn txn(&self, txn: Txn) -> Result<TxnResponse, Error> {
        self.store
            .txn(self.prefixes.txn(txn))
            .await
            .map(|answer| self.prefixes.txn_response(answer))
    }

    async fn cleanup(&self, txn: Txn) -> Result<TxnResponse, Error> {
        let answer = self.store.cleanup(self.prefixes.txn(txn)).await?;
        Ok(self.prefixes.txn_response(answer))
    }

    async fn put(&self, request: PutRequest) -> Result<PutResponse, Error> {
        let response = self.store.put(self.prefixes.put(request)).await?;
        Ok(self.prefixes.put_response(response))
    }

    async fn delete_range(
        &self,
        request: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Error> {
        let range = self.prefixes.range(request.range);
        let response = self.store.delete_range(DeleteRangeRequest { range, ..request }).await?;
        let prev_kvs = self.prefixes.key_values(&response.prev_kvs);
        Ok(DeleteRangeResponse { prev_kvs, ..response })
    }

    async fn compact(&self, revision: i64) -> Result<Header, Error> {
        self.store.compact(revision).await
    }

    async fn watch(&self, request: WatchRequest) -> Result<Watcher, Error> {
        let range = self.prefixes.range(request.range);
        let mut watcher = self.store.watch(WatchRequest { range, ..request }).await?;
        let (sender, items) = mpsc::channel(WATCH_CHANNEL_CAPACITY);
        let (created_revision, prefixes) = (watcher.created_revision, self.prefixes.clone());
        // Ends with the store's watch, or with its receiver.
        tokio::spawn(async move {
            loop {
                let item = tokio::select! {
                    item = watcher.items.recv() => item,
                    () = sender.closed() => return,
                };
                let Some(item) = item else { return };
                if sender.send(prefixes.item(item)).await.is_err() {
                    return;
                }
            }
        });
        Ok(Watcher::new(created_revision, items))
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
        let lease = self.store.lease_time_to_live(id, with_keys).await?;
        let keys = lease.keys.iter().filter_map(|key| self.prefixes.to_known(key)).collect();
        Ok(LeaseStatus { keys, ..lease })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_translated_both_ways() {
        let prefixes = Prefixes { known: "/registry", stored: "/two".into() };
        for (known, stored) in [
            ("/registry/pods/a", "/two/pods/a"),
            ("/registry/", "/two/"),
            ("compact_rev_key", "compact_rev_key"),
        ] {
            assert_eq!(prefixes.to_stored(known.into()), stored);
            assert_eq!(prefixes.to_known(&stored.into()), Some(known.into()));
        }
        assert_eq!(prefixes.to_stored("/registry0".into()), "/two0");
        assert_eq!(prefixes.to_known(&"/registry/pods/a".into()), None);
        let below = Prefixes { known: "/registry", stored: "/registry/two".into() };
        assert_eq!(below.to_known(&"/registry/two/a".into()), Some("/registry/a".into()));
        assert_eq!(below.to_known(&"/registry/a".into()), None);
    }
}
