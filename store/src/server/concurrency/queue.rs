//! The queue of keys under a lock's or election's name.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::oneshot;
use tonic::Status;

use crate::remote::from_status;
use crate::server::access::{Access, Caller};
use crate::types::*;
use crate::{Error, Watcher};

/// TTL in seconds of the lease that is granted to a caller without one.
const SESSION_TTL: i64 = 60;

/// An error of the store as these services return it: code `Unknown`, same text.
///
/// A member that stops keeps the code `Unavailable`, so that clients retry elsewhere: in etcd they
/// lose the connection. A damaged value keeps its code too.
pub(super) fn as_unknown(refusal: Status) -> Status {
    if matches!(from_status(refusal.clone()), Error::Stopped | Error::Damaged(_)) {
        return refusal;
    }
    Status::unknown(refusal.message())
}

/// Access to the store with one caller's permissions.
#[derive(Clone, Copy)]
pub(super) struct Session<'a> {
    pub access: &'a Access,
    pub caller: &'a Caller,
}

impl Session<'_> {
    /// The caller's lease, or a newly granted one for id 0.
    pub(super) async fn lease_or_grant(self, lease: i64) -> Result<i64, Status> {
        if lease != 0 {
            return Ok(lease);
        }
        Ok(self.access.lease_grant(self.caller, 0, SESSION_TTL).await?.id)
    }

    pub(super) async fn range(self, request: RangeRequest) -> Result<RangeResponse, Status> {
        self.access.range(self.caller, request).await
    }

    pub(super) async fn txn(self, txn: Txn) -> Result<TxnResponse, Status> {
        self.access.txn(self.caller, txn).await
    }

    /// Runs the transaction of [`enqueue_txn`]. If the caller is cancelled meanwhile, the key is
    /// deleted again: otherwise all waiters behind it would wait for its lease to expire.
    pub(super) async fn enqueue(self, key: &Bytes, txn: Txn) -> Result<TxnResponse, Status> {
        let (sender, answer) = oneshot::channel();
        let cleanup =
            Cleanup { access: self.access.clone(), caller: self.caller.clone(), key: key.clone() };
        let (access, caller, place) = (self.access.clone(), self.caller.clone(), cleanup.clone());
        base::task::spawn(async move {
            let answer = access.txn(&caller, txn).await;
            if let Err(Ok(taken)) = sender.send(answer) {
                place.cleanup(&taken).await;
            }
        });
        let mut pending = PendingEnqueue { answer: Some(answer), cleanup };
        pending.answer().await
    }

    /// Waits until no key under `prefix` with a create revision of `before` or less is left, by
    /// watching the youngest of them.
    pub(super) async fn wait_for_older(self, prefix: &Bytes, before: i64) -> Result<(), Status> {
        loop {
            let youngest = RangeRequest {
                max_create_revision: before,
                sort_order: SortOrder::Descend,
                ..oldest(prefix)
            };
            let answer = self.range(youngest).await?;
            let Some(kv) = answer.kvs.into_iter().next() else { return Ok(()) };
            self.wait_for_delete(kv.key, answer.header.revision).await?;
        }
    }

    async fn wait_for_delete(self, key: Bytes, start_revision: i64) -> Result<(), Status> {
        let request = WatchRequest { range: KeyRange::single(key), start_revision };
        let mut watcher = self.access.watch(self.caller, request).await?;
        loop {
            let (_, events) = next_events(&mut watcher).await?;
            if events.iter().any(|event| event.event_type == EventType::Delete) {
                return Ok(());
            }
        }
    }
}

/// The next revision of a watch, with its events.
pub(super) async fn next_events(watcher: &mut Watcher) -> Result<(i64, Arc<[Event]>), Status> {
    loop {
        match watcher.items.recv().await {
            Some(WatchItem::Events { revision, events }) => return Ok((revision, events)),
            Some(WatchItem::Progress { .. }) => {}
            Some(WatchItem::Compacted { compact_revision }) => {
                return Err(Error::Compacted { compact_revision }.into());
            }
            None => return Err(Error::Stopped.into()),
        }
    }
}

