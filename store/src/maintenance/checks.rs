//! Corruption checks: compare data hashes with the other members and raise the CORRUPT alarm if
//! they differ.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use openraft::async_runtime::watch::WatchReceiver;
use store_proto::peer as pb;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::consistency::{self, Answer, Fingerprint, Verdict};
use super::hashes::KvHash;
use super::timer::sleep;
use crate::Error;
use crate::alarm::{Alarm, AlarmKind};
use crate::embedded::Embedded;
use crate::tracked::spawn_until;

/// Source of the other members' hashes.
#[async_trait]
pub(crate) trait Others: Send + Sync {
    /// Each other member's hash at `revision`.
    async fn fingerprints(&self, revision: i64) -> Vec<Answer>;
}

impl From<pb::HashKvAnswer> for Fingerprint {
    fn from(theirs: pb::HashKvAnswer) -> Self {
        Self {
            hash: theirs.hash,
            revision: theirs.revision,
            compact_revision: theirs.compact_revision,
        }
    }
}

impl From<KvHash> for Fingerprint {
    fn from(hashed: KvHash) -> Self {
        Self {
            hash: hashed.hash,
            revision: hashed.revision,
            compact_revision: hashed.compact_revision,
        }
    }
}

/// Starts the configured checks.
pub(super) fn start(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let settings = &store.config.maintenance;
    if !settings.corrupt_check_time.is_zero() {
        repeat(store, tasks, stop, settings.corrupt_check_time, Check::Latest { unsettled: None });
    }
    if let Some(interval) = settings.compact_hash_check {
        repeat(store, tasks, stop, interval, Check::Compaction { checked: -1 });
    }
}

/// A periodic check, with the revision that one round leaves to the next.
enum Check {
    Latest { unsettled: Option<i64> },
    Compaction { checked: i64 },
}

impl Check {
    async fn run(&mut self, store: &Embedded) -> Result<(), Error> {
        match self {
            Self::Latest { unsettled } => {
                *unsettled = store.check_latest(store, *unsettled).await?
            }
            Self::Compaction { checked } => {
                *checked = store.check_compaction(store, *checked).await?
            }
        }
        Ok(())
    }
}

/// Runs `check` periodically while this member leads others. A single member sets no timer.
fn repeat(
    store: &Arc<Embedded>,
    tasks: &TaskTracker,
    stop: &CancellationToken,
    interval: Duration,
    mut check: Check,
) {
    let clock = Arc::clone(&store.config.clock);
    let mut server = store.raft.server_metrics();
    let store = Arc::downgrade(store);
    spawn_until(tasks, stop, async move {
        loop {
            while server.borrow_watched().membership_config.nodes().count() < 2 {
                if server.changed().await.is_err() {
                    return;
                }
            }
            sleep(&*clock, interval).await;
            let Some(store) = store.upgrade() else { return };
            if !store.is_leader() {
                continue;
            }
            match check.run(&store).await {
                Ok(()) => {}
                Err(_) if store.check_running().is_err() => return,
                Err(error) => tracing::warn!(%error, "members are not compared yet"),
            }
        }
    });
}

impl Embedded {
    /// The initial corruption check, if configured. The error names the members that differ: then,
    /// as in etcd, this member must not serve.
    pub(crate) async fn check_initially(&self, others: &dyn Others) -> Result<(), Vec<u64>> {
        if !self.config.maintenance.initial_corrupt_check {
            return Ok(());
        }
        let Ok(mine) = self.hash_kv(0).await else { return Ok(()) };
        let answers = others.fingerprints(mine.revision).await;
        let differing = consistency::differing(mine.into(), &answers);
        if differing.is_empty() {
            let asked = answers.len();
            tracing::info!(revision = mine.revision, asked, "no difference to other members");
            return Ok(());
        }
        tracing::error!(members = ?differing, "found data inconsistency with peers");
        Err(differing)
    }

    /// Compares the latest revision, and returns it if a member could not be compared. The next round
    /// passes it as `unsettled`: a member that lags, or has lost a write, never has the latest one.
    pub(super) async fn check_latest(
        &self,
        others: &dyn Others,
        unsettled: Option<i64>,
    ) -> Result<Option<i64>, Error> {
        let (latest, compacted) = {
            let state = self.published.state.load();
            (state.revision, state.compacted)
        };
        if self.compare_hashes(others, latest).await? {
            return Ok(None);
        }
        if let Some(earlier) = unsettled.filter(|earlier| *earlier < latest) {
            self.compare_hashes(others, earlier.max(compacted)).await?;
        }
        Ok(Some(latest))
    }

    /// Compares the hashes of the last compaction, if it is later than `checked`. Returns the last
    /// compaction that needs no further comparison.
    pub(super) async fn check_compaction(
        &self,
        others: &dyn Others,
        checked: i64,
    ) -> Result<i64, Error> {
        let compacted = self.published.state.load().compacted;
        if compacted <= checked {
            return Ok(checked);
        }
        Ok(if self.compare_hashes(others, compacted).await? { compacted } else { checked })
    }

    /// Raises the alarm for the members that differ at `revision`. Returns true if all are equal.
    async fn compare_hashes(&self, others: &dyn Others, revision: i64) -> Result<bool, Error> {
        let mine = match self.hash_kv(revision).await {
            Ok(mine) => mine,
            Err(Error::Compacted { .. }) => return Ok(false),
            Err(error) => return Err(error),
        };
        // A client may compact at 0, which each member would take for its own latest revision.
        let answers = others.fingerprints(mine.revision).await;
        let me = self.published.identity.member_id;
        let verdict = consistency::by_majority(me, mine.into(), &answers);
        if let Verdict::Corrupt(members) = &verdict {
            tracing::error!(?mine, ?answers, "the hashes of the members differ");
            for id in members {
                self.raise_corrupt(*id).await?;
            }
        }
        Ok(verdict == Verdict::Same)
    }

    async fn raise_corrupt(&self, member_id: u64) -> Result<(), Error> {
        let alarm = Alarm { kind: AlarmKind::Corrupt, member_id };
        if self.published.state.load().side.alarms.has(alarm) {
            return Ok(());
        }
        tracing::error!(member = %format!("{member_id:x}"), "members differ: CORRUPT is raised");
        self.raise_alarm(alarm).await.map(drop)
    }
}

#[async_trait]
impl Others for Embedded {
    async fn fingerprints(&self, revision: i64) -> Vec<Answer> {
        let answers = self.hashes_of_others(revision).await.into_iter();
        answers.map(|(id, theirs)| (id, theirs.map(Fingerprint::from))).collect()
    }
}
