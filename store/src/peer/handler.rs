//! Handler of calls from other members, independent of the transport.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::StreamExt;
use futures::future::ready;
use futures::stream::BoxStream;
use prost::Message as _;
use store_proto::peer as pb;
use store_proto::peer::answer::Answer;
use store_proto::peer::question::Question;
use tonic::Status;

use super::forward::Outcome;
use super::identity::{CallerIdentity, LocalIdentity, put_voters, says_removed};
use super::install::install;
use super::network::Responses;
use super::{appends, pieces, wire};
use crate::Embedded;
use crate::Error;
use crate::raft::types::{TypeConfig, forced_at, index_of};

/// Answers calls while the member runs. Holds only a weak reference to it.
#[derive(Clone)]
pub struct PeerHandler {
    store: Weak<Embedded>,
}

pub(super) fn stopped(_: impl std::fmt::Display) -> Status {
    Status::from(Error::Stopped)
}

impl PeerHandler {
    pub fn new(store: &Arc<Embedded>) -> Self {
        Self { store: Arc::downgrade(store) }
    }

    fn store(&self) -> Result<Arc<Embedded>, Status> {
        let store = self.store.upgrade().ok_or_else(|| Status::from(Error::Stopped))?;
        store.check_running()?;
        Ok(store)
    }

    fn authorize(&self, caller: &CallerIdentity) -> Result<Arc<Embedded>, Status> {
        let store = self.store()?;
        let membership = store.published.membership.load();
        let identity = store.published.identity;
        let local = LocalIdentity {
            cluster_id: identity.cluster_id,
            member_id: identity.member_id,
            membership: index_of(&membership),
            forced_at: forced_at(membership.membership()),
            knows_caller: membership.membership().get_node(&caller.from).is_some(),
            directory: store.links.directories.own(),
            callers_directory: store.links.directories.of_peer(caller.from),
        };
        if let Err(mut status) = caller.check(&local) {
            if says_removed(&status) {
                put_voters(&mut status, membership.voter_ids());
            }
            let (from, reason) = (format!("{:x}", caller.from), status.message());
            if let Some(suppressed) = store.links.refusals.allows(&format!("{from} {reason}")) {
                tracing::warn!(
                    caller = from,
                    reason,
                    suppressed,
                    "a caller on the peer port is refused"
                );
            }
            return Err(status);
        }
        Ok(store)
    }

    /// Appends a leader's entries. Requests are pipelined: the next is read before the last is
    /// answered.
    pub fn append(
        &self,
        caller: CallerIdentity,
        requests: BoxStream<'static, Result<pb::AppendRequest, Status>>,
    ) -> Result<Responses, Status> {
        let store = self.store()?;
        let admitted = self.authorize(&caller).and_then(|_| store.check_admitted());
        admitted.inspect_err(|_| store.note_refused_leader(&caller))?;
        let (received, sent) =
            (store.links.traffic.with(caller.from), store.links.traffic.with(caller.from));
        // Ends when the stream breaks, and when the member stops.
        let requests = requests.take_while(|request| ready(request.is_ok()));
        let requests = requests.filter_map(|request| ready(request.ok()));
        let requests = requests.inspect(move |request| received.received(request));
        let requests = requests.take_until(store.stopping().cancelled_owned()).boxed();
        let stream_guard = store.contact().register_stream(caller.from);
        let responses = appends::outcomes(self.store.clone(), requests).map(move |outcome| {
            let outcome = outcome?;
            if outcome.is_ok() {
                stream_guard.record_append();
            }
            let response = wire::put_appended(outcome);
            sent.sent(&response);
            Ok(response)
        });
        Ok(responses.boxed())
    }

    /// Receives and installs a snapshot.
    pub async fn snapshot(
        &self,
        caller: CallerIdentity,
        pieces: BoxStream<'static, Result<pb::SnapshotPiece, Status>>,
    ) -> Result<pb::SnapshotAnswer, Status> {
        let store = self.authorize(&caller)?;
        store.check_admitted()?;
        let values = store.published.values.clone();
        let under_way = Arc::clone(&store.published.space.installations);
        let received = pieces::receive(pieces, store.snapshot_dir(), values).await?;
        tracing::info!(
            from = format_args!("{:x}", caller.from),
            last = ?received.meta.last_log_id,
            "received a snapshot"
        );
        let snapshot = openraft::type_config::alias::SnapshotOf::<TypeConfig, _> {
            meta: received.meta,
            snapshot: received.image,
        };
        let reserve = store.published.space.reserve();
        let file = Some(received.file)
            .filter(|file| reserve.is_none_or(|reserve| reserve.fits_snapshot(file.bytes())));
        let vote = received.vote;
        store.check_snapshot(vote, snapshot.meta.last_log_id).await?;
        let raft = store.raft.clone();
        let log = store.log.clone();
        // The installation goes on if the caller leaves.
        let installing = base::task::spawn_for_result(async move {
            let installed = install(&raft, &log, vote, snapshot).await;
            drop(under_way);
            // Removing a large file takes long. Work that cannot run is dropped here.
            drop(crate::work::blocking(move || drop(file)).await);
            installed
        });
        let response = installing.await.map_err(|_| crate::Error::Stopped)?.map_err(stopped)?;
        Ok(pb::SnapshotAnswer { vote: Some(wire::put_vote(&response.vote)) })
    }

