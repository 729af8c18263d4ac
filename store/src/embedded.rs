//! The embedded member: a cluster member that runs in this process.
//!
//! [`open`] starts it, [`propose`] and [`read`] serve writes and reads on any member,
//! [`leadership`] tracks the leader, [`fast_failover`] replaces a leader whose process has ended,
//! [`leases`] forwards lease requests to the leader, and [`tasks`] holds the background tasks.

mod batches;
mod contact;
mod fast_failover;
mod leadership;
mod leases;
mod open;
mod propose;
mod read;
mod tasks;

use std::ops::Deref;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use base::metrics::Histogram;
use base::task::BoxFuture;
use openraft::Raft;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::Error;
use crate::auto_traits::Checked;
use crate::config::Config;
use crate::data_dir::DataDir;
use crate::failure::Failure;
use crate::maintenance::{Proposals, Reserve};
use crate::membership::Admission;
use crate::peer::{Forwarder, Links};
use crate::published::Published;
use crate::raft::log::LogStore;
use crate::raft::machine::StateMachine;
use crate::raft::types::TypeConfig;
use crate::snapshot::{self, SnapshotDir, SnapshotFormat, SnapshotReader};
use crate::wal::Wal;

use crate::write_behind::BackgroundWriter;

pub(crate) use contact::Contact;
pub use leadership::Leadership;

/// A running member. Share it behind an [`Arc`]; stop it with [`Embedded::shutdown`].
pub struct Embedded(Checked<Member>);

impl Deref for Embedded {
    type Target = Member;

    fn deref(&self) -> &Member {
        &self.0
    }
}

/// The parts of a running member.
pub struct Member {
    pub(crate) config: Config,
    pub(crate) published: Arc<Published>,
    pub(crate) raft: Raft<TypeConfig, StateMachine>,
    pub(crate) proposals: Proposals,
    /// Connections to the other members.
    pub(crate) links: Arc<Links>,
    forwarder: Forwarder,
    rounds: read::Rounds,
    contact: Arc<Contact>,
    leadership: watch::Sender<Leadership>,
    /// When this member learnt of the current leader.
    led_since: Mutex<Option<Instant>>,
    /// True while Raft's timers run.
    ticking: AtomicBool,
    /// True once this member has been part of the membership.
    belonged: AtomicBool,
    /// True once the cluster knows this member's name and client URLs.
    ready: watch::Sender<bool>,
    pub(crate) admission: Arc<Admission>,
    /// The last entry in the log after a crash, which this member may have applied and served. 0 once it has
    /// caught up.
    served_before: AtomicU64,
    /// Held while members are changed: one change at a time.
    pub(crate) changes: tokio::sync::Mutex<()>,
    /// Changes of members under way.
    pub(crate) changing: AtomicUsize,
    /// Log index of the last change made here.
    pub(crate) changed: AtomicU64,
    /// True while a joined member is being promoted.
    pub(crate) promoting: AtomicBool,
    failed: watch::Sender<Option<Failure>>,
    pub(crate) stop: CancellationToken,
    pub(crate) tasks: TaskTracker,
    pub(crate) log: LogStore,
    /// `None` for a member in memory.
    pub(crate) disk: Option<OnDisk>,
    this: Weak<Embedded>,
}

/// The files of a member with a data directory.
pub(crate) struct OnDisk {
    pub(crate) dir: DataDir,
    pub(crate) snapshots: SnapshotDir,
    pub(crate) wal: Wal,
    /// `None` on a disk that does not tell its space.
    reserve: Option<Arc<Reserve>>,
    /// The writer of the write-behind database; unset if work is done in line.
    pub(crate) write_behind: OnceLock<BackgroundWriter>,
    /// Starts that have relied on a summary since a start or a scrub last found the files whole.
    pub(crate) unchecked_starts: AtomicU32,
}

impl std::fmt::Debug for Embedded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Embedded").field("identity", &self.published.identity).finish()
    }
}

impl Embedded {
    /// A consistent snapshot of the present, as a stream, in the store's own format.
    pub async fn snapshot(&self) -> Result<SnapshotReader, Error> {
        self.snapshot_as(SnapshotFormat::Coracle).await
    }

