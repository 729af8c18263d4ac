//! The `v3electionpb.Election` service: leader election among clients.

use bytes::Bytes;
use futures::StreamExt;
use store_proto::v3electionpb as pb;
use store_proto::v3electionpb::election_server::Election;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::queue::{
    Session, as_unknown, created_at, enqueue_txn, key_of, next_events, oldest, prefix_of, read_at,
};
use crate::server::access::{Access, Answer, Caller, Messages};
use crate::server::convert;
use crate::types::*;

const NOT_LEADER: &str = "election: not leader";
const NO_LEADER: &str = "election: no leader";
const NO_LEADER_KEY: &str = "\"leader\" field must be provided";

/// Values queued for a slow observer; beyond that the observer is fed from history.
const ANSWERS_IN_FLIGHT: usize = 16;

pub(in crate::server) struct ElectionService(pub Access);

#[tonic::async_trait]
impl Election for ElectionService {
    /// Returns once the caller leads. If its lease campaigns already, only the value is changed.
    async fn campaign(
        &self,
        request: Request<pb::CampaignRequest>,
    ) -> Answer<pb::CampaignResponse> {
        let (caller, request) = Caller::of(request);
        campaign(&self.0, caller, request).await.map(Response::new).map_err(as_unknown)
    }

    /// Changes the leader's value without a new election.
    async fn proclaim(
        &self,
        request: Request<pb::ProclaimRequest>,
    ) -> Answer<pb::ProclaimResponse> {
        let (caller, request) = Caller::of(request);
        let Some(leader) = request.leader else { return Err(Status::unknown(NO_LEADER_KEY)) };
        let session = Session { access: &self.0, caller: &caller };
        let lease = session.lease_or_grant(leader.lease).await.map_err(as_unknown)?;
        let claim = Claim { key: leader.key, revision: leader.rev, lease };
        let header = claim.proclaim(session, request.value).await.map_err(as_unknown)?;
        Ok(Response::new(pb::ProclaimResponse { header: convert::header(header) }))
    }

    async fn leader(&self, request: Request<pb::LeaderRequest>) -> Answer<pb::LeaderResponse> {
        let (caller, request) = Caller::of(request);
        let range = oldest(&prefix_of(&request.name));
        let answer = self.0.range(&caller, range).await.map_err(as_unknown)?;
        match answer.kvs.into_iter().next() {
            Some(kv) => Ok(Response::new(leader_response(answer.header, kv)?)),
            None => Err(Status::unknown(NO_LEADER)),
        }
    }

    type ObserveStream = Messages<pb::LeaderResponse>;

    /// Streams the leader's values across elections. As in etcd, a value that is replaced while
    /// leadership changes may be skipped, and the stream ends without an error when the store
    /// cannot go on. A damaged value ends it with an error.
    async fn observe(&self, request: Request<pb::LeaderRequest>) -> Answer<Self::ObserveStream> {
        let (caller, request) = Caller::of(request);
        let access = self.0.clone();
        let (answers, stream) = mpsc::channel(ANSWERS_IN_FLIGHT);
        base::task::spawn(async move {
            let gone = answers.clone();
            let observer = Observer { access, caller, prefix: prefix_of(&request.name), answers };
            tokio::select! {
                outcome = observer.run() => {
                    if let Err(refusal) = outcome {
                        tracing::debug!(%refusal, "an observed election ends");
                    }
                }
                () = gone.closed() => {}
            }
        });
        let leaders = ReceiverStream::new(stream).map(|(header, kv)| leader_response(header, kv));
        Ok(Response::new(Box::pin(leaders)))
    }

    /// Gives up leadership. Not leading is no error.
    async fn resign(&self, request: Request<pb::ResignRequest>) -> Answer<pb::ResignResponse> {
        let (caller, request) = Caller::of(request);
        let Some(leader) = request.leader else { return Err(Status::unknown(NO_LEADER_KEY)) };
        let session = Session { access: &self.0, caller: &caller };
        let lease = session.lease_or_grant(leader.lease).await.map_err(as_unknown)?;
        let claim = Claim { key: leader.key, revision: leader.rev, lease };
        let header = claim.resign(session).await.map_err(as_unknown)?;
        Ok(Response::new(pb::ResignResponse { header: convert::header(header) }))
    }
}

/// A candidate's key, its create revision and its lease.
#[derive(Clone, Debug)]
struct Claim {
    key: Bytes,
    revision: i64,
    lease: i64,
}

impl Claim {
    async fn proclaim(&self, session: Session<'_>, value: Bytes) -> Result<Header, Status> {
        let (key, lease) = (convert::key_range(self.key.clone(), Bytes::new())?.key, self.lease);
        let put = PutRequest { key, value, lease, ..PutRequest::default() };
        let txn = Txn {
            compare: vec![created_at(&self.key, self.revision)],
            success: vec![RequestOp::Put(put)],
            failure: Vec::new(),
        };
        let answer = session.txn(txn).await?;
        if answer.succeeded { Ok(answer.header) } else { Err(Status::unknown(NOT_LEADER)) }
    }

