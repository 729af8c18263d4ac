//! Space reclamation in the background; also clears the NOSPACE alarm.
//!
//! ```text
//!  compaction ──► superseded values freed, a step at a time between writes
//!             ──► a snapshot, if that halves what is on disk: the log before it is purged
//!             ──► alarm taken back, if enough of the quota and of the disk is free
//! ```
//!
//! Each step holds the state machine for less than a millisecond; a snapshot is written beside it
//! from a state that shares everything with the present one. So no read or write waits for it, and
//! operators need not do anything: `defrag` does it earlier, and leaves nothing over.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::OptionFuture;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::{quota, timer};
use crate::Error;
use crate::command::Command;
use crate::embedded::Embedded;
use crate::tracked::spawn_tracked;
use crate::wal::SMALL_SEGMENT_BYTES;

/// Revisions freed in one step: a fraction of a millisecond.
const SWEEP_STEP: usize = 512;

/// Approximate minimum disk usage of a member: two segments of a short log.
const DISK_FLOOR: u64 = 2 * SMALL_SEGMENT_BYTES as u64;

/// Starts the reclamation task.
pub(super) fn start(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let published = Arc::clone(&store.published);
    let mut snapshots = store.raft.watch_snapshot_progress();
    let weak = Arc::downgrade(store);
    let stop = stop.clone();
    let clock = Arc::clone(&store.config.clock);
    store.note_snapshot();
    spawn_tracked(tasks, async move {
        let mut hold = None;
        loop {
            let end_of_hold = hold.take().map(|left| timer::sleep(&*clock, left));
            tokio::select! {
                () = stop.cancelled() => return,
                Some(()) = OptionFuture::from(end_of_hold) => {}
                () = published.space.changed.notified() => {}
                changed = snapshots.changed() => if changed.is_err() { return },
            }
            tokio::select! {
                () = stop.cancelled() => return,
                outcome = reclaim(&weak) => match outcome {
                    Ok(left) => hold = left,
                    Err(Error::Stopped | Error::Fatal { .. }) => return,
                    // Retried with the next change, or by the next leader.
                    Err(error) => tracing::warn!(%error, "space is not given back yet"),
                },
            }
        }
    });
}

/// Returns the time after which to look again, if this member's alarm is too young to be cleared.
async fn reclaim(store: &Weak<Embedded>) -> Result<Option<Duration>, Error> {
    let Some(store) = store.upgrade() else { return Ok(None) };
    store.note_snapshot();
    while store.sweep_step().await? {
        tokio::task::yield_now().await;
    }
    store.require_checkpoint();
    if worth_a_snapshot(&store.disk_use()) {
        store.trigger_snapshot().await?;
    }
    store.raise_if_full().await;
    store.clear_no_space().await
}

/// Input of [`worth_a_snapshot`].
#[derive(Clone, Copy, Debug)]
struct DiskUse {
    /// Size of a new snapshot.
    in_use: u64,
    snapshot: u64,
    log: u64,
    /// Bytes of the entries after the last snapshot.
    uncovered: u64,
    /// Usage to get below, if the quota is exceeded.
    wanted: Option<u64>,
}

/// True if a snapshot taken now frees enough: half of the disk usage, or what the quota needs.
fn worth_a_snapshot(disk: &DiskUse) -> bool {
    // The log before the last snapshot needs no further one, though it may not be purged yet.
    let log = disk.log.min(disk.uncovered + DISK_FLOOR);
    let halves = disk.snapshot + log >= 2 * (disk.in_use + DISK_FLOOR);
    let relieves =
        disk.wanted.is_some_and(|wanted| disk.in_use <= wanted && disk.snapshot > wanted);
    halves || relieves
}

impl Embedded {
    /// Records the size of the snapshots on disk.
    fn note_snapshot(&self) {
        if let Some(disk) = &self.disk {
            self.published.space.note_snapshot(disk.snapshots.bytes());
        }
    }

    /// A write-behind database from before the snapshot is of no use to a start. On a full disk it is
    /// removed in place of a checkpoint, which frees the values that only it names.
    fn require_checkpoint(&self) {
        let Some(mailbox) = self.published.mailbox.get() else { return };
        if self.published.space.is_disk_full() {
            mailbox.require(self.published.applied_index());
        } else if let Some(snapshot) = self.raft.watch_snapshot_progress().get() {
            mailbox.require(snapshot.index);
        }
    }