    /// As [`Embedded::snapshot`], in either format.
    pub fn snapshot_as(
        &self,
        format: SnapshotFormat,
    ) -> BoxFuture<'_, Result<SnapshotReader, Error>> {
        Box::pin(async move {
            self.linearize().await?;
            self.snapshot_of_applied(format).await
        })
    }

    /// As [`Embedded::snapshot_as`], but a member without a quorum gives what it has applied, as etcd does. That
    /// is the first step of a recovery.
    pub(crate) async fn best_snapshot(
        &self,
        format: SnapshotFormat,
    ) -> Result<SnapshotReader, Error> {
        let mut leadership = self.leadership();
        let led = leadership.wait_for(|now| now.leader.is_some());
        let election = 2 * self.config.cluster.election_timeout;
        if tokio::time::timeout(election, led).await.is_ok() {
            match self.linearize().await {
                Ok(()) => return self.snapshot_of_applied(format).await,
                Err(error) if self.leader().is_some() => return Err(error),
                Err(_) => {}
            }
        }
        self.check_running()?;
        let last = self.log.last().map_or(0, |last| last.index);
        tracing::warn!(
            unapplied_entries = last.saturating_sub(self.published.applied_index()),
            "saving a snapshot without a quorum: it may lack writes that other members have, and it lacks the \
             unapplied entries, which --force-new-cluster would keep"
        );
        self.snapshot_of_applied(format).await
    }

    fn snapshot_of_applied(
        &self,
        format: SnapshotFormat,
    ) -> BoxFuture<'_, Result<SnapshotReader, Error>> {
        Box::pin(async move {
            let captured = self
                .raft
                .with_state_machine(|machine| {
                    let captured = machine.capture();
                    Box::pin(async move { captured })
                })
                .await;
            let (meta, state) = captured.map_err(|fatal| self.fail(fatal.to_string()))?;
            let failed = |error: std::io::Error| Error::Fatal { reason: error.to_string() };
            snapshot::stream(format, meta, state).await.map_err(failed)
        })
    }

    /// Shuts down in order: refuses new requests, hands leadership over, stops Raft, ends watches.
    /// Can be called again.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if !self.stop.is_cancelled() {
                self.transfer_leadership().await;
            }
            self.stop.cancel();
            self.tasks.wait().await;
            if let Err(error) = self.raft.shutdown().await {
                tracing::warn!(%error, "raft core ended abnormally");
            }
            self.published.hub.close();
            if let Some(disk) = &self.disk {
                let outline = disk.wal.stop().await;
                if let Some(write_behind) = disk.write_behind.get() {
                    write_behind.stop().await;
                }
                if let Some(outline) = outline
                    && let Err(error) = self.leave_summary(disk, outline).await
                {
                    tracing::debug!(%error, "no summary is left; the next start checks all files");
                }
                self.remove_if_refused(disk);
                disk.dir.release();
            }
        })
    }

    /// Empties the directory of a member that was refused before it had any data, so that the next start may join.
    fn remove_if_refused(&self, disk: &OnDisk) {
        let is_refused = matches!(
            *self.failed.borrow(),
            Some(Failure::Forgotten(_) | Failure::Outsider | Failure::Removed)
        );
        if is_refused
            && self.is_empty()
            && let Err(error) = disk.dir.clear()
        {
            tracing::warn!(%error, "empty {} before the next start", disk.dir.path().display());
        }
    }

    /// Like [`Embedded::shutdown`], for a member whose directory is about to be removed: sled is not updated.
    pub fn discard(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(mailbox) = self.published.mailbox.get() {
                mailbox.abandon();
            }
            self.shutdown().await;
        })
    }

    /// Stops the member as a crash would: nothing is handed over or finished. Only its threads are
    /// ended properly.
    #[cfg(test)]
    pub(crate) async fn crash(&self) {
        self.stop.cancel();
        self.tasks.wait().await;
        let _ = self.raft.shutdown().await;
        self.published.hub.close();
        if let Some(disk) = &self.disk {
            disk.wal.stop().await;
            if let Some(mailbox) = self.published.mailbox.get() {
                mailbox.abandon();
            }
            if let Some(write_behind) = disk.write_behind.get() {
                write_behind.stop().await;
            }
            disk.dir.release();
        }
    }

    /// Bytes on disk, `None` for a member in memory.
    #[cfg(test)]
    pub(crate) fn disk_bytes(&self) -> Option<u64> {
        let disk = self.disk.as_ref()?;
        Some(disk.wal.bytes() + disk.snapshots.bytes() + self.published.values.usage().disk_bytes)
    }

    /// Histogram of log sync times, `None` for a member in memory.
    pub(crate) fn sync_times(&self) -> Option<Arc<Histogram>> {
        self.disk.as_ref().map(|disk| disk.wal.sync_times())
    }

    /// Becomes `Some(reason)` when the member has failed for good (a disk error, say) and must be
    /// restarted.
    pub fn failed(&self) -> watch::Receiver<Option<Failure>> {
        self.failed.subscribe()
    }

    /// Fails the member with the message of one of Raft's errors.
    pub(crate) fn fail(&self, message: String) -> Error {
        self.fail_with(Failure::from_raft(message))
    }

    /// Publishes the failure unless there is an earlier one, which has caused it.
    pub(crate) fn fail_with(&self, failure: Failure) -> Error {
        let reason = failure.to_string();
        self.failed.send_if_modified(|failed| {
            let first = failed.is_none();
            if first {
                *failed = Some(failure);
            }
            first
        });
        Error::Fatal { reason }
    }

    /// Ends a member that has no place in its cluster any more.
    pub(crate) fn end_with(&self, failure: Failure) {
        drop(self.fail_with(failure));
        self.raft.runtime_config().elect(false);
        self.stop.cancel();
        self.published.hub.close();
    }

    /// Refuses everything once the member is stopped.
    pub(crate) fn check_running(&self) -> Result<(), Error> {
        if self.stop.is_cancelled() { Err(Error::Stopped) } else { Ok(()) }
    }

    /// Cancelled when the member stops.
    pub(crate) fn stopping(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Times of the last contact with the leader.
    pub(crate) fn contact(&self) -> Arc<Contact> {
        Arc::clone(&self.contact)
    }

    /// The snapshot directory, `None` for a member in memory.
    pub(crate) fn snapshot_dir(&self) -> Option<std::path::PathBuf> {
        self.disk.as_ref().map(|disk| disk.dir.snapshots())
    }
}

impl Drop for Embedded {
    /// A member that was not shut down ends as if it had crashed: its tasks end, its files stay.
    fn drop(&mut self) {
        self.stop.cancel();
        self.published.hub.close();
    }
}
