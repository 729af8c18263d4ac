//! Proposals of commands, on any member.
//!
//! The leader proposes to Raft directly. A follower or a learner gives the command an id, forwards it
//! to the leader, and answers once its own state machine has applied it.
//!
//! ```text
//!  forwarded ──► applied here            → its reply
//!            ├─► refused by that member  → looks for the leader again
//!            ├─► an entry of a later term is applied here, and it was not among those before
//!            │                           → it is lost for good: proposed again
//!            └─► time is up              → its outcome is unknown, and nobody tries again
//! ```
//!
//! The third is sound because a member proposes what is forwarded to it only in the term that the
//! sender meant, and terms never fall along the log.

use std::borrow::Borrow;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::errors::{ClientWriteError, Fatal};
use openraft::impls::ProgressResponder;
use openraft::vote::RaftLeaderId;
use store_state::failpoint;
use tokio::time::Instant;

use super::{Embedded, Leadership};
use crate::Error;
use crate::command::{Command, Envelope};
use crate::peer::Outcome;
use crate::raft::types::{Answer, LeaderId, Proposal, TypeConfig};
use crate::reply::Reply;

/// Pause before the next attempt after a supposed leader refused: one of the two members has
/// outdated information.
const REFUSED_PAUSE: Duration = Duration::from_millis(20);

/// Time for Raft to end once it has dropped a proposal, as in openraft.
const END_TIMEOUT: Duration = Duration::from_secs(1);

/// Result of a proposal on this member.
enum Written {
    Replied(Result<Reply, Error>),
    /// Not proposed: this member does not lead.
    NotHere,
    /// Proposed, but its entry was replaced by another leader's.
    Discarded,
}

impl Embedded {
    /// etcd's request timeout: 5 s and twice the election timeout.
    pub(crate) fn request_timeout(&self) -> Duration {
        Duration::from_secs(5) + 2 * self.config.cluster.election_timeout
    }

    /// Replicates a command, from any member, and returns its answer. A client's command runs in
    /// the scope of the [`auth::Permit`](crate::auth::Permit) that allowed it.
    pub(crate) async fn propose(&self, command: impl Borrow<Command>) -> Result<Reply, Error> {
        let command: &Command = command.borrow();
        self.check_running()?;
        self.check_quota(command).await?;
        let envelope = Envelope::of(command);
        let leads = self.published.leads.load(Ordering::SeqCst);
        let encoded = leads.then(|| self.encode(&envelope)).transpose()?;
        let start = Instant::now();
        let pending = self.proposals.begin();
        let written = match encoded {
            Some(encoded) => self.write(encoded, start).await?,
            None => Written::NotHere,
        };
        let reply = match written {
            Written::Replied(reply) => reply,
            // Boxed, because it would make the future of every write larger.
            Written::NotHere => Box::pin(self.forward_proposal(envelope, start)).await?,
            Written::Discarded => return Err(Error::TimedOutLeaderFailed),
        };
        pending.answered();
        reply
    }

    /// Like [`Embedded::propose`], but never forwarded and not subject to the quota.
    pub(crate) async fn propose_as_leader(&self, command: Command) -> Result<Reply, Error> {
        self.check_running()?;
        let encoded = self.encode(&Envelope::from(command))?;
        let pending = self.proposals.begin();
        match self.write(encoded, Instant::now()).await? {
            Written::Replied(reply) => {
                pending.answered();
                reply
            }
            Written::NotHere => Err(Error::NoLeader),
            Written::Discarded => Err(Error::LeaderChanged),
        }
    }

    fn encode(&self, envelope: &Envelope<impl Borrow<Command>>) -> Result<Bytes, Error> {
        let encoded = envelope.encode();
        if encoded.len() > self.config.max_request_bytes {
            return Err(Error::RequestTooLarge);
        }
        Ok(encoded)
    }

    /// Proposes on this member. The request timeout counts from `start`.
    async fn write(&self, encoded: Bytes, start: Instant) -> Result<Written, Error> {
        // Not `client_write`, whose future of 2 KB each waiting write would hold.
        let write = async {
            let (responder, written) = ProgressResponder::complete_only();
            let queued = self.raft.write(Proposal(encoded)).responder(responder).into_future();
            queued.await?;
            match written.await {
                Ok(written) => Ok(written),
                Err(_) => Err(Box::pin(self.cause_of_end()).await),
            }
        };
        let outcome = tokio::time::timeout_at(start + self.request_timeout(), write).await;
        match outcome.map_err(|_| self.timed_out(start))? {
            Ok(Ok(response)) => match response.data {
                Answer::Command(reply) => Ok(Written::Replied(reply)),
                Answer::None => unreachable!("a command is answered as one"),
            },
            Ok(Err(ClientWriteError::ForwardToLeader(_))) => Ok(Written::NotHere),
            Ok(Err(_)) => Ok(Written::Discarded),
            Err(_) if self.stop.is_cancelled() => Err(Error::Stopped),
            Err(fatal) => Err(self.fail(fatal.to_string())),
        }
    }

