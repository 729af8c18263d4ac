//! Leaders that contradict this member's committed entries.
//!
//! A member that returns with an old copy of its directory can elect one that lags. The store then has two histories.
//! openraft takes each index below the committed one for a match, so each message of a leader is checked here first.
//!
//! ```text
//!  a contradiction ─► the leader is refused, clients' reads wait ─► a majority has its entries ─► this member ends
//! ```
//!
//! The old copy has also forgotten its votes, so a term can have two leaders, and an id two entries. Ids alone do not
//! show that: the votes and the checksums of entries are compared too.
//!
//! Rejected: ending at the contradiction itself. It does not tell which history has the quorum, and the leader of
//! the lost one could end all the others.

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use store_state::failpoint;
use tonic::Status;

use super::wire::{self, expect_answer};
use crate::Embedded;
use crate::failure::Failure;
use crate::raft::types::{LogId, Vote};

/// The answer to a leader that is refused. It names no vote, which could depose the leader.
pub(super) fn refusal() -> Status {
    Status::unavailable("the member has committed entries that contradict this leader's")
}

impl Embedded {
    /// True if `request`, or an earlier message of the leader of `vote`, shows another history.
    pub(super) fn append_contradicts(&self, vote: &Vote, request: &pb::AppendRequest) -> bool {
        if failpoint!(ContradictionIgnored) {
            return false;
        }
        let ids = request.previous.into_iter().chain(request.entries.iter().map(wire::id_of));
        let committed = request.commit.map(wire::take_log_id);
        let applied = self.published.applied_index();
        self.contact().is_refused(vote)
            || self.log.contradicts(applied, vote, committed, ids.map(wire::take_log_id))
            || self.has_other_content(request)
    }

    /// Compares the last entry that `request` and the log have in common. Reads nothing for an append that
    /// only continues the one before it.
    fn has_other_content(&self, request: &pb::AppendRequest) -> bool {
        let is_held =
            |entry: &pb::Entry| self.log.may_have_held(&wire::take_log_id(wire::id_of(entry)));
        let held = &request.entries[..request.entries.partition_point(is_held)];
        let last = held.last();
        let Some(id) = last.map(wire::id_of).or(request.previous) else { return false };
        let checksum = last.map_or(request.previous_checksum, wire::checksum);
        checksum != 0 && wire::logged_checksum(&self.log, id).is_some_and(|own| own != checksum)
    }

    /// Refuses a snapshot up to the entry `last` if that shows another history.
    pub(super) async fn check_snapshot(
        &self,
        vote: Vote,
        last: Option<LogId>,
    ) -> Result<(), Status> {
        let applied = self.published.applied_index();
        let contradicts = self.contact().is_refused(&vote)
            || self.log.contradicts(applied, &vote, last, std::iter::empty());
        if !contradicts || failpoint!(ContradictionIgnored) {
            return Ok(());
        }
        self.refuse_leader(vote);
        self.end_if_outvoted(vote).await;
        Err(refusal())
    }

    /// Takes nothing more from the leader of `vote`, and serves no client until a quorum has this member's history.
    pub(crate) fn refuse_leader(&self, vote: Vote) {
        self.doubt_served_state();
        if self.contact().refuse(vote) {
            tracing::error!(
                leader = format_args!("{:x}", vote.leader_id.voted_for),
                term = vote.leader_id.term,
                "a leader contradicts this member's committed entries, and is refused: a member has run with an old copy \
                 of its data directory. Start all members; the history that a majority has goes on"
            );
        }
    }

    /// Ends this member if a majority of its voters follows the refused leader of `vote`, and has taken its entries.
    pub(crate) async fn end_if_outvoted(&self, vote: Vote) {
        let voters: Vec<u64> = self.published.membership.load().voter_ids().collect();
        let others = voters.iter().filter(|id| **id != self.member_id());
        let mut answers: FuturesUnordered<_> =
            others.map(|id| self.reports_following(*id, vote)).collect();
        let mut followers = 0;
        while let Some(follows) = answers.next().await {
            followers += usize::from(follows);
            if 2 * followers > voters.len() {
                return self.end_with(Failure::Outsider);
            }
        }
    }

    async fn reports_following(&self, member: u64, vote: Vote) -> bool {
        let timeout = self.config.cluster.election_timeout;
        let answer = self.links.ask(member, Question::Members(pb::Members {}), timeout).await;
        let report = answer.and_then(|answer| expect_answer!(answer, Members));
        report.ok().and_then(|report| report.standing).is_some_and(|standing| {
            standing.leader == vote.leader_id.voted_for
                && standing.last.is_some_and(|last| last.term == vote.leader_id.term)
        })
    }
}
