//! The auto-compaction task.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::compactor::Compactor;
use crate::Error;
use crate::Store;
use crate::embedded::Embedded;
use crate::tracked::spawn_tracked;

/// Starts the task, unless auto-compaction is off.
pub(super) fn start(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let clock = Arc::clone(&store.config.clock);
    let Some(mut compactor) = Compactor::new(store.config.maintenance.auto_compaction, clock.now())
    else {
        return;
    };
    let store = Arc::downgrade(store);
    let stop = stop.clone();
    spawn_tracked(tasks, async move {
        loop {
            {
                let Some(store) = store.upgrade() else { return };
                compactor.begin(store.current_revision());
            }
            let next = clock.now().saturating_add(compactor.interval());
            tokio::select! {
                () = stop.cancelled() => return,
                () = clock.sleep_until(next) => {}
            }
            let Some(store) = store.upgrade() else { return };
            if !store.is_leader() {
                continue;
            }
            let Some(revision) = compactor.due(clock.now(), store.current_revision()) else {
                continue;
            };
            match store.compact(revision).await {
                Ok(_) | Err(Error::Compacted { .. }) => {
                    tracing::info!(revision, "compacted");
                    compactor.compacted(clock.now(), revision);
                }
                Err(Error::Stopped | Error::Fatal { .. }) => return,
                Err(error) => tracing::warn!(revision, %error, "not compacted yet"),
            }
        }
    });
}
