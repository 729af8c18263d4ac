//! Background tasks of a member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use tokio::sync::watch;

use super::Embedded;
use crate::failure::Failure;
use crate::peer::REMOVED;
use crate::raft::types::{MemberNode, StoredMembership};
use crate::tracked::spawn_tracked;

/// Limit in bytes on log entries that are kept behind a snapshot.
const KEPT_BYTES: usize = 16 << 20;

/// Interval of the checks whether the entries that were kept behind a snapshot can go.
const PURGE_INTERVAL: Duration = Duration::from_secs(5);

/// How long a removed member keeps running, so that the others get its last messages. As in etcd.
const REMOVED_STAY: Duration = Duration::from_secs(1);

/// Pause between attempts to publish this member's name.
const PUBLISH_PAUSE: Duration = Duration::from_millis(500);

/// The initial members of a cluster.
pub(super) type InitialMembers = BTreeMap<u64, MemberNode>;

/// The next action of the task of snapshots.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Snapshot,
    Purge,
    /// Purges the entries that were kept behind the snapshot, if all of them can go.
    PurgeRest,
}

impl Embedded {
    /// Bootstraps the cluster after `delay`, unless another initial member has made contact by
    /// then.
    pub(super) fn bootstrap_later(
        self: &Arc<Self>,
        delay: Duration,
        initial_members: InitialMembers,
    ) {
        let raft = self.raft.clone();
        let stop = self.stop.clone();
        spawn_tracked(&self.tasks, async move {
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(delay) => {}
            }
            match raft.initialize(initial_members).await {
                Ok(()) => tracing::info!("creating the cluster in place of another member"),
                // Another member has made contact.
                Err(error) => tracing::debug!(%error, "the cluster is founded"),
            }
        });
    }

    /// Starts the task that takes a snapshot whenever the state machine asks for one, and purges
    /// the log afterwards: at once, but for the entries that lagging members may need, and those
    /// when enough newer ones have come.
    pub(super) fn start_snapshots(self: &Arc<Self>) {
        let store = Arc::downgrade(self);
        let raft = self.raft.clone();
        let published = Arc::clone(&self.published);
        let stop = self.stop.clone();
        let mut taken = self.raft.watch_snapshot_progress();
        spawn_tracked(&self.tasks, async move {
            let mut keeps_entries = false;
            loop {
                let step = tokio::select! {
                    () = stop.cancelled() => return,
                    () = published.snapshot_due.notified() => Step::Snapshot,
                    changed = taken.changed() => match changed {
                        Ok(()) => Step::Purge,
                        Err(_) => return, // The core has ended, and has logged why.
                    },
                    () = tokio::time::sleep(PURGE_INTERVAL), if keeps_entries => Step::PurgeRest,
                };
                let Some(store) = store.upgrade() else { return };
                let done = if step == Step::Snapshot {
                    raft.trigger().snapshot().await
                } else {
                    let snapshot = taken.get().map(|log_id| log_id.index);
                    let upto = snapshot.and_then(|snapshot| store.purgeable(snapshot));
                    keeps_entries = upto != snapshot;
                    // The rest goes in one piece, because each purge is a write.
                    match upto.filter(|_| step == Step::Purge || !keeps_entries) {
                        Some(upto) => raft.trigger().purge_log(upto).await,
                        None => Ok(()),
                    }
                };
                if done.is_err() {
                    return; // The core has ended, and has logged why.
                }
            }
        });
    }

    /// The index up to which the log can be purged, given a snapshot up to `snapshot`.
    pub(crate) fn purgeable(&self, snapshot: u64) -> Option<u64> {
        if !self.ticking.load(Ordering::Relaxed) {
            return Some(snapshot); // No other member needs it.
        }
        let kept = self.config.maintenance.snapshot_catchup_entries;
        self.log.surplus(kept, KEPT_BYTES).map(|surplus| surplus.min(snapshot))
    }

    /// Starts the task that reports a failure of Raft's core, also without writes.
    pub(super) fn start_failure_watch(self: &Arc<Self>) {
        let store = Arc::downgrade(self);
        let metrics = self.raft.metrics();
        // These end with the core, and unlike all metrics do not wake this task for each request.
        let mut changes = self.raft.server_metrics();
        let stop = self.stop.clone();
        spawn_tracked(&self.tasks, async move {
            loop {
                tokio::select! {
                    () = stop.cancelled() => return,
                    changed = changes.changed() => if changed.is_err() { break },
                }
            }
            let running = metrics.borrow_watched().running_state.clone();
            if let (Err(fatal), Some(store)) = (running, store.upgrade()) {
                drop(store.fail(fatal.to_string()));
            }
        });
    }

    /// Starts the task that stops the member once it was removed from the cluster.
    pub(super) fn start_removal_watch(self: &Arc<Self>) {
        let store = Arc::downgrade(self);
        let mut removed = self.links.removed();
        let stop = self.stop.clone();
        spawn_tracked(&self.tasks, async move {
            tokio::select! {
                () = stop.cancelled() => return,
                removed = removed.wait_for(|removed| *removed) => if removed.is_err() { return },
            }
            tracing::error!("{REMOVED}; this member stops");
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(REMOVED_STAY) => {}
            }
            if let Some(store) = store.upgrade() {
                store.end_with(Failure::Removed);
            }
        });
    }

    /// Checks the effective membership for the removal of this member. A joining member sees
    /// memberships from before it was added; that is no removal.
    pub(super) fn observe_membership(
        &self,
        effective: &StoredMembership,
        committed: &StoredMembership,
    ) {
        let me = self.published.identity.member_id;
        let has_me =
            |membership: &StoredMembership| membership.membership().get_node(&me).is_some();
        if has_me(effective) || has_me(committed) {
            self.belonged.store(true, Ordering::Relaxed);
        } else if self.belonged.load(Ordering::Relaxed) {
            self.links.note_removed();
        }
    }

    /// Handles another member's notice that the membership at `index` does not contain this one.
    pub(crate) fn observe_removal(&self, index: u64) {
        let membership = self.published.membership.load();
        let me = self.published.identity.member_id;
        if index > self.membership_index() || membership.membership().get_node(&me).is_none() {
            self.links.note_removed();
        }
    }

    /// Starts the task that publishes this member's name and client URLs.
    pub(super) fn start_publishing(self: &Arc<Self>) {
        let store = Arc::downgrade(self);
        let stop = self.stop.clone();
        spawn_tracked(&self.tasks, async move {
            loop {
                let Some(store) = store.upgrade() else { return };
                let publishing = async {
                    store.catch_up().await;
                    if !store.has_durable_history().await {
                        return Err(crate::Error::NoLeader);
                    }
                    store.publish().await?;
                    // Whoever replaces disks in turn goes on to the next once this member serves.
                    store.until_promoted().await;
                    Ok(())
                };
                let outcome = tokio::select! {
                    () = stop.cancelled() => return,
                    outcome = publishing => outcome,
                };
                match outcome {
                    Ok(()) => {
                        crate::set_aside::forget_place(&store.config);
                        match store.check_initially(&*store).await {
                            Ok(()) => drop(store.ready.send_replace(true)),
                            Err(differing) => drop(store.fail_with(Failure::Diverged(differing))),
                        }
                        return;
                    }
                    Err(error) => tracing::info!(%error, "not part of the cluster yet"),
                }
                store.check_removed().await;
                drop(store);
                tokio::select! {
                    () = stop.cancelled() => return,
                    () = tokio::time::sleep(PUBLISH_PAUSE) => {}
                }
            }
        });
    }

    /// Waits until this member has applied a membership that contains it, at most for the request
    /// timeout.
    async fn catch_up(&self) {
        let me = self.published.identity.member_id;
        let mut leadership = self.leadership.subscribe();
        let known = async {
            loop {
                let led = leadership.wait_for(|now| now.leader.is_some()).await.is_ok();
                let _ = self.published.applied_term().wait_for(|term| *term > 0).await;
                let membership = self.published.membership.load();
                if !led || membership.membership().get_node(&me).is_some() {
                    return;
                }
                tokio::time::sleep(PUBLISH_PAUSE).await;
            }
        };
        let _ = tokio::time::timeout(self.request_timeout(), known).await;
    }

    /// Asks the other members whether this one was removed while it was down, if it finds no
    /// leader.
    async fn check_removed(&self) {
        if self.leader().is_some() {
            return;
        }
        let membership = self.published.membership.load_full();
        let me = self.published.identity.member_id;
        for id in membership.nodes().map(|(id, _)| *id).filter(|id| *id != me) {
            // Only a refusal matters here, not the answer.
            let question = Question::ReadIndex(pb::ReadIndex::default());
            let _ = self.links.ask(id, question, PUBLISH_PAUSE).await;
        }
    }

    /// Becomes true when this member is part of its cluster, the cluster knows its name, and it votes or is a learner.
    pub fn ready(&self) -> watch::Receiver<bool> {
        self.ready.subscribe()
    }

    /// Transfers leadership to the voter with the longest log, as before a stop. Gives up
    /// after an election timeout: the others elect a leader then.
    pub(crate) async fn transfer_leadership(&self) {
        let me = self.published.identity.member_id;
        if !self.is_leader() || !self.ticking.load(Ordering::Relaxed) {
            return;
        }
        let Some(successor) = self.successor() else { return };
        if self.raft.trigger().transfer_leader(successor).await.is_err() {
            return;
        }
        let mut metrics = self.raft.server_metrics();
        let handed = async {
            while metrics.borrow_watched().current_leader == Some(me) {
                if metrics.changed().await.is_err() {
                    return;
                }
            }
        };
        let _ = tokio::time::timeout(self.config.cluster.election_timeout, handed).await;
    }
}
