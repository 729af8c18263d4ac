//! Lease requests on any member: forwarded to the leader, which keeps the deadlines.
//!
//! Renewals that arrive together go in one batch: one message to the leader, and one confirmation
//! of its leadership. A renewal that its batch does not settle is tried alone. So one that has to
//! wait delays no other, and a leader of an earlier release, which refuses batches, gets them singly.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use store_proto::peer as pb;
use store_proto::peer::question::Question;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tonic::Status;

use super::{Embedded, Leadership};
use crate::Error;
use crate::peer::wire::expect_answer;

/// Pause before the next attempt after a supposed leader refused; etcd's is 50 ms.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// A renewal that waits for its batch.
pub(super) struct Renewer {
    id: i64,
    /// The TTL, `None` if the renewal is not settled.
    answer: oneshot::Sender<Option<i64>>,
}

impl Embedded {
    /// Renews a lease and answers its TTL in seconds, 0 for an unknown one.
    pub(crate) async fn renew_lease(&self, id: i64) -> Result<i64, Error> {
        let start = Instant::now();
        if !self.published.alone.load(Ordering::SeqCst)
            && let Some(ttl) = self.renew_in_batch(id).await
        {
            return Ok(ttl);
        }
        self.on_leader(Question::LeaseRenew(pb::LeaseRenew { id }), start).await
    }

    async fn renew_in_batch(&self, id: i64) -> Option<i64> {
        let (answer, ttl) = oneshot::channel();
        if self.rounds.renewers.push(Renewer { id, answer }) {
            let store = self.this.upgrade()?;
            base::task::spawn(store.answer_renewers());
        }
        ttl.await.unwrap_or(None)
    }

    async fn answer_renewers(self: Arc<Self>) {
        while let Some(renewers) = self.rounds.renewers.take() {
            let ids: Vec<i64> = renewers.iter().map(|renewer| renewer.id).collect();
            let ttls = self.renew_batch(ids).await.unwrap_or_else(|error| {
                tracing::debug!(%error, "a batch of leases is not renewed; each is tried alone");
                Vec::new()
            });
            for (at, renewer) in renewers.into_iter().enumerate() {
                // The renewer may have given up.
                let _ = renewer.answer.send(ttls.get(at).copied().filter(|ttl| *ttl >= 0));
            }
        }
    }

    /// One attempt on the present leader, given up as soon as that changes.
    async fn renew_batch(&self, ids: Vec<i64>) -> Result<Vec<i64>, Status> {
        self.check_running()?;
        let mut leadership = self.leadership.subscribe();
        let Leadership { leader, leads, .. } = *leadership.borrow_and_update();
        let leader = leader.ok_or(Error::NoLeader)?;
        let timeout = self.config.cluster.election_timeout;
        let renewing = async {
            if leads {
                let ttls = tokio::time::timeout(timeout, self.renew_batch_as_leader(&ids)).await;
                return ttls.unwrap_or(Err(Error::TimedOut)).map_err(Status::from);
            }
            let question = Question::LeaseBatch(pb::LeaseBatch { ids });
            let answer = self.links.ask(leader, question, timeout).await;
            let answer = answer.and_then(|answer| expect_answer!(answer, LeaseBatch));
            answer.map(|answer| answer.ttls)
        };
        tokio::select! {
            ttls = renewing => ttls,
            _ = leadership.changed() => Err(Error::LeaderChanged.into()),
            () = self.stop.cancelled() => Err(Error::Stopped.into()),
        }
    }

    /// Seconds that a lease has left, -1 for an unknown one.
    pub(crate) async fn lease_remaining(&self, id: i64) -> Result<i64, Error> {
        self.on_leader(Question::LeaseRemaining(pb::LeaseRemaining { id }), Instant::now()).await
    }

    /// Like [`Embedded::lease_remaining`], but fails if this member does not lead.
    pub(crate) async fn lease_remaining_here(&self, id: i64) -> Result<i64, Error> {
        self.confirm_leadership().await?;
        Ok(self.published.lessor.remaining(id).unwrap_or(-1))
    }

    /// Asks the leader, which may be this member. The questions change no stored data, so they are
    /// repeated if the leader changes. The request timeout counts from `start`.
    async fn on_leader(&self, question: Question, start: Instant) -> Result<i64, Error> {
        self.check_running()?;
        let deadline = start + self.request_timeout();
        while Instant::now() < deadline {
            // etcd waits this long for a leader, too.
            let led =
                tokio::time::timeout(self.config.cluster.election_timeout, self.wait_for_leader());
            let led = led.await.unwrap_or(Err(Error::NoLeader))?;
            let Leadership { leader: Some(leader), leads, .. } = led else { continue };
            let outcome = match &question {
                Question::LeaseRenew(renew) if leads => self.renew_as_leader(renew.id).await,
                Question::LeaseRemaining(lease) if leads => {
                    self.lease_remaining_here(lease.id).await
                }
                question => {
                    let timeout = self.config.cluster.election_timeout;
                    let answer = self.links.ask(leader, question.clone(), timeout).await;
                    let answer = answer.and_then(|answer| expect_answer!(answer, Lease));
                    answer.map(|answer| answer.ttl).map_err(|_| Error::NoLeader)
                }
            };
            match outcome {
                Err(Error::NoLeader) => tokio::time::sleep(RETRY_PAUSE).await,
                outcome => return outcome,
            }
        }
        Err(self.timed_out(start))
    }
}
