//! The state machine: the single writer, which applies committed commands.

use std::sync::Arc;

use super::apply::Batch;
use super::compare;
use super::state::{Change, Changes, Lease, State};
use crate::Error;
use crate::alarm::Alarm;
use crate::auth;
use crate::command::{Command, LeaseCheckpoint};
use crate::quota;
use crate::reply::Reply;
use crate::types::*;
use crate::values::{Keeper, Values};

/// Ids of cluster and member, as response headers carry them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    pub cluster_id: u64,
    pub member_id: u64,
}

impl Identity {
    pub fn header(self, revision: i64, raft_term: u64) -> Header {
        Header { cluster_id: self.cluster_id, member_id: self.member_id, revision, raft_term }
    }
}

/// Shortest possible lease TTL. Proposers raise what is shorter than their election timeout allows
/// (`min_ttl` in `store`); here it must not depend on a member's settings.
pub const MIN_LEASE_TTL: i64 = 1;

/// Longest lease granted, in seconds, as in etcd.
pub const MAX_LEASE_TTL: i64 = 9_000_000_000;

/// History revisions that one applied command may free, so that a large compaction is spread over
/// many writes and never stalls one.
const SWEEP_REVISIONS: usize = 32;

/// The state machine proper: synchronous and deterministic.
#[derive(Debug)]
pub struct Machine {
    identity: Identity,
    pub(super) state: State,
    keeper: Keeper,
}

/// The branches that a command takes, in the order in which they are reached.
#[derive(Debug, Default)]
pub struct Decision(Vec<bool>);

/// The result of one applied command.
#[derive(Debug)]
pub struct Applied {
    pub reply: Result<Reply, Error>,
    /// The changes of the new revision, if the command made one.
    pub changes: Option<Arc<Changes>>,
}

impl Machine {
    pub fn new(identity: Identity, state: State) -> Self {
        Self { identity, state, keeper: Keeper::default() }
    }

    /// Keeps the values of later commands in `values`. Without this they stay on the heap.
    pub fn keeping_in(self, values: &Values) -> Self {
        Self { keeper: Keeper::new(values), ..self }
    }

    /// Stores the values of the commands so far, with one write.
    pub fn flush(&mut self) {
        self.keeper.flush();
    }

    /// Evaluates the compares of the next command. This is the only step at which a stored value can influence the
    /// state. A failure is this member's alone, so it must not count as the command's outcome.
    pub fn decide(&self, command: &Command) -> Result<Decision, Damaged> {
        let mut path = Vec::new();
        if let Command::Txn(txn) | Command::Cleanup(txn) = command
            && quota::permit(&self.state.side.alarms, command).is_ok()
        {
            compare::path(&self.state, txn, &mut path)?;
        }
        Ok(Decision(path))
    }

    #[cfg(any(test, feature = "testing"))]
    pub fn apply(&mut self, term: u64, command: Command) -> Applied {
        let decision = self.decide(&command).expect("no value is damaged");
        let applied = self.apply_decided(term, command, &decision);
        self.flush();
        applied
    }

    /// The current state. Clone it to publish.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Replaces the whole state, as when a snapshot is installed.
    pub fn replace(&mut self, state: State) {
        self.state = state;
    }

    /// Applies one committed command. Every member runs this, so the result depends on the state
    /// and the command alone: no clock, no randomness, no hash-map order.
    ///
    /// A refusal is an answer; state is then unchanged.
    pub fn apply_decided(&mut self, term: u64, command: Command, decision: &Decision) -> Applied {
        let header = self.identity.header(self.state.revision, term);
        let mut batch = Batch::new(&mut self.state, &mut self.keeper, header);
        let reply = match quota::permit(&batch.state().side.alarms, &command) {
            Err(refusal) => Err(refusal),
            Ok(()) => perform(&mut batch, command, &decision.0),
        };
        let changes = batch.finish();
        self.state.sweep(SWEEP_REVISIONS);
        Applied { reply, changes }
    }

    /// Frees up to `limit` compacted revisions. This is not observable, so each member does it at
    /// its own time.
    pub fn sweep(&mut self, limit: usize) {
        self.state.sweep(limit);
    }
}

