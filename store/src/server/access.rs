//! Access to the store for all services: permission check, fair queueing, then the call.
//!
//! All services go through [`Access`], so that none forgets a step. Locks and elections, which are
//! made of ranges and transactions, are held to the same rules as clients that send these
//! themselves.

use std::sync::Arc;

use bytes::Bytes;
use futures::stream::BoxStream;
use store_proto::etcdserverpb as pb;
use tonic::metadata::MetadataMap;
use tonic::{Extensions, Request, Response, Status};

use super::auth::{Freshness, Guard};
use super::fair_queue::{ClientId, ConnectionId, Gate, Limits, Permit};
use super::range_stream::Chunks;
use crate::auth::Rights;
use crate::command::Command;
use crate::membership::Refusal;
use crate::meters::count;
use crate::reply::{Reply, reply};
use crate::types::*;
use crate::{Embedded, Store, Watcher};

/// The result of a service's method.
pub(super) type Answer<T> = Result<Response<T>, Status>;

/// The messages of a streaming response.
pub(super) type Messages<T> = BoxStream<'static, Result<T, Status>>;

/// The caller of a request: its metadata and its connection's extensions.
#[derive(Clone, Debug, Default)]
pub(super) struct Caller {
    pub metadata: MetadataMap,
    pub extensions: Extensions,
}

impl Caller {
    /// Splits a request into caller and message.
    pub(super) fn of<T>(request: Request<T>) -> (Self, T) {
        let (metadata, extensions, message) = request.into_parts();
        (Self { metadata, extensions }, message)
    }

    /// The client's id in the fair queue. All callers in process share one.
    fn client(&self) -> ClientId {
        let connection = self.extensions.get::<ConnectionId>();
        connection.map_or(ClientId(0), |connection| (*connection).into())
    }
}

/// State shared by all services. Clones are handles to the same.
#[derive(Clone)]
pub(super) struct Access {
    pub store: Arc<Embedded>,
    pub guard: Guard,
    gate: Arc<Gate>,
}

/// Allowance of a message beyond the largest request, as in etcd.
const MESSAGE_OVERHEAD_BYTES: usize = 512 * 1024;

/// Estimated overhead of a request beside its keys and values.
const REQUEST_BYTES: usize = 64;

impl Access {
    pub(super) fn new(store: Arc<Embedded>) -> Self {
        let guard = Guard::new(Arc::clone(&store));
        Self { store, guard, gate: Gate::new(Limits::default()) }
    }

    /// Like [`Access::new`], with other limits of the queue.
    #[cfg(test)]
    pub(super) fn with_limits(store: Arc<Embedded>, limits: Limits) -> Self {
        Self { gate: Gate::new(limits), ..Self::new(store) }
    }

    /// Largest message of a client, and of a fragment of a watch response, in bytes.
    pub(super) fn message_bytes(&self) -> usize {
        self.store.config.max_request_bytes.saturating_add(MESSAGE_OVERHEAD_BYTES)
    }

    /// Number of queued writes.
    pub(super) fn waiting(&self) -> usize {
        self.gate.waiting()
    }

    async fn turn(&self, caller: &Caller, bytes: usize) -> Result<Permit, Status> {
        Ok(self.gate.enter(caller.client(), REQUEST_BYTES + bytes).await?)
    }

    pub(super) async fn range(
        &self,
        caller: &Caller,
        request: RangeRequest,
    ) -> Result<RangeResponse, Status> {
        // The only linearizable request that the check of methods lets through to a learner.
        if !request.serializable && self.store.is_learner() {
            return Err(crate::Error::Membership(Refusal::NotSupportedForLearner).into());
        }
        count(&self.store.published.meters.ranges);
        let check = |rights: &Rights<'_>| rights.range(&request.range);
        let run = || self.store.range(request.clone());
        Ok(self.guard.read(caller, self.freshness(request.serializable).await?, check, run).await?)
    }

    /// Serves a range as a stream. The caller has run [`super::range_stream::check`].
    pub(super) async fn chunks(
        &self,
        caller: &Caller,
        request: RangeRequest,
    ) -> Result<Chunks, Status> {
        count(&self.store.published.meters.ranges);
        let check = |rights: &Rights<'_>| rights.range(&request.range);
        let run = || async {
            let (state, header) = self.store.state_to_read(request.serializable).await?;
            Chunks::of(state, header, request.clone())
        };
        Ok(self.guard.read(caller, self.freshness(request.serializable).await?, check, run).await?)
    }

