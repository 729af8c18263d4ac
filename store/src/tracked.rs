//! Starting the background tasks that a member waits for when it stops.

use base::task::{BoxFuture, spawn};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Starts `work`, which has to end by itself when the member stops.
pub(crate) fn spawn_tracked(tasks: &TaskTracker, work: impl Future<Output = ()> + Send + 'static) {
    spawn(tasks.track_future(work));
}

/// Starts `work`, and drops it at `stop`.
pub(crate) fn spawn_until(
    tasks: &TaskTracker,
    stop: &CancellationToken,
    work: impl Future<Output = ()> + Send + 'static,
) {
    let work: BoxFuture<'static, ()> = Box::pin(work);
    let running = stop.clone().run_until_cancelled_owned(work);
    spawn_tracked(tasks, async move {
        running.await;
    });
}