fn perform(batch: &mut Batch<'_>, command: Command, path: &[bool]) -> Result<Reply, Error> {
    match command {
        Command::Put(request) => batch.put(request).map(Reply::Put),
        Command::DeleteRange(request) => Ok(Reply::DeleteRange(batch.delete_range(&request))),
        Command::Txn(txn) | Command::Cleanup(txn) => apply_txn(batch, &txn, path).map(Reply::Txn),
        Command::Compact { revision } => batch.compact(revision).map(Reply::Header),
        Command::LeaseGrant { id, ttl } => batch.grant(id, ttl).map(Reply::LeaseGranted),
        Command::LeaseRevoke { id } => batch.revoke(id).map(Reply::Header),
        Command::Alarm { raise, alarm } => Ok(Reply::Header(batch.alarm(raise, alarm))),
        Command::Auth(change) => batch.auth(*change).map(Reply::Header),
        Command::LeaseCheckpoint(checkpoints) => Ok(Reply::Header(batch.checkpoint(&checkpoints))),
        Command::Downgrade { target } => {
            batch.side_mut().downgrade = target;
            Ok(Reply::Header(batch.header()))
        }
    }
}

fn apply_txn(batch: &mut Batch<'_>, txn: &Txn, path: &[bool]) -> Result<TxnResponse, Error> {
    batch.check_branch(txn, &mut path.iter().copied())?;
    // Ranges at a revision must not see this transaction's partial writes. Others go without the
    // copy, beside which each write would copy its path through the map.
    let before = reads_at_a_revision(txn).then(|| batch.state().clone());
    Ok(batch.txn(before.as_ref(), txn, &mut path.iter().copied())?)
}

fn reads_at_a_revision(txn: &Txn) -> bool {
    txn.success.iter().chain(&txn.failure).any(|op| match op {
        RequestOp::Range(request) => request.revision > 0,
        RequestOp::Txn(nested) => reads_at_a_revision(nested),
        RequestOp::Put(_) | RequestOp::DeleteRange(_) => false,
    })
}

impl Batch<'_> {
    /// Grants a lease; a TTL below the minimum is raised.
    fn grant(&mut self, id: i64, ttl: i64) -> Result<LeaseGranted, Error> {
        if ttl > MAX_LEASE_TTL {
            return Err(Error::LeaseTtlTooLarge);
        }
        if self.state().lease(id).is_some() {
            return Err(Error::LeaseExists);
        }
        let ttl = ttl.max(MIN_LEASE_TTL);
        self.insert_lease(id, Lease { ttl, ..Lease::default() });
        Ok(LeaseGranted { header: self.header(), id, ttl })
    }

    /// Records the remaining TTLs of leases. Unknown leases are skipped.
    fn checkpoint(&mut self, checkpoints: &[LeaseCheckpoint]) -> Header {
        for checkpoint in checkpoints {
            self.note_remaining(checkpoint.id, checkpoint.remaining_ttl);
        }
        self.header()
    }

    /// Raises or disarms an alarm. Both are idempotent.
    fn alarm(&mut self, raise: bool, alarm: Alarm) -> Header {
        let alarms = &mut self.side_mut().alarms;
        let _changed = if raise { alarms.raise(alarm) } else { alarms.clear(alarm) };
        self.header()
    }

    fn auth(&mut self, change: auth::Change) -> Result<Header, Error> {
        if let Some(auth) = self.state().side.auth.changed_by(change)? {
            self.side_mut().auth = auth;
        }
        Ok(self.header())
    }

    /// Removes a lease and deletes its keys, in key order and in one revision.
    fn revoke(&mut self, id: i64) -> Result<Header, Error> {
        let lease = self.remove_lease(id).ok_or(Error::LeaseNotFound)?;
        for key in &lease.keys {
            self.delete(key);
        }
        Ok(self.header())
    }
}

/// Collects changes into the shared form.
pub(super) fn seal(changes: Vec<Change>) -> Option<Arc<Changes>> {
    (!changes.is_empty()).then(|| Arc::new(Changes::new(changes)))
}
