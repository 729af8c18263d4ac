//! The [`Store`] trait for the embedded member.

use std::sync::Arc;

use async_trait::async_trait;

use crate::Error;
use crate::command::Command;
use crate::embedded::Embedded;
use crate::lease::min_ttl;
use crate::mvcc::{
    State, check_delete, check_delete_values, check_put, check_put_values, check_txn,
    check_txn_values, is_read_only, read_only_txn, read_page,
};
use crate::reply::{Reply, reply};
use crate::types::*;
use crate::{Store, Watcher};

/// The etcd version whose behaviour is served. kube-apiserver asks for progress from 3.6 on.
pub const ETCD_VERSION: &str = "3.6.0";

impl Embedded {
    fn header(&self) -> Header {
        self.published.header(self.published.state.load().revision)
    }

    /// The state for a read, with its header. Unless the read is `serializable`, the state holds
    /// everything that was acknowledged before.
    pub(crate) async fn state_to_read(
        &self,
        serializable: bool,
    ) -> Result<(Arc<State>, Header), Error> {
        if serializable {
            self.check_local_state().await?;
        } else {
            self.linearize().await?;
        }
        let state = self.published.state.load_full();
        let header = self.published.header(state.revision);
        Ok((state, header))
    }

    /// Checks and proposes a write of keys. The caller keeps it, for another attempt.
    pub(crate) async fn write_keys(&self, command: &Command) -> Result<Reply, Error> {
        self.check_write(command)?;
        self.propose(command).await
    }

    fn check_write(&self, command: &Command) -> Result<(), Error> {
        let state = self.published.state.load();
        match command {
            Command::Put(request) => {
                check_put(request)?;
                Ok(check_put_values(&state, request)?)
            }
            Command::DeleteRange(request) => {
                check_delete(request)?;
                Ok(check_delete_values(&state, request)?)
            }
            Command::Txn(txn) => {
                check_txn(txn, self.config.max_txn_ops)?;
                Ok(check_txn_values(&state, txn)?)
            }
            other => unreachable!("a {} writes no keys", other.name()),
        }
    }

    /// A random lease id; positive, as etcd's are.
    fn choose_lease_id() -> i64 {
        (rand::random::<u64>() >> 1).max(1) as i64
    }
}

#[async_trait]
impl Store for Embedded {
    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, Error> {
        let (state, header) = self.state_to_read(request.serializable).await?;
        read_page(&state, &self.published.counts, header, &request)
    }

    async fn txn(&self, txn: Txn) -> Result<TxnResponse, Error> {
        if !is_read_only(&txn) {
            return reply!(self.write_keys(&Command::Txn(txn)).await?, Reply::Txn);
        }
        check_txn(&txn, self.config.max_txn_ops)?;
        let (state, header) = self.state_to_read(txn.is_serializable()).await?;
        read_only_txn(&state, &self.published.counts, header, &txn)
    }

    async fn cleanup(&self, txn: Txn) -> Result<TxnResponse, Error> {
        reply!(self.write_cleanup(txn).await?, Reply::Txn)
    }

    async fn put(&self, request: PutRequest) -> Result<PutResponse, Error> {
        reply!(self.write_keys(&Command::Put(request)).await?, Reply::Put)
    }

    async fn delete_range(
        &self,
        request: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Error> {
        reply!(self.write_keys(&Command::DeleteRange(request)).await?, Reply::DeleteRange)
    }

    async fn compact(&self, revision: i64) -> Result<Header, Error> {
        reply!(self.propose(Command::Compact { revision }).await?, Reply::Header)
    }

    async fn watch(&self, request: WatchRequest) -> Result<Watcher, Error> {
        self.check_local_state().await?;
        if request.range.key.is_empty() {
            return Err(Error::EmptyKey);
        }
        Ok(self.published.hub.watch(request))
    }

    async fn lease_grant(&self, id: i64, ttl: i64) -> Result<LeaseGranted, Error> {
        let id = if id == 0 { Self::choose_lease_id() } else { id };
        let cluster = &self.config.cluster;
        let ttl = ttl.max(min_ttl(cluster.heartbeat_interval, cluster.election_timeout));
        reply!(self.propose(Command::LeaseGrant { id, ttl }).await?, Reply::LeaseGranted)
    }

    async fn lease_revoke(&self, id: i64) -> Result<Header, Error> {
        reply!(self.propose(Command::LeaseRevoke { id }).await?, Reply::Header)
    }

    async fn lease_keep_alive(&self, id: i64) -> Result<LeaseGranted, Error> {
        let ttl = self.renew_lease(id).await?;
        Ok(LeaseGranted { header: self.header(), id, ttl })
    }

    async fn lease_time_to_live(&self, id: i64, with_keys: bool) -> Result<LeaseStatus, Error> {
        let (state, header) = self.state_to_read(false).await?;
        let Some(lease) = state.lease(id) else {
            return Ok(LeaseStatus { header, id, ttl: -1, ..LeaseStatus::default() });
        };
        Ok(LeaseStatus {
            header,
            id,
            ttl: self.lease_remaining(id).await?,
            granted_ttl: lease.ttl,
            keys: if with_keys { lease.keys.iter().cloned().collect() } else { Vec::new() },
        })
    }

    async fn leases(&self) -> Result<Vec<i64>, Error> {
        self.linearize().await?;
        let leases = self.published.state.load().leases().map(|(id, _)| id).collect();
        Ok(self.published.lessor.by_expiry(leases))
    }

    async fn members(&self) -> Result<Vec<Member>, Error> {
        self.member_list(false).await
    }

    async fn status(&self) -> Result<Status, Error> {
        self.check_running()?;
        let state = self.published.state.load_full();
        let in_use = i64::try_from(state.size()).unwrap_or(i64::MAX);
        let metrics = self.raft.metrics();
        let last_log_index =
            openraft::async_runtime::watch::WatchReceiver::borrow_watched(&metrics).last_log_index;
        Ok(Status {
            header: self.published.header(state.revision),
            version: ETCD_VERSION.into(),
            db_size: i64::try_from(self.used_bytes()).unwrap_or(i64::MAX),
            db_size_in_use: in_use,
            leader: self.leader().unwrap_or(0),
            raft_index: last_log_index.unwrap_or(0),
            raft_applied_index: self.published.applied_index(),
            is_learner: self.is_learner(),
        })
    }

    fn current_revision(&self) -> i64 {
        self.published.state.load().revision
    }
}
