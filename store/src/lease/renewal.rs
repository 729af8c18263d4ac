//! Lease renewal on the leader.

use super::lessor::Renewal;
use crate::Error;
use crate::command::{Command, LeaseCheckpoint};
use crate::embedded::Embedded;

impl Embedded {
    /// Renews a lease on this member, which must lead, and returns its TTL in seconds; 0 if the
    /// lease does not exist. [`Error::NoLeader`] if this member does not lead: the caller may ask
    /// the leader.
    pub(crate) async fn renew_as_leader(&self, id: i64) -> Result<i64, Error> {
        self.confirm_leadership().await?;
        let Some((ttl, remaining_ttl)) = self.lease_times(id) else { return Ok(0) };
        if remaining_ttl > 0 {
            // The old checkpoint must not shorten the renewed lease under a new leader.
            let checkpoint = LeaseCheckpoint { id, remaining_ttl: 0 };
            self.propose_as_leader(Command::LeaseCheckpoint(vec![checkpoint])).await?;
        }
        match self.published.lessor.renew(id, ttl).await {
            Renewal::Renewed => Ok(ttl),
            Renewal::Gone => Ok(0),
            Renewal::NotLeading => Err(Error::NoLeader),
        }
    }

    /// Like [`Embedded::renew_as_leader`] for several leases, but waits for none of them: the answer
    /// is -1 for a lease that has expired or has a checkpoint.
    pub(crate) async fn renew_batch_as_leader(&self, ids: &[i64]) -> Result<Vec<i64>, Error> {
        self.confirm_leadership().await?;
        Ok(ids.iter().map(|id| self.renew_at_once(*id).unwrap_or(-1)).collect())
    }

    fn renew_at_once(&self, id: i64) -> Option<i64> {
        let Some((ttl, remaining_ttl)) = self.lease_times(id) else { return Some(0) };
        if remaining_ttl > 0 {
            return None;
        }
        match self.published.lessor.try_renew(id, ttl)? {
            Renewal::Renewed => Some(ttl),
            Renewal::Gone => Some(0),
            Renewal::NotLeading => None,
        }
    }

    /// A lease's TTL, and the remaining TTL of its last checkpoint.
    fn lease_times(&self, id: i64) -> Option<(i64, i64)> {
        let state = self.published.state.load();
        state.lease(id).map(|lease| (lease.ttl, lease.remaining_ttl))
    }
}
