//! Revocation of expired leases and checkpoints of long ones, while this member leads.

use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use store_state::failpoint;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::lessor::Due;
use crate::Error;
use crate::command::Command;
use crate::embedded::Embedded;
use crate::tracked::spawn_tracked;

/// Starts the tasks. When it returns, a member that leads already tracks deadlines.
pub(crate) fn start(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let cluster = &store.config.cluster;
    let checkpoints = store.config.maintenance.lease_checkpoints;
    let interval = checkpoints.enabled.then_some(checkpoints.interval);
    store.published.lessor.configure(cluster.election_timeout, interval);
    follow_leadership(store, tasks, stop);
    process_due(store, tasks, stop);
}

/// Promotes and demotes the lessor as this member's role changes.
fn follow_leadership(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let published = Arc::clone(&store.published);
    let mut metrics = store.raft.server_metrics();
    let stop = stop.clone();
    // The term in which this member leads, if it does.
    let mut leads = None;
    let mut update = move |metrics: &mut openraft::type_config::alias::WatchReceiverOf<
        crate::raft::types::TypeConfig,
        openraft::metrics::RaftServerMetrics<crate::raft::types::TypeConfig>,
    >| {
        let now = {
            let metrics = metrics.borrow_watched();
            let leads = metrics.state == ServerState::Leader || failpoint!(FollowerExpiresLeases);
            leads.then_some(metrics.vote.leader_id.term)
        };
        if now == leads {
            return;
        }
        leads = now;
        match now {
            Some(_) => published.lessor.promote(&published.state.load()),
            None => published.lessor.demote(),
        }
    };
    update(&mut metrics);
    spawn_tracked(tasks, async move {
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                changed = metrics.changed() => if changed.is_err() { return },
            }
            update(&mut metrics);
        }
    });
}

fn process_due(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let store = Arc::downgrade(store);
    let Some(lessor) = store.upgrade().map(|store| Arc::clone(&store.published.lessor)) else {
        return;
    };
    let stop = stop.clone();
    spawn_tracked(tasks, async move {
        loop {
            let due = tokio::select! {
                () = stop.cancelled() => return,
                due = lessor.due() => due,
            };
            let Some(store) = store.upgrade() else { return };
            let outcome = match due {
                Due::Expired(ids) => store.revoke_expired(ids).await,
                Due::Checkpoints(checkpoints) => {
                    let command = Command::LeaseCheckpoint(checkpoints);
                    store.propose_as_leader(command).await.map(drop)
                }
            };
            match outcome {
                Ok(()) => {}
                Err(Error::Stopped | Error::Fatal { .. }) => return,
                // Retried after a while, or by the new leader.
                Err(error) => tracing::warn!(%error, "expired leases are not revoked yet"),
            }
        }
    });
}

impl Embedded {
    /// Revokes expired leases, after confirming that this member leads and that they are still
    /// expired.
    async fn revoke_expired(&self, ids: Vec<i64>) -> Result<(), Error> {
        if !failpoint!(FollowerExpiresLeases) {
            self.confirm_leadership().await?;
        }
        let ids = self.published.lessor.still_expired(ids);
        let revokes = ids.into_iter().map(async |id| {
            if failpoint!(FollowerExpiresLeases) {
                return self.propose(Command::LeaseRevoke { id }).await;
            }
            // Not forwarded: another leader has its own clock.
            self.propose_as_leader(Command::LeaseRevoke { id }).await
        });
        for outcome in futures::future::join_all(revokes).await {
            match outcome {
                Ok(_) => crate::meters::count(&self.published.meters.leases_expired),
                Err(Error::LeaseNotFound) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
