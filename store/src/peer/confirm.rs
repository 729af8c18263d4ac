//! Confirmation of leadership by a quorum (`docs/design/store.md`).
//!
//! The leader asks voters whether they have voted in a later term, each on an append stream that is
//! kept for this. It asks only those that made the last quorum. The others are asked when one of
//! these fails, and at short intervals, so that a slow voter delays a round for one interval at most
//! and is then replaced. Clocks only choose whom to ask: an answer counts for the round that sent its
//! request, and for no other.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::{StreamExt, TryFutureExt};
use openraft::{RaftState, ServerState};
use store_proto::peer as pb;
use tokio::sync::mpsc;
use tokio::time::{Instant, Sleep};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::links::{Link, Links};
use super::network::Responses;
use super::wire;
use crate::config::Cluster;
use crate::raft::tuning::leader_lease;
use crate::raft::types::{StoredMembership, TypeConfig, Vote, term_of};

/// Times in a heartbeat interval that all voters are asked, while rounds follow each other.
const FULL_ROUNDS_PER_HEARTBEAT: u32 = 10;

/// Unanswered requests after which a stream is replaced.
const MAX_UNANSWERED: usize = 64;

/// A member's claim to lead.
#[derive(Debug)]
pub(crate) struct Mandate {
    vote: Vote,
    /// The effective membership, committed or not.
    membership: Arc<StoredMembership>,
    /// The commit index: no later entry was acknowledged, unless there is a later leader.
    pub committed: u64,
}

impl Mandate {
    /// `None` unless member `me` leads and has committed an entry of its term, before which it does
    /// not know what earlier leaders have committed.
    pub fn of(state: &RaftState<TypeConfig>, me: u64) -> Option<Self> {
        let (vote, committed) = (*state.vote_ref(), state.local_committed()?);
        let leads = state.server_state == ServerState::Leader && vote.leader_id.voted_for == me;
        (leads && term_of(committed) == vote.leader_id.term).then(|| Self {
            vote,
            membership: Arc::clone(state.membership_state.effective()),
            committed: committed.index,
        })
    }

    pub fn term(&self) -> u64 {
        self.vote.leader_id.term
    }

    /// True if the leader and `others` are a majority of the voters; during a change of members, of
    /// both the old and the new ones.
    pub fn is_quorum(&self, others: &[u64]) -> bool {
        let agrees = |id: u64| id == self.vote.leader_id.voted_for || others.contains(&id);
        let mut sets = self.membership.membership().get_joint_config().iter();
        sets.all(|voters| 2 * voters.iter().filter(|id| agrees(**id)).count() > voters.len())
    }

    fn other_voters(&self) -> Vec<u64> {
        self.membership.voter_ids().filter(|id| *id != self.vote.leader_id.voted_for).collect()
    }
}

/// The leader's side of the rounds, one at a time.
#[derive(Default)]
pub(crate) struct Confirmer {
    streams: Streams,
    /// The voters that made the last quorum.
    quickest: Vec<u64>,
    /// Ends when all voters are asked next. Kept between rounds, since each new short timer would
    /// wake the runtime's driver.
    full_round: Option<Pin<Box<Sleep>>>,
}

impl Confirmer {
    /// True if a quorum has voted in no later term than that of `mandate`, as of after this call
    /// began. Gives up after the length of the leader's lease.
    pub async fn confirm(&mut self, links: &Links, mandate: &Mandate, cluster: &Cluster) -> bool {
        let interval = cluster.heartbeat_interval / FULL_ROUNDS_PER_HEARTBEAT;
        let round = self.round(links, mandate, interval);
        let outcome = tokio::time::timeout(leader_lease(cluster), round).await;
        if outcome.is_err() {
            self.streams.0.retain(|_, stream| stream.unanswered == 0);
        }
        outcome.unwrap_or(false)
    }

    async fn round(&mut self, links: &Links, mandate: &Mandate, interval: Duration) -> bool {
        let Self { streams, quickest, full_round } = self;
        let full_round = full_round.get_or_insert_with(|| Box::pin(tokio::time::sleep(interval)));
        let voters = mandate.other_voters();
        streams.0.retain(|id, _| voters.contains(id));
        let (mut awaited, mut spare): (Vec<u64>, Vec<u64>) =
            voters.into_iter().partition(|id| quickest.contains(id));
        streams.ask(links, &awaited, mandate);
        let mut confirmed = Vec::new();
        while !mandate.is_quorum(&confirmed) {
            let enough = mandate.is_quorum(&[confirmed.as_slice(), awaited.as_slice()].concat());
            if !enough && spare.is_empty() {
                return false;
            }
            let answers = poll_fn(|context| streams.poll_answers(&mut awaited, context));
            let answers = tokio::select! {
                biased;
                () = full_round.as_mut(), if enough && !spare.is_empty() => None,
                answers = answers, if enough => Some(answers),
                else => None,
            };
            let Some(answers) = answers else {
                full_round.as_mut().reset(Instant::now() + interval);
                streams.ask(links, &spare, mandate);
                awaited.append(&mut spare);
                continue;
            };
            for id in answers {
                if !mandate.is_quorum(&confirmed) {
                    confirmed.push(id);
                }
            }
        }
        *quickest = confirmed;
        true
    }
}

/// The streams by voter.
#[derive(Default)]
struct Streams(BTreeMap<u64, VoterStream>);

