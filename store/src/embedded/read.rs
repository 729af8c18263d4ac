//! Linearizable reads, on any member.
//!
//! ReadIndex: the leader confirms its leadership with a quorum and returns its commit index; a
//! member that has applied up to there has every write acknowledged before. Rounds are shared:
//! readers that arrive during one round wait for the next, so a thousand readers cost as much as
//! one. A follower tells its own term when it asks, and so is one of the quorum: of three voters,
//! the leader need not ask another.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::storage::RaftLogReader;
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use store_state::failpoint;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::batches::Batches;
use super::leases::Renewer;
use super::{Embedded, Leadership};
use crate::Error;
use crate::membership::Refusal;
use crate::peer::wire::expect_answer;
use crate::peer::{Confirmer, Mandate};
use crate::raft::types::Vote;

/// Time after which an unanswered ReadIndex request is repeated, as in etcd.
const RETRY: Duration = Duration::from_millis(500);
/// Pause after a round that failed immediately.
const FAILED_PAUSE: Duration = Duration::from_millis(20);

/// In place of the last index that was served: no index is enough, only a quorum.
const DOUBTED: u64 = u64::MAX;

/// Requests that share rounds between the members.
#[derive(Default)]
pub(super) struct Rounds {
    readers: Batches<Reader>,
    pub(super) renewers: Batches<Renewer>,
    /// Never contended: only the task that answers the readers takes it.
    confirmer: tokio::sync::Mutex<Confirmer>,
}

struct Reader {
    /// True for a request of another member, which only the leader may answer.
    for_another: bool,
    answer: oneshot::Sender<Result<u64, Error>>,
}

impl Embedded {
    /// Waits until the published state contains every write acknowledged before this call.
    ///
    /// A single member publishes each write before it acknowledges it, so its published state is
    /// always current.
    pub(crate) async fn linearize(&self) -> Result<(), Error> {
        self.check_running()?;
        if self.published.alone.load(Ordering::SeqCst) {
            return Ok(());
        }
        let stale = match self.raft.is_leader() {
            true => failpoint!(StaleLeaderRead),
            false => failpoint!(StaleFollowerRead),
        };
        if stale {
            return Ok(());
        }
        let start = Instant::now();
        let reading = async {
            let index = self.read_index(false).await?;
            if !failpoint!(ReadIndexNotAwaited) {
                self.published.applied(index).await;
            }
            Ok(())
        };
        tokio::select! {
            outcome = tokio::time::timeout_at(start + self.request_timeout(), reading) => {
                outcome.unwrap_or_else(|_| Err(self.timed_out(start)))
            }
            () = self.stop.cancelled() => Err(Error::Stopped),
        }
    }

