//! The receiving end of a stream of appends.
//!
//! Requests go to Raft's core in the order of their arrival, from the connection's task. Rejected:
//! openraft's `stream_append`, whose own task costs two more wake-ups for each request, and which
//! answers all of them.

use std::sync::Weak;
use std::task::{Poll, ready};

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, future, stream};
use openraft::Raft;
use openraft::raft::{StreamAppendError, StreamAppendResult};
use openraft::storage::RaftLogReader;
use store_proto::peer as pb;
use tonic::Status;

use super::handler::stopped;
use super::wire;
use crate::Embedded;
use crate::raft::log::LogStore;
use crate::raft::machine::StateMachine;
use crate::raft::types::TypeConfig;

/// Requests of one stream that wait for their answers: the leader's window.
const IN_FLIGHT: usize = 64;

type Outcome = Result<StreamAppendResult<TypeConfig>, Status>;

/// The outcomes of all requests but notices, in order. Ends after the first that is no match.
pub(super) fn outcomes(
    store: Weak<Embedded>,
    requests: BoxStream<'static, pb::AppendRequest>,
) -> BoxStream<'static, Outcome> {
    let submitted = requests.filter_map(move |request| {
        future::ready(store.upgrade().and_then(|store| submit(&store, request)))
    });
    let mut outcomes = submitted.buffered(IN_FLIGHT).boxed();
    let mut ended = false;
    let until_refusal = stream::poll_fn(move |context| {
        if ended {
            return Poll::Ready(None);
        }
        let outcome = ready!(outcomes.poll_next_unpin(context));
        ended = !matches!(outcome, Some(Ok(Ok(_))));
        Poll::Ready(outcome)
    });
    until_refusal.boxed()
}

/// Starts a request, and returns the wait for its outcome; `None` for a notice.
fn submit(store: &Embedded, request: pb::AppendRequest) -> Option<BoxFuture<'static, Outcome>> {
    if request.is_confirmation {
        return Some(confirm(store.log.clone(), request.vote).boxed());
    }
    let is_notice = request.is_notice;
    // The first poll queues the request for the core. Put off by the task's budget, it could be
    // overtaken by the next request.
    let mut appending =
        tokio::task::coop::unconstrained(append(store.raft.clone(), request)).boxed();
    match (&mut appending).now_or_never() {
        // If the core refuses it, it refuses the next append too.
        _ if is_notice => None,
        Some(outcome) => Some(future::ready(outcome).boxed()),
        None => Some(appending),
    }
}

async fn append(raft: Raft<TypeConfig, StateMachine>, request: pb::AppendRequest) -> Outcome {
    let request = wire::take_append(request)?;
    let outcome = raft.append_entries(request).await.map_err(stopped)?;
    // The protocol carries no hints: the leader searches for the last common entry.
    Ok(outcome.map_err(Into::into))
}

/// Confirms the leader of `claimed`, unless this member has voted in a later term. A vote is in the
/// log before any member counts it, so neither the core nor the disk is needed.
async fn confirm(mut log: LogStore, claimed: Option<pb::Vote>) -> Outcome {
    let claimed = wire::take_vote(claimed)?;
    Ok(match log.read_vote().await.map_err(stopped)? {
        Some(vote) if vote.leader_id.term > claimed.leader_id.term => {
            Err(StreamAppendError::HigherVote(vote))
        }
        Some(_) | None => Ok(None),
    })
}