    /// Answers a question.
    pub async fn ask(
        &self,
        caller: CallerIdentity,
        question: pb::Question,
    ) -> Result<pb::Answer, Status> {
        let question_bytes = question.encoded_len() as u64;
        let question = question
            .question
            .ok_or_else(|| Status::unimplemented("this version does not support this request"))?;
        if let Question::Members(pb::Members {}) = question {
            // Joining members ask this before they know the cluster id.
            return Ok(wire::answer(Answer::Members(self.store()?.report())));
        }
        let store = self.authorize(&caller)?;
        let traffic = store.links.traffic.with(caller.from);
        traffic.received_bytes.fetch_add(question_bytes, Ordering::Relaxed);
        let answer = match question {
            Question::Vote(ballot) => {
                store.check_ballot(&ballot)?;
                let response = store.raft.vote(wire::take_ballot(ballot, store.log.vote())?).await;
                Answer::Vote(wire::put_ballot_answer(&response.map_err(stopped)?))
            }
            Question::PreVote(ballot) => {
                store.check_ballot(&ballot)?;
                let response = store.raft.pre_vote(wire::take_ballot(ballot, None)?).await;
                Answer::Vote(wire::put_ballot_answer(&response.map_err(stopped)?))
            }
            Question::HandOver(handover) => {
                store.check_admitted()?;
                let request = wire::take_handover(handover)?;
                let response = store.raft.handle_transfer_leader(request).await;
                Answer::HandOver(wire::put_handover_answer(&response.map_err(stopped)?))
            }
            Question::Forward(forward) => Answer::Forward(propose(&store, forward).await?),
            Question::ReadIndex(pb::ReadIndex { term }) => {
                let index = store.read_index_for(caller.from, term).await?;
                Answer::ReadIndex(pb::ReadIndexAnswer { index })
            }
            Question::LeaseRenew(pb::LeaseRenew { id }) => {
                let ttl = store.renew_as_leader(id).await?;
                Answer::Lease(pb::LeaseAnswer { ttl })
            }
            Question::LeaseBatch(pb::LeaseBatch { ids }) => {
                let ttls = store.renew_batch_as_leader(&ids).await?;
                Answer::LeaseBatch(pb::LeaseBatchAnswer { ttls })
            }
            Question::LeaseRemaining(pb::LeaseRemaining { id }) => {
                let ttl = store.lease_remaining_here(id).await?;
                Answer::Lease(pb::LeaseAnswer { ttl })
            }
            Question::HashKv(pb::HashKv { revision }) => {
                let hashed = store.hash_kv(revision).await?;
                Answer::HashKv(pb::HashKvAnswer {
                    hash: hashed.hash,
                    revision: hashed.revision,
                    compact_revision: hashed.compact_revision,
                    current_revision: hashed.header.revision,
                })
            }
            Question::Copies(wanted) => {
                Answer::Copies(crate::repair::answer(&store, wanted).await?)
            }
            Question::ChangeMembers(change) => {
                let index = store.change_members_here(change).await?;
                Answer::ChangeMembers(pb::ChangeAnswer { index })
            }
            Question::Removed(pb::Removed { index }) => {
                store.observe_removal(index);
                Answer::Done(pb::Done {})
            }
            Question::Members(pb::Members {}) => unreachable!("answered above"),
        };
        let answer = wire::answer(answer);
        traffic.sent(&answer);
        Ok(answer)
    }
}

/// Proposes forwarded commands, if this member leads in the sender's term. Answers when all of them
/// are applied here, or discarded.
async fn propose(store: &Embedded, forward: pb::Forward) -> Result<pb::ForwardAnswer, Status> {
    let mut outcomes = Vec::with_capacity(forward.commands.len());
    for command in forward.commands {
        // Copied out of the message: see `wire::take_entry`.
        let command = Bytes::copy_from_slice(&command);
        outcomes.push(store.write_in(forward.term, command).await?);
    }
    let mut refused = Vec::new();
    for (at, outcome) in outcomes.into_iter().enumerate() {
        if outcome.await == Outcome::Refused {
            refused.push(at as u32);
        }
    }
    Ok(pb::ForwardAnswer { refused })
}
