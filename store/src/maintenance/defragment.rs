//! Defragmentation: frees disk space on demand.

use std::time::Duration;

use crate::Error;
use crate::embedded::Embedded;

/// Greatest number of snapshots requested: one that was under way when defragmentation began may be
/// too old.
const SNAPSHOT_ATTEMPTS: usize = 10;
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(6);

impl Embedded {
    /// Frees compacted revisions and disk space at once, instead of when it is worthwhile. Takes a
    /// snapshot and purges the log before it, except for the entries that a cluster keeps for
    /// members that were briefly away. Requests are served meanwhile. Returns when the log is
    /// purged.
    pub async fn defragment(&self) -> Result<(), Error> {
        self.check_running()?;
        while self.sweep_step().await? {
            tokio::task::yield_now().await;
        }
        let space = &self.published.space;
        if space.reserve().is_some_and(|reserve| !reserve.fits_snapshot(space.in_use())) {
            return Err(Error::NoSpace);
        }
        let target = self.published.applied_index();
        for _ in 0..SNAPSHOT_ATTEMPTS {
            let triggered = self.raft.trigger().snapshot().await;
            triggered.map_err(|fatal| Error::Fatal { reason: fatal.to_string() })?;
            let wait = self.raft.wait(Some(SNAPSHOT_TIMEOUT));
            let purged = wait.metrics(
                |metrics| {
                    let taken = metrics.snapshot.as_ref().is_some_and(|at| at.index >= target);
                    let upto = self.purgeable(target);
                    let purged = metrics.purged.as_ref().map(|purged| purged.index);
                    taken && purged >= upto
                },
                "the log is purged",
            );
            if purged.await.is_ok() {
                return Ok(());
            }
            self.check_running()?;
        }
        Err(Error::TimedOut)
    }
}
