//! Queue of waiters for locks and elections: the oldest key under a prefix is at its head.
//!
//! Uses the keys of clientv3's `concurrency` package, so that locks and elections are shared with Go
//! programs: `<name>/<lease in hex>`, attached to the lease, ordered by creation.

use std::time::Duration;

use bytes::Bytes;
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use store_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use store_proto::etcdserverpb::{request_op, response_op};
use store_proto::mvccpb;
use store_proto::mvccpb::event::EventType;

use super::request::prefix_end;
use super::watcher::{WatchOptions, Watcher};
use super::within;
use crate::connect::Session;

/// This process's entry in a queue.
pub struct QueueEntry {
    session: Session,
    timeout: Duration,
    prefix: Bytes,
    pub key: Bytes,
    /// The revision that created the key.
    pub revision: i64,
    /// Header of the transaction that created or found the key.
    pub header: pb::ResponseHeader,
}

/// Key prefix of a lock or an election.
pub fn prefix_of(name: &[u8]) -> Bytes {
    [name, b"/"].concat().into()
}

impl QueueEntry {
    /// Appends a key with `value`, or takes over the one that the lease already has.
    pub async fn enqueue(
        session: Session,
        prefix: Bytes,
        lease: i64,
        value: Bytes,
        timeout: Duration,
    ) -> anyhow::Result<Self> {
        let key: Bytes = [&prefix[..], format!("{lease:x}").as_bytes()].concat().into();
        let put =
            pb::PutRequest { key: key.clone(), value: value.clone(), lease, ..Default::default() };
        let get = pb::RangeRequest { key: key.clone(), ..Default::default() };
        let txn = pb::TxnRequest {
            compare: vec![created_at(&key, 0)],
            success: vec![op(request_op::Request::RequestPut(put.clone()))],
            failure: vec![op(request_op::Request::RequestRange(get))],
        };
        let answer = within(timeout, session.kv().txn(txn)).await?;
        let header = answer.header.unwrap_or_default();
        let present = answer.responses.first().and_then(pair_of);
        let revision = match (answer.succeeded, &present) {
            (false, Some(kv)) => kv.create_revision,
            _ => header.revision,
        };
        let entry = Self { session, timeout, prefix, key, revision, header };
        if present.is_some_and(|kv| kv.value != value) {
            let done = entry.if_ours(request_op::Request::RequestPut(put)).await?;
            anyhow::ensure!(done, "election: not leader");
        }
        Ok(entry)
    }

    /// Makes a request, provided that the key still is the one created by this entry: true if so.
    async fn if_ours(&self, request: request_op::Request) -> anyhow::Result<bool> {
        let compare = vec![created_at(&self.key, self.revision)];
        let txn = pb::TxnRequest { compare, success: vec![op(request)], failure: Vec::new() };
        Ok(within(self.timeout, self.session.kv().txn(txn)).await?.succeeded)
    }

    /// Returns when no older key is left: true if it had to wait. Only the next older key is watched,
    /// so that a deleted key wakes one waiter and not all.
    pub async fn wait_first(&self) -> anyhow::Result<bool> {
        let mut waited = false;
        loop {
            let request = pb::RangeRequest {
                key: self.prefix.clone(),
                range_end: prefix_end(&self.prefix),
                limit: 1,
                sort_order: SortOrder::Descend.into(),
                sort_target: SortTarget::Create.into(),
                max_create_revision: self.revision - 1,
                ..Default::default()
            };
            let answer = within(self.timeout, self.session.kv().range(request)).await?;
            let Some(before) = answer.kvs.first() else { return Ok(waited) };
            waited = true;
            let revision = answer.header.unwrap_or_default().revision;
            self.wait_deleted(before.key.clone(), revision).await?;
        }
    }

    async fn wait_deleted(&self, key: Bytes, revision: i64) -> anyhow::Result<()> {
        let options = WatchOptions::new((key, Bytes::new()), revision);
        let mut watcher = Watcher::open(&self.session, options).await?;
        loop {
            let answer = watcher.next().await?;
            if answer.events.iter().any(|event| event.r#type() == EventType::Delete) {
                return Ok(());
            }
            anyhow::ensure!(!answer.canceled, "lost watcher waiting for delete");
        }
    }

    /// The key as it is now; empty if it was deleted with its lease.
    pub async fn read(&self) -> anyhow::Result<pb::RangeResponse> {
        let request = pb::RangeRequest { key: self.key.clone(), ..Default::default() };
        within(self.timeout, self.session.kv().range(request)).await
    }

    /// Leaves the queue.
    pub async fn leave(&self) -> anyhow::Result<()> {
        let delete = pb::DeleteRangeRequest { key: self.key.clone(), ..Default::default() };
        self.if_ours(request_op::Request::RequestDeleteRange(delete)).await.map(|_| ())
    }
}

fn op(request: request_op::Request) -> pb::RequestOp {
    pb::RequestOp { request: Some(request) }
}

fn created_at(key: &Bytes, revision: i64) -> pb::Compare {
    pb::Compare {
        result: CompareResult::Equal.into(),
        target: CompareTarget::Create.into(),
        key: key.clone(),
        range_end: Bytes::new(),
        target_union: Some(TargetUnion::CreateRevision(revision)),
    }
}

fn pair_of(response: &pb::ResponseOp) -> Option<mvccpb::KeyValue> {
    match &response.response {
        Some(response_op::Response::ResponseRange(range)) => range.kvs.first().cloned(),
        _ => None,
    }
}