    /// Runs a put, a delete or a transaction that writes `bytes`.
    async fn write_keys(
        &self,
        caller: &Caller,
        command: &Command,
        bytes: usize,
    ) -> Result<Reply, Status> {
        let _turn = self.turn(caller, bytes).await?;
        let check = |rights: &Rights<'_>| match command {
            Command::Put(request) => rights.put(request),
            Command::DeleteRange(request) => rights.delete(request),
            Command::Txn(txn) => rights.txn(txn),
            _ => rights.root(),
        };
        Ok(self.guard.write(caller, check, || self.store.write_keys(command)).await?)
    }

    pub(super) async fn put(
        &self,
        caller: &Caller,
        request: PutRequest,
    ) -> Result<PutResponse, Status> {
        let bytes = request.key.len() + request.value.len();
        reply!(self.write_keys(caller, &Command::Put(request), bytes).await?, Reply::Put)
    }

    pub(super) async fn delete_range(
        &self,
        caller: &Caller,
        request: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Status> {
        let bytes = request.range.key.len() + request.range.end.len();
        let command = Command::DeleteRange(request);
        reply!(self.write_keys(caller, &command, bytes).await?, Reply::DeleteRange)
    }

    pub(super) async fn txn(&self, caller: &Caller, txn: Txn) -> Result<TxnResponse, Status> {
        if let Some(bytes) = written_bytes(&txn) {
            return reply!(self.write_keys(caller, &Command::Txn(txn), bytes).await?, Reply::Txn);
        }
        let check = |rights: &Rights<'_>| rights.txn(&txn);
        let run = || self.store.txn(txn.clone());
        let freshness = self.freshness(txn.is_serializable()).await?;
        Ok(self.guard.read(caller, freshness, check, run).await?)
    }

    pub(super) async fn compact(&self, caller: &Caller, revision: i64) -> Result<Header, Status> {
        let _turn = self.turn(caller, 0).await?;
        let run = || self.store.compact(revision);
        Ok(self.guard.write(caller, |rights| rights.root(), run).await?)
    }

    pub(super) async fn lease_grant(
        &self,
        caller: &Caller,
        id: i64,
        ttl: i64,
    ) -> Result<LeaseGranted, Status> {
        let _turn = self.turn(caller, 0).await?;
        let run = || self.store.lease_grant(id, ttl);
        Ok(self.guard.write(caller, |rights| rights.authenticated(), run).await?)
    }

    pub(super) async fn lease_revoke(&self, caller: &Caller, id: i64) -> Result<Header, Status> {
        let _turn = self.turn(caller, 0).await?;
        let check = |rights: &Rights<'_>| rights.revoke(id);
        Ok(self.guard.write(caller, check, || self.store.lease_revoke(id)).await?)
    }

    /// Renewing a lease keeps its keys, so it takes the right to write them.
    pub(super) async fn lease_keep_alive(
        &self,
        caller: &Caller,
        id: i64,
    ) -> Result<LeaseGranted, Status> {
        let check = |rights: &Rights<'_>| rights.revoke(id);
        let run = || self.store.lease_keep_alive(id);
        let kept = self.guard.read(caller, Freshness::Latest, check, run).await?;
        if kept.ttl > 0 {
            count(&self.store.published.meters.leases_renewed);
        }
        Ok(kept)
    }

    pub(super) async fn lease_time_to_live(
        &self,
        caller: &Caller,
        id: i64,
        with_keys: bool,
    ) -> Result<LeaseStatus, Status> {
        let check = |rights: &Rights<'_>| match with_keys {
            true => rights.see_lease(id),
            false => rights.authenticated(),
        };
        let run = || self.store.lease_time_to_live(id, with_keys);
        Ok(self.guard.read(caller, Freshness::Latest, check, run).await?)
    }

    pub(super) async fn leases(&self, caller: &Caller) -> Result<Vec<i64>, Status> {
        let run = || self.store.leases();
        Ok(self.guard.read(caller, Freshness::Latest, |rights| rights.list_leases(), run).await?)
    }

    /// Opens a watch with the caller's permissions.
    pub(super) async fn watch(
        &self,
        caller: &Caller,
        request: WatchRequest,
    ) -> Result<Watcher, Status> {
        let check = |rights: &Rights<'_>| rights.range(&request.range);
        let run = || self.store.watch(request.clone());
        Ok(self.guard.read(caller, Freshness::Local, check, run).await?)
    }

    /// The header of a response that reads nothing.
    pub(super) async fn header(&self) -> Result<Option<pb::ResponseHeader>, Status> {
        Ok(super::convert::header(self.store.status().await?.header))
    }

    /// Serializable reads are checked against this member's own state, as they are read. After a crash they
    /// wait until that state is no older than one that was served.
    async fn freshness(&self, is_serializable: bool) -> Result<Freshness, Status> {
        if !is_serializable {
            return Ok(Freshness::Latest);
        }
        self.store.regain_served_state().await?;
        Ok(Freshness::Local)
    }
}