/// Deletes a key that was put for a caller that is cancelled.
#[derive(Clone)]
struct Cleanup {
    access: Access,
    caller: Caller,
    key: Bytes,
}

impl Cleanup {
    async fn cleanup(self, taken: &TxnResponse) {
        if !taken.succeeded {
            return; // The key existed before and belongs to another request.
        }
        let range = KeyRange::single(self.key.clone());
        let txn = Txn {
            compare: vec![created_at(&self.key, taken.header.revision)],
            success: vec![RequestOp::DeleteRange(DeleteRangeRequest { range, prev_kv: false })],
            failure: Vec::new(),
        };
        if let Err(refusal) = self.access.txn(&self.caller, txn).await {
            tracing::debug!(%refusal, "a cancelled waiter's key stays until its lease expires");
        }
    }
}

type Taken = Result<TxnResponse, Status>;

/// A pending [`enqueue_txn`]. Dropped before its response, it deletes the key again.
struct PendingEnqueue {
    answer: Option<oneshot::Receiver<Taken>>,
    cleanup: Cleanup,
}

impl PendingEnqueue {
    async fn answer(&mut self) -> Taken {
        let Some(answer) = &mut self.answer else { return Err(Error::Stopped.into()) };
        let taken = answer.await;
        self.answer = None;
        taken.unwrap_or_else(|_| Err(Error::Stopped.into()))
    }
}

impl Drop for PendingEnqueue {
    fn drop(&mut self) {
        let Some(mut answer) = self.answer.take() else { return };
        // After `close` the sender's `send` fails; what it sent before is still here.
        answer.close();
        if let Ok(Ok(taken)) = answer.try_recv() {
            let cleanup = self.cleanup.clone();
            base::task::spawn(async move { cleanup.cleanup(&taken).await });
        }
    }
}

/// The prefix of all keys of a name.
pub(super) fn prefix_of(name: &[u8]) -> Bytes {
    [name, b"/"].concat().into()
}

/// The key of a lease under a prefix, formatted as Go does: sign, then magnitude in hexadecimal.
pub(super) fn key_of(prefix: &[u8], lease: i64) -> Bytes {
    let sign = if lease < 0 { "-" } else { "" };
    [prefix, format!("{sign}{:x}", lease.unsigned_abs()).as_bytes()].concat().into()
}

/// A request for the oldest key under `prefix`.
pub(super) fn oldest(prefix: &Bytes) -> RangeRequest {
    RangeRequest {
        range: KeyRange::prefix(prefix.clone()),
        limit: 1,
        sort_order: SortOrder::Ascend,
        sort_target: SortTarget::CreateRevision,
        ..RangeRequest::default()
    }
}

/// True if `key` was created at `revision`; 0 means that it does not exist.
pub(super) fn created_at(key: &Bytes, revision: i64) -> Compare {
    Compare {
        range: KeyRange::single(key.clone()),
        result: CompareResult::Equal,
        target: CompareTarget::CreateRevision(revision),
    }
}

/// Puts the key unless it exists; then reads it.
pub(super) fn enqueue_txn(key: &Bytes, value: Bytes, lease: i64) -> Txn {
    let put = PutRequest { key: key.clone(), value, lease, ..PutRequest::default() };
    let get = RangeRequest { range: KeyRange::single(key.clone()), ..RangeRequest::default() };
    Txn {
        compare: vec![created_at(key, 0)],
        success: vec![RequestOp::Put(put)],
        failure: vec![RequestOp::Range(get)],
    }
}

/// The first key of the range response at position `at` of a transaction.
pub(super) fn read_at(answer: &TxnResponse, at: usize) -> Option<&KeyValue> {
    match answer.responses.get(at) {
        Some(ResponseOp::Range(range)) => range.kvs.first(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_those_of_the_client_libraries() {
        let prefix = prefix_of(b"name");
        for (lease, key) in
            [(77, "name/4d"), (i64::MAX, "name/7fffffffffffffff"), (-16, "name/-10")]
        {
            assert_eq!(key_of(&prefix, lease), key);
        }
    }
}
