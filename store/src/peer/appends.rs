//! The receiving end of a stream of appends.
//!
//! Requests go to Raft's core in the order of their arrival, from the connection's task. Rejected:
//! openraft's `stream_append`, whose own task costs two more wake-ups for each request, and which
//! answers all of them.

use std::sync::{Arc, Weak};
use std::task::{Poll, ready};

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, future, stream};
use openraft::Raft;
use openraft::raft::{StreamAppendError, StreamAppendResult};
use openraft::storage::RaftLogReader;
use store_proto::peer as pb;
use tonic::Status;

use super::contradiction::refusal;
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
    let mut reached = None;
    let submitted = requests.filter_map(move |request| {
        future::ready(store.upgrade().and_then(|store| submit(&store, request, &mut reached)))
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
fn submit(
    store: &Arc<Embedded>,
    mut request: pb::AppendRequest,
    reached: &mut Option<pb::LogId>,
) -> Option<BoxFuture<'static, Outcome>> {
    if let Ok(vote) = wire::take_vote(request.vote)
        && store.append_contradicts(&vote, &request)
    {
        store.refuse_leader(vote);
        let store = Arc::clone(store);
        return Some(Box::pin(async move {
            store.end_if_outvoted(vote).await;
            Err(refusal())
        }));
    }
    if request.is_confirmation {
        return Some(confirm(store.log.clone(), request.vote).boxed());
    }
    limit_commit(&store.log, &mut request, reached);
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

/// Lowers the commit of `request` to an entry that the log will have. openraft would keep a higher one, even from a
/// leader that it refuses, and apply it to the entries of a later leader with another history.
///
/// `reached` is the end of the stream's last request, which may still wait for the core, if the log takes that request.
fn limit_commit(log: &LogStore, request: &mut pb::AppendRequest, reached: &mut Option<pb::LogId>) {
    let own_term = log.vote().map_or(0, |vote| vote.leader_id.term);
    let is_current = request.vote.is_some_and(|vote| vote.term >= own_term);
    let fits = request.previous.is_none_or(|previous| {
        *reached == Some(previous) || log.may_have_held(&wire::take_log_id(previous))
    });
    let end = request.entries.last().map(wire::id_of).or(request.previous);
    *reached = end.filter(|_| is_current && fits);
    request.commit = request.commit.and_then(|commit| {
        reached.map(|reached| if reached.index < commit.index { reached } else { commit })
    });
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