    /// The reason why Raft has dropped a proposal without an answer. It does so when it is about to end.
    async fn cause_of_end(&self) -> Fatal<TypeConfig> {
        let wait = self.raft.wait(Some(END_TIMEOUT));
        // Fails if the metrics have ended with Raft.
        drop(wait.metrics(|metrics| metrics.running_state.is_err(), "the end of Raft").await);
        self.raft.with_raft_state(|_| ()).await.err().unwrap_or(Fatal::Stopped)
    }

    /// Forwards a command to the current or next leader. The inner result is the command's answer.
    async fn forward_proposal(
        &self,
        mut envelope: Envelope<&Command>,
        start: Instant,
    ) -> Result<Result<Reply, Error>, Error> {
        envelope.request_id = rand::random::<u64>().max(1); // 0 means "nobody waits".
        let encoded = self.encode(&envelope)?;
        let mut waiter = self.published.waiters.register(envelope.request_id);
        let time_is_up = tokio::time::sleep_until(start + self.request_timeout());
        tokio::pin!(time_is_up);
        loop {
            let led = tokio::select! {
                led = self.wait_for_leader() => led?,
                () = &mut time_is_up => return Err(self.timed_out(start)),
            };
            let Leadership { leader: Some(leader), term, leads } = led else { continue };
            if *self.published.applied_term().borrow() > term {
                // This leader was replaced meanwhile: calling it would fail at once, again and
                // again.
                tokio::select! {
                    () = tokio::time::sleep(REFUSED_PAUSE) => continue,
                    () = self.stop.cancelled() => return Err(Error::Stopped),
                    () = &mut time_is_up => return Err(self.timed_out(start)),
                }
            }
            let outcome = async {
                if !leads {
                    let outcome = self.forwarder.send(leader, term, encoded.clone());
                    return outcome.await.unwrap_or(Outcome::Unknown);
                }
                match self.write_in(term, encoded.clone()).await {
                    Ok(outcome) => outcome.await,
                    Err(_) => Outcome::Unknown,
                }
            };
            let refused = async {
                if outcome.await == Outcome::Unknown && !failpoint!(ProposedTwice) {
                    std::future::pending::<()>().await;
                }
            };
            tokio::select! {
                biased;
                reply = waiter.answer() => {
                    // Without a reply, a snapshot replaced the entries that may have contained the
                    // command.
                    return reply.ok_or_else(|| self.timed_out(start));
                }
                () = self.applied_after(term) => {}
                () = refused => tokio::time::sleep(REFUSED_PAUSE).await,
                () = self.stop.cancelled() => return Err(Error::Stopped),
                () = &mut time_is_up => return Err(self.timed_out(start)),
            }
        }
    }

    /// Proposes on this member, if it still leads in `term` when Raft handles the request. Returns
    /// once the request is queued, with the wait for its outcome.
    pub(crate) async fn write_in(
        &self,
        term: u64,
        encoded: Bytes,
    ) -> Result<BoxFuture<'static, Outcome>, Error> {
        let leader = LeaderId::new(term, 0).to_committed();
        let (responder, written) = ProgressResponder::complete_only();
        let write = self.raft.write(Proposal(encoded)).with_leader(leader).responder(responder);
        write.await.map_err(|_| Error::Stopped)?;
        Ok(Box::pin(async move {
            match written.await {
                Ok(Err(ClientWriteError::ForwardToLeader(_))) => Outcome::Refused,
                Ok(Ok(_) | Err(_)) | Err(_) => Outcome::Unknown,
            }
        }))
    }

    /// Waits until this member has applied an entry of a later term.
    async fn applied_after(&self, term: u64) {
        let mut applied = self.published.applied_term();
        if applied.wait_for(|applied| *applied > term).await.is_err() {
            std::future::pending().await
        }
    }

    /// Waits for a leader, unless this member has failed and will never learn of one.
    pub(crate) async fn wait_for_leader(&self) -> Result<Leadership, Error> {
        let mut leadership = self.leadership.subscribe();
        let is_leaderless = leadership.borrow().leader.is_none();
        if is_leaderless && let Some(failure) = &*self.failed.borrow() {
            self.check_running()?;
            return Err(Error::Fatal { reason: failure.to_string() });
        }
        let led = leadership.wait_for(|now| now.leader.is_some());
        tokio::select! {
            led = led => led.map(|led| *led).map_err(|_| Error::Stopped),
            () = self.stop.cancelled() => Err(Error::Stopped),
        }
    }

    /// The timeout error of a request that began at `start`, in etcd's words.
    pub(crate) fn timed_out(&self, start: Instant) -> Error {
        let led = *self.leadership.borrow();
        let since = *self.led_since.lock().expect("no code panics while it holds this");
        if led.leader.is_some() && since.is_some_and(|since| since > start) {
            Error::TimedOutLeaderFailed
        } else {
            Error::TimedOut
        }
    }
}