    /// Frees some compacted revisions. Returns true if there are more.
    pub(super) async fn sweep_step(&self) -> Result<bool, Error> {
        self.finish_compaction_hash().await?;
        if self.published.state.load().is_swept() {
            return Ok(false);
        }
        let step = self.raft.with_state_machine(|machine| {
            let more = machine.sweep(SWEEP_STEP);
            Box::pin(async move { more })
        });
        step.await.map_err(|fatal| Error::Fatal { reason: fatal.to_string() })
    }

    fn disk_use(&self) -> DiskUse {
        let space = &self.published.space;
        let alarmed = !self.published.state.load().side.alarms.is_empty();
        let wanted = self.config.maintenance.quota().filter(|_| alarmed);
        let first = self.raft.watch_snapshot_progress().get().map_or(0, |last| last.index + 1);
        DiskUse {
            in_use: space.in_use(),
            snapshot: space.snapshot_bytes(),
            log: self.disk.as_ref().map_or(0, |disk| disk.wal.bytes()),
            uncovered: self.log.bytes_on_disk(&(first..u64::MAX)),
            wanted: wanted.map(quota::clear_below),
        }
    }

    async fn trigger_snapshot(&self) -> Result<(), Error> {
        let triggered = self.raft.trigger().snapshot().await;
        triggered.map_err(|fatal| Error::Fatal { reason: fatal.to_string() })
    }

    /// The time until this member's alarm has lasted its minimum, unless it has already.
    async fn alarm_hold(&self) -> Option<Duration> {
        let raised_at = (*self.published.space.raised_at.lock().await)?;
        let end = raised_at.saturating_add(self.config.maintenance.min_alarm_duration);
        Some(end.saturating_since(self.config.clock.now())).filter(|left| !left.is_zero())
    }

    /// Clears the NOSPACE alarms that no longer apply. Returns [`Self::alarm_hold`] if that keeps one.
    async fn clear_no_space(&self) -> Result<Option<Duration>, Error> {
        let state = self.published.state.load_full();
        let leads = self.is_leader();
        let membership = self.published.membership.load_full();
        let gone = |id| leads && membership.get_node(&id).is_none();
        let me = self.published.identity.member_id;
        let (quota, used) = (self.config.maintenance.quota(), self.used_bytes());
        let space = &self.published.space;
        let was_full = space.was_full() && !space.is_disk_full();
        for alarm in quota::to_clear(&state.side.alarms, me, quota, used, was_full, gone) {
            if alarm.member_id == me
                && let Some(left) = self.alarm_hold().await
            {
                return Ok(Some(left));
            }
            tracing::info!(used, quota, member = alarm.member_id, "there is space again");
            self.propose(Command::Alarm { raise: false, alarm }).await?;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn a_snapshot_is_not_repeated_while_its_log_awaits_the_purge() {
        let (in_use, log) = (100 * MIB, 400 * MIB);
        let disk = DiskUse { in_use, snapshot: in_use, log, uncovered: MIB, wanted: None };
        assert!(!worth_a_snapshot(&disk));
        assert!(worth_a_snapshot(&DiskUse { uncovered: log, ..disk }));
    }

    #[test]
    fn a_snapshot_is_taken_when_it_halves_what_is_on_disk() {
        let cases = [
            // in use, snapshot, log, wanted
            (0, 0, 4, None, false),
            (0, 0, 15, None, false),
            (0, 0, 16, None, true),
            (0, 12, 4, None, true),
            (100, 100, 100, None, false),
            (100, 200, 16, None, true),
            (8, 20, 4, Some(18), true),
            (19, 20, 4, Some(18), false),
            (8, 17, 4, Some(18), false),
        ];
        for (in_use, snapshot, log, wanted, expected) in cases {
            let disk = DiskUse {
                in_use: in_use * MIB,
                snapshot: snapshot * MIB,
                log: log * MIB,
                uncovered: log * MIB,
                wanted: wanted.map(|wanted: u64| wanted * MIB),
            };
            assert_eq!(worth_a_snapshot(&disk), expected, "{disk:?}");
        }
    }
}
