//! Control of snapshots, so that the simulation can make two of them overlap.

use futures::future::BoxFuture;

use crate::Embedded;

impl Embedded {
    /// Starts a snapshot, unless one is being built or nothing is applied.
    pub fn begin_snapshot(&self) {
        if self.published.applied_index() > 0 {
            self.published.snapshot_due.notify_one();
        }
    }

    /// Purges all entries that a snapshot covers, also those that another member lacks.
    pub fn purge_covered_entries(&self) -> BoxFuture<'_, ()> {
        let covered = self.raft.watch_snapshot_progress().get().map(|last| last.index);
        Box::pin(async move {
            if let Some(covered) = covered {
                // It fails only if the member has stopped.
                let _ = self.raft.trigger().purge_log(covered).await;
            }
        })
    }

    /// The last index of the snapshot that this member would send; 0 if it has none, and `None` if it
    /// has stopped.
    pub fn current_snapshot_index(&self) -> BoxFuture<'_, Option<u64>> {
        Box::pin(async move {
            let snapshot = self.raft.get_snapshot().await.ok()?;
            Some(
                snapshot
                    .and_then(|snapshot| snapshot.meta.last_log_id)
                    .map_or(0, |last| last.index),
            )
        })
    }
}