    /// Waits until this member has applied all that it may have served before a crash. Its log does not tell
    /// whether its last entries were committed, so that takes a quorum.
    pub(crate) async fn regain_served_state(&self) -> Result<(), Error> {
        if self.published.applied_index() < self.served_before.load(Ordering::Relaxed) {
            Box::pin(self.linearize()).await?;
            self.served_before.store(0, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Makes serializable reads and new watches wait for a quorum that has this member's history.
    pub(crate) fn doubt_served_state(&self) {
        self.served_before.store(DOUBTED, Ordering::Relaxed);
    }

    /// Returns once the state may be read without a quorum: at once, unless a leader has contradicted it.
    pub(crate) async fn check_local_state(&self) -> Result<(), Error> {
        if self.served_before.load(Ordering::Relaxed) == DOUBTED {
            self.regain_served_state().await?;
        }
        self.check_running()
    }

    /// The index that the readers of member `caller` must have applied. Its vote was of `term` after
    /// they arrived; 0 is unknown. Fails if this member does not lead.
    pub(crate) async fn read_index_for(&self, caller: u64, term: u64) -> Result<u64, Error> {
        if let Some(mandate) = self.mandate().await?
            && term == mandate.term()
            && mandate.is_quorum(&[caller])
        {
            return Ok(mandate.committed);
        }
        self.read_index_for_another().await
    }

    /// The index that a linearizable reader must have applied. Fails if this member does not lead.
    async fn read_index_for_another(&self) -> Result<u64, Error> {
        if !self.is_leader() {
            return Err(Refusal::NotLeader.into());
        }
        self.read_index(true).await
    }

    /// Returns when a quorum has confirmed that this member leads, and it has applied everything
    /// that was committed before.
    pub(crate) async fn confirm_leadership(&self) -> Result<(), Error> {
        self.check_running()?;
        if self.published.alone.load(Ordering::SeqCst) {
            return Ok(());
        }
        let start = Instant::now();
        let confirming = async {
            let index = self.read_index_for_another().await?;
            self.published.applied(index).await;
            Ok(())
        };
        let outcome = tokio::select! {
            outcome = tokio::time::timeout_at(start + self.request_timeout(), confirming) => {
                outcome.unwrap_or_else(|_| Err(self.timed_out(start)))
            }
            () = self.stop.cancelled() => Err(Error::Stopped),
        };
        match outcome {
            Err(Error::Membership(Refusal::NotLeader)) => Err(Error::NoLeader),
            outcome => outcome,
        }
    }

    async fn read_index(&self, for_another: bool) -> Result<u64, Error> {
        let (answer, index) = oneshot::channel();
        if self.rounds.readers.push(Reader { for_another, answer }) {
            let store = self.this.upgrade().ok_or(Error::Stopped)?;
            base::task::spawn(store.answer_rounds());
        }
        index.await.unwrap_or(Err(Error::Stopped))
    }

    async fn answer_rounds(self: Arc<Self>) {
        while let Some(readers) = self.rounds.readers.take() {
            let start = Instant::now();
            self.answer_round(readers).await;
            if start.elapsed() >= RETRY {
                crate::meters::count(&self.published.meters.slow_read_indexes);
            }
        }
    }

    async fn answer_round(&self, mut readers: Vec<Reader>) {
        let deadline = Instant::now() + self.request_timeout();
        let index = loop {
            if !self.is_leader() {
                // They will find the leader themselves.
                let others = readers.extract_if(.., |reader| reader.for_another);
                others.for_each(|other| drop(other.answer.send(Err(Refusal::NotLeader.into()))));
            }
            readers.retain(|reader| !reader.answer.is_closed());
            if readers.is_empty() {
                return;
            }
            match self.try_round(deadline).await {
                Err(Error::NoLeader) if Instant::now() < deadline => {
                    tokio::time::sleep(FAILED_PAUSE).await;
                }
                index => break index,
            }
        };
        for reader in readers {
            // The reader may have given up.
            let _ = reader.answer.send(index.clone());
        }
    }

    /// One attempt; [`Error::NoLeader`] means that it can be repeated.
    async fn try_round(&self, deadline: Instant) -> Result<u64, Error> {
        let led = tokio::time::timeout_at(deadline, self.wait_for_leader()).await;
        let Leadership { leader: Some(leader), leads, term: leader_term } =
            led.unwrap_or(Err(Error::TimedOut))?
        else {
            return Err(Error::NoLeader);
        };
        if leads {
            let mandate = self.mandate().await?.ok_or(Error::NoLeader)?;
            let mut confirmer = self.rounds.confirmer.lock().await;
            let confirmed = confirmer.confirm(&self.links, &mandate, &self.config.cluster).await;
            return confirmed.then_some(mandate.committed).ok_or(Error::NoLeader);
        }
        let applied = self.published.applied_index();
        let mut log = self.log.clone();
        let vote = log.read_vote().await.map_err(|error| self.fail(error.to_string()))?;
        let term = vote.map_or(0, |vote| vote.leader_id.term);
        let question = Question::ReadIndex(pb::ReadIndex { term });
        let answer = self.links.ask(leader, question, RETRY).await;
        let answer = answer.and_then(|answer| expect_answer!(answer, ReadIndex));
        let index = answer.map_err(|_| Error::NoLeader)?.index;
        self.check_read_index(Vote::new_committed(leader_term, leader), index, applied).await?;
        Ok(index)
    }

    /// Fails unless the read `index` from the leader of `vote` refers to this member's history. This member had
    /// `applied` that index before it asked.
    pub(crate) async fn check_read_index(
        &self,
        vote: Vote,
        index: u64,
        applied: u64,
    ) -> Result<(), Error> {
        if failpoint!(ContradictionIgnored) {
            return Ok(());
        }
        if index < applied || self.contact.is_refused(&vote) {
            self.refuse_leader(vote);
            self.end_if_outvoted(vote).await;
            return Err(Error::NoLeader);
        }
        // The index is that of an entry of the leader's term. Entries of another history may have reached it too.
        let mut applied_term = self.published.applied_term();
        let caught_up = applied_term.wait_for(|term| *term >= vote.leader_id.term);
        let has_caught_up = matches!(tokio::time::timeout(RETRY, caught_up).await, Ok(Ok(_)));
        has_caught_up.then_some(()).ok_or(Error::NoLeader)
    }

    /// This member's claim to lead, from Raft's core. Its metrics would not do: another member may
    /// acknowledge a write before they show its commit.
    async fn mandate(&self) -> Result<Option<Mandate>, Error> {
        let me = self.published.identity.member_id;
        match self.raft.with_raft_state(move |state| Mandate::of(state, me)).await {
            Ok(mandate) => Ok(mandate),
            Err(_) if self.stop.is_cancelled() => Err(Error::Stopped),
            Err(fatal) => Err(self.fail(fatal.to_string())),
        }
    }

    /// The other members' hashes of their keys at `revision`; `None` for a member that does not
    /// answer.
    pub(crate) async fn hashes_of_others(
        &self,
        revision: i64,
    ) -> Vec<(u64, Option<pb::HashKvAnswer>)> {
        let me = self.published.identity.member_id;
        let membership = self.published.membership.load_full();
        let others = membership.nodes().map(|(id, _)| *id).filter(|id| *id != me);
        let asking = others.map(|id| async move {
            let question = Question::HashKv(pb::HashKv { revision });
            let answer = self.links.ask(id, question, self.request_timeout()).await;
            (id, answer.and_then(|answer| expect_answer!(answer, HashKv)).ok())
        });
        futures::future::join_all(asking).await
    }
}
