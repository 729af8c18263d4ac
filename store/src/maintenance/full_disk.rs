//! The task that follows the disk's space: after writes, and by the clock only while the disk is full.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::embedded::Embedded;
use crate::tracked::spawn_tracked;
use crate::work;

/// Least time between two measurements. What is written faster meets the reserve.
const PAUSE: Duration = Duration::from_millis(200);

/// Time after which a full disk is measured again without a write.
const FULL_INTERVAL: Duration = Duration::from_secs(1);

/// Starts the task, if the member has a reserve.
pub(super) fn start(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let Some(reserve) = store.published.space.reserve().cloned() else { return };
    let (published, raft, stop) = (Arc::clone(&store.published), store.raft.clone(), stop.clone());
    spawn_tracked(tasks, async move {
        // The compact revision of the last snapshot that was taken for space.
        let mut snapshot_at = None;
        loop {
            // Not cancelled: no file may change after the directory is unlocked.
            let reviewed = Arc::clone(&reserve);
            let Ok(concerns_alarm) = work::blocking(move || reviewed.review()).await else {
                return;
            };
            if concerns_alarm {
                published.space.changed.notify_one();
            }
            let (compacted, may_free) = {
                let state = published.state.load();
                let is_due = reserve.is_full() && state.is_swept();
                (Some(state.compacted), is_due && reserve.fits_snapshot(state.size()))
            };
            let next = async {
                // The log before a snapshot is removed.
                if may_free && snapshot_at != compacted && raft.trigger().snapshot().await.is_ok() {
                    snapshot_at = compacted;
                }
                tokio::time::sleep(PAUSE).await;
                tokio::select! {
                    () = reserve.written.notified() => {}
                    () = tokio::time::sleep(FULL_INTERVAL), if reserve.is_full() => {}
                }
            };
            tokio::select! {
                () = stop.cancelled() => return,
                () = next => {}
            }
        }
    });
}
