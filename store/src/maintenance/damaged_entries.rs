//! The replacement of log entries that a leader cannot read back, so that a lagging member gets a snapshot.
//!
//! It needs no quorum, because the lagging member may be part of that.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::Error;
use crate::embedded::Embedded;
use crate::raft::log::DamagedEntry;
use crate::tracked::spawn_until;

pub(super) fn start(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let mut wanted = store.log.replacement.wanted.subscribe();
    let store = Arc::downgrade(store);
    spawn_until(tasks, stop, async move {
        // Replication asks again for as long as it waits.
        while wanted.changed().await.is_ok()
            && let Some(store) = store.upgrade()
        {
            let DamagedEntry { index, reason } = wanted.borrow_and_update().clone();
            tracing::error!(
                error = reason,
                index,
                "the log is damaged; sending a snapshot instead"
            );
            if let Err(error) = store.replace_entry(index).await {
                tracing::warn!(%error, "the damaged entry is not replaced yet");
                // Another member may have it whole. A leader that has begun a transfer serves no more reads.
                if store.has_successor_with(index) {
                    store.transfer_leadership().await;
                }
            }
            wanted.mark_unchanged();
        }
    });
}

impl Embedded {
    async fn replace_entry(&self, index: u64) -> Result<(), Error> {
        // The scrub removes the segment, which a start would refuse.
        self.published.space.scrub_due.notify_one();
        self.snapshot_up_to(index).await?;
        // Raft purges no more than the snapshot covers.
        self.raft
            .trigger()
            .purge_log(self.published.applied_index())
            .await
            .map_err(|_| Error::Stopped)?;
        self.log.replacement.interruption.notify_waiters();
        Ok(())
    }
}