impl Streams {
    fn ask(&mut self, links: &Links, voters: &[u64], mandate: &Mandate) {
        for id in voters {
            let kept = self.0.remove(id).filter(VoterStream::is_usable);
            let mut stream = kept.unwrap_or_else(|| VoterStream::open(links.to(*id, &[])));
            stream.ask(&mandate.vote);
            self.0.insert(*id, stream);
        }
    }

    /// Ready once some of `awaited` have answered or failed. Removes those, and returns the ones that
    /// confirm.
    fn poll_answers(
        &mut self,
        awaited: &mut Vec<u64>,
        context: &mut Context<'_>,
    ) -> Poll<Vec<u64>> {
        let (before, mut confirming) = (awaited.len(), Vec::new());
        awaited.retain(|id| {
            let stream = self.0.get_mut(id).expect("a voter that was asked has a stream");
            let Poll::Ready(answer) = stream.poll_answer(context) else { return true };
            match answer {
                Ok(()) => confirming.push(*id),
                Err(status) => {
                    tracing::debug!(%status, member = *id, "leadership is not confirmed");
                    self.0.remove(id);
                }
            }
            false
        });
        if awaited.len() < before { Poll::Ready(confirming) } else { Poll::Pending }
    }
}

/// An append stream that carries only confirmations.
struct VoterStream {
    requests: mpsc::Sender<pb::AppendRequest>,
    responses: Responses,
    unanswered: usize,
}

impl VoterStream {
    /// Connects when its answers are first polled.
    fn open(Link { peer, caller }: Link) -> Self {
        let (requests, receiver) = mpsc::channel(MAX_UNANSWERED);
        let opening =
            async move { peer.append(caller, Box::pin(ReceiverStream::new(receiver))).await };
        Self { requests, responses: opening.try_flatten_stream().boxed(), unanswered: 0 }
    }

    fn is_usable(&self) -> bool {
        self.unanswered < MAX_UNANSWERED && !self.requests.is_closed()
    }

    fn ask(&mut self, vote: &Vote) {
        let vote = Some(wire::put_vote(vote));
        let request = pb::AppendRequest { vote, is_confirmation: true, ..Default::default() };
        self.unanswered += 1;
        // The channel has room, so this fails only if the stream broke, and then the answers tell why.
        let _ = self.requests.try_send(request);
    }

    /// The answer to the latest request. Those to earlier ones are read and count for nothing.
    fn poll_answer(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Status>> {
        while self.unanswered > 0 {
            let response = ready!(self.responses.poll_next_unpin(context));
            let response = response.unwrap_or_else(|| Err(Status::unavailable("the stream ended")));
            if let Err(refusal) = wire::take_appended(response?)? {
                return Poll::Ready(Err(Status::failed_precondition(refusal.to_string())));
            }
            self.unanswered -= 1;
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::task::Waker;

    use openraft::raft::StreamAppendError;

    use super::*;
    use crate::raft::types::{MemberNode, Membership};

    #[test]
    fn a_late_answer_confirms_no_later_round() {
        let (requests, _asked) = mpsc::channel(MAX_UNANSWERED);
        let (answers, responses) = futures::channel::mpsc::unbounded();
        let mut stream = VoterStream { requests, responses: responses.boxed(), unanswered: 0 };
        let answer = |outcome| {
            answers.unbounded_send(Ok(wire::put_appended(outcome))).expect("the stream is open");
        };
        let context = &mut Context::from_waker(Waker::noop());
        let vote = Vote::new_committed(7, 1);
        stream.ask(&vote);
        stream.ask(&vote);
        answer(Ok(None));
        assert!(stream.poll_answer(context).is_pending());
        answer(Ok(None));
        assert!(matches!(stream.poll_answer(context), Poll::Ready(Ok(()))));
        stream.ask(&vote);
        answer(Err(StreamAppendError::HigherVote(Vote::new(8, 2))));
        assert!(matches!(stream.poll_answer(context), Poll::Ready(Err(_))));
    }

    #[test]
    fn a_quorum_is_a_majority_of_each_set_of_voters() {
        type Ids = &'static [u64];
        let cases: [(&[Ids], Ids, bool); 10] = [
            (&[&[1]], &[], true),
            (&[&[1, 2]], &[], false),
            (&[&[1, 2, 3]], &[3], true),
            (&[&[1, 2, 3]], &[1], false),
            // A learner.
            (&[&[1, 2, 3]], &[5], false),
            (&[&[1, 2, 3, 4]], &[2], false),
            // A leader that removes itself.
            (&[&[2, 3]], &[2], false),
            (&[&[2, 3]], &[2, 3], true),
            (&[&[1, 2, 3], &[1, 4, 5]], &[2, 3], false),
            (&[&[1, 2, 3], &[1, 4, 5]], &[2, 4], true),
        ];
        for (sets, others, expected) in cases {
            let voters: Vec<BTreeSet<u64>> =
                sets.iter().map(|set| set.iter().copied().collect()).collect();
            let nodes = BTreeMap::from([1, 2, 3, 4, 5].map(|id| (id, MemberNode::default())));
            let membership = Membership::new(voters, nodes).expect("voters have nodes");
            let membership = Arc::new(StoredMembership::new(None, membership));
            let mandate = Mandate { vote: Vote::new_committed(7, 1), membership, committed: 9 };
            assert_eq!(mandate.is_quorum(others), expected, "{others:?} of {sets:?}");
        }
    }
}