/// Bytes of keys and values that a transaction may write; `None` if it only reads.
fn written_bytes(txn: &Txn) -> Option<usize> {
    let size = |key: &Bytes, value: &Bytes| Some(key.len() + value.len());
    let sizes = txn.success.iter().chain(&txn.failure).filter_map(|op| match op {
        RequestOp::Range(_) => None,
        RequestOp::Put(request) => size(&request.key, &request.value),
        RequestOp::DeleteRange(request) => size(&request.range.key, &request.range.end),
        RequestOp::Txn(nested) => written_bytes(nested),
    });
    sizes.fold(None, |sum, bytes| Some(sum.unwrap_or(0) + bytes))
}

#[cfg(test)]
mod tests {
    use futures::StreamExt;
    use futures::stream::FuturesUnordered;

    use super::*;
    use crate::Config;

    fn caller() -> Caller {
        let mut caller = Caller::default();
        caller.extensions.insert(ConnectionId::next());
        caller
    }

    /// One client with a thousand puts in flight, another with one.
    #[tokio::test]
    async fn a_busy_client_does_not_starve_another() {
        let store = Embedded::open(Config::default()).await.expect("a store opens");
        let limits = Limits { in_flight: 4, ..Limits::default() };
        let access = Access::with_limits(store.clone(), limits);
        let put = |key: String| PutRequest { key: key.into(), ..PutRequest::default() };
        let (busy, quiet) = (caller(), caller());
        let mut puts: FuturesUnordered<_> =
            (0..1000).map(|at| access.put(&busy, put(format!("busy{at}")))).collect();
        // All are in flight or queued.
        assert!(futures::poll!(puts.next()).is_pending());
        assert_eq!(access.waiting(), 996);
        let alone = access.put(&quiet, put("quiet".into()));
        let drain = puts.by_ref().for_each(|outcome| async { drop(outcome.expect("accepted")) });
        let (alone, ()) = futures::join!(alone, drain);
        let revision = alone.expect("the put is accepted").header.revision;
        // After those in flight, and those started until its turn comes.
        assert!(revision <= 1 + 4 + 4 + 1, "the quiet client waited until {revision}");
        assert_eq!(store.current_revision(), 1002);
        assert_eq!(access.waiting(), 0);
        store.shutdown().await;
    }

    #[tokio::test]
    async fn reads_bypass_the_fair_queue() {
        let store = Embedded::open(Config::default()).await.expect("a store opens");
        let none = Limits { in_flight: 1, waiting: 0, ..Limits::default() };
        let access = Access::with_limits(store.clone(), none);
        let client = caller();
        let turn = access.turn(&client, 0).await.expect("there is room");
        let put = PutRequest { key: "a".into(), ..PutRequest::default() };
        let refused = access.put(&client, put.clone()).await.expect_err("there is no room");
        let actual = (refused.code(), refused.message());
        assert_eq!(actual, (tonic::Code::ResourceExhausted, "etcdserver: too many requests"));
        let range = RangeRequest { range: KeyRange::single("a"), ..RangeRequest::default() };
        access.range(&client, range.clone()).await.expect("reads go on");
        let read_only = Txn { success: vec![RequestOp::Range(range)], ..Txn::default() };
        access.txn(&client, read_only).await.expect("reads go on");
        drop(turn);
        access.put(&client, put).await.expect("there is room again");
        store.shutdown().await;
    }

    #[test]
    fn writing_transactions_are_recognised() {
        let read = RequestOp::Range(RangeRequest::default());
        let put = |bytes: usize| {
            let value = vec![0; bytes].into();
            RequestOp::Put(PutRequest { key: "k".into(), value, ..PutRequest::default() })
        };
        let txn = |success: Vec<RequestOp>, failure: Vec<RequestOp>| Txn {
            compare: Vec::new(),
            success,
            failure,
        };
        let nested = RequestOp::Txn(txn(vec![put(4)], vec![read.clone()]));
        let cases = [
            (txn(vec![], vec![]), None),
            (txn(vec![read.clone()], vec![read.clone()]), None),
            (txn(vec![RequestOp::Txn(txn(vec![read.clone()], vec![]))], vec![]), None),
            (txn(vec![put(0)], vec![]), Some(1)),
            (txn(vec![put(1), read], vec![put(2), nested]), Some(10)),
        ];
        for (txn, expected) in cases {
            assert_eq!(written_bytes(&txn), expected, "{txn:?}");
        }
    }
}