    async fn resign(&self, session: Session<'_>) -> Result<Header, Status> {
        let range = convert::key_range(self.key.clone(), Bytes::new())?;
        let txn = Txn {
            compare: vec![created_at(&self.key, self.revision)],
            success: vec![RequestOp::DeleteRange(DeleteRangeRequest { range, prev_kv: false })],
            failure: Vec::new(),
        };
        Ok(session.txn(txn).await?.header)
    }
}

async fn campaign(
    access: &Access,
    caller: Caller,
    request: pb::CampaignRequest,
) -> Result<pb::CampaignResponse, Status> {
    let mut candidate = Candidate { access, caller, claim: None };
    let session = Session { access, caller: &candidate.caller };
    let lease = session.lease_or_grant(request.lease).await?;
    let prefix = prefix_of(&request.name);
    let key = key_of(&prefix, lease);
    let txn = enqueue_txn(&key, request.value.clone(), lease);
    let answer = session.enqueue(&key, txn).await?;
    let mut claim = Claim { key: key.clone(), revision: answer.header.revision, lease };
    let mut has_other_value = false;
    if let Some(standing) = read_at(&answer, 0) {
        claim.revision = standing.create_revision;
        has_other_value = standing.value.read()? != request.value;
    }
    candidate.claim = Some(claim.clone());
    let session = Session { access, caller: &candidate.caller };
    if has_other_value {
        claim.proclaim(session, request.value).await?;
    }
    let waited = session.wait_for_older(&prefix, claim.revision - 1).await;
    // As in etcd, a candidate that fails here keeps its key until its lease expires; one that is
    // cancelled resigns.
    candidate.claim = None;
    waited?;
    Ok(pb::CampaignResponse {
        header: convert::header(answer.header),
        leader: Some(pb::LeaderKey { name: request.name, key, rev: claim.revision, lease }),
    })
}

/// Resigns for a caller that is cancelled while it waits, or whose value is refused.
struct Candidate<'a> {
    access: &'a Access,
    caller: Caller,
    claim: Option<Claim>,
}

impl Drop for Candidate<'_> {
    fn drop(&mut self) {
        let Some(claim) = self.claim.take() else { return };
        let (access, caller) = (self.access.clone(), std::mem::take(&mut self.caller));
        // Detached: one request, bounded by the store's own timeout.
        base::task::spawn(async move {
            if let Err(refusal) = claim.resign(Session { access: &access, caller: &caller }).await {
                tracing::debug!(%refusal, "a candidate's key stays until its lease ends");
            }
        });
    }
}

fn leader_response(header: Header, kv: KeyValue) -> Result<pb::LeaderResponse, Status> {
    Ok(pb::LeaderResponse { header: convert::header(header), kv: Some(convert::key_value(kv)?) })
}

/// Streams one election to one client.
struct Observer {
    access: Access,
    caller: Caller,
    prefix: Bytes,
    answers: mpsc::Sender<(Header, KeyValue)>,
}

impl Observer {
    async fn run(&self) -> Result<(), Status> {
        loop {
            let answer = self.access.range(&self.caller, oldest(&self.prefix)).await?;
            let header = answer.header;
            let (header, leader) = match answer.kvs.into_iter().next() {
                Some(kv) => (header, kv),
                None => self.first_candidate(header).await?,
            };
            let (key, revision) = (leader.key.clone(), header.revision);
            self.tell(header, leader).await?;
            self.follow(key, Header { revision: revision + 1, ..header }).await?;
        }
    }

    /// Waits for the first put under the prefix.
    async fn first_candidate(&self, header: Header) -> Result<(Header, KeyValue), Status> {
        let range = KeyRange::prefix(self.prefix.clone());
        let mut watcher = self.watch(range, header.revision).await?;
        loop {
            let (revision, events) = next_events(&mut watcher).await?;
            let put = events.iter().find(|event| event.event_type == EventType::Put);
            if let Some(event) = put {
                return Ok((Header { revision, ..header }, KeyValue::clone(&event.kv)));
            }
        }
    }

    /// Streams the leader's values from `start`'s revision on, until its key is deleted.
    async fn follow(&self, key: Bytes, start: Header) -> Result<(), Status> {
        let mut watcher = self.watch(KeyRange::single(key), start.revision).await?;
        loop {
            let (revision, events) = next_events(&mut watcher).await?;
            for event in events.iter() {
                match event.event_type {
                    EventType::Delete => return Ok(()),
                    EventType::Put => {
                        self.tell(Header { revision, ..start }, KeyValue::clone(&event.kv)).await?;
                    }
                }
            }
        }
    }

    async fn watch(&self, range: KeyRange, start_revision: i64) -> Result<crate::Watcher, Status> {
        self.access.watch(&self.caller, WatchRequest { range, start_revision }).await
    }

    async fn tell(&self, header: Header, leader: KeyValue) -> Result<(), Status> {
        let sent = self.answers.send((header, leader)).await;
        sent.map_err(|_| Status::cancelled("the observer is gone"))
    }
}
