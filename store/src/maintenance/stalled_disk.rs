//! Stalled-disk detection: a member whose disk stalls gives up leadership.
//!
//! A leader that cannot write its log blocks all writes, while its heartbeats keep the others from
//! electing a new one. So when one log write takes too long, leadership is transferred to the voter
//! with the longest log, and this member starts no election until its disk answers again.
//!
//! A single member has no successor and is not watched. The checks do not wake an idle member:
//! heartbeats of the others wake it more often anyway.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::embedded::Embedded;
use crate::tracked::spawn_tracked;

/// Checks within the time that a write may take.
const CHECKS: u32 = 4;

/// Input of [`decide`].
#[derive(Clone, Copy, Debug)]
struct Facts {
    /// Duration of the current log write.
    busy_for: Option<Duration>,
    bound: Duration,
    /// True if this member starts no elections already.
    elections_paused: bool,
    leads: bool,
    /// The other voter with the longest log.
    successor: Option<u64>,
}

/// The action to take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Nothing,
    /// Start no elections, and transfer leadership if there is another voter.
    PauseElections(Option<u64>),
    /// An earlier transfer of leadership did not succeed: try again.
    TransferLeadership(u64),
    ResumeElections,
}

fn decide(facts: Facts) -> Step {
    let stalled = facts.busy_for.is_some_and(|busy| busy > facts.bound);
    let successor = facts.successor.filter(|_| facts.leads);
    match (stalled, facts.elections_paused) {
        (true, false) => Step::PauseElections(successor),
        (true, true) => successor.map_or(Step::Nothing, Step::TransferLeadership),
        (false, true) => Step::ResumeElections,
        (false, false) => Step::Nothing,
    }
}

/// Time limit of one log write; zero: none.
fn bound(store: &Embedded) -> Duration {
    let election_timeout = store.config.cluster.election_timeout;
    store.config.maintenance.stalled_disk_after.unwrap_or(2 * election_timeout)
}

/// True while the log's disk stalls, so that this member must not lead.
pub(crate) fn disk_stalls(store: &Embedded) -> bool {
    let bound = bound(store);
    let busy_for = store.disk.as_ref().and_then(|disk| disk.wal.disk_watch().busy_for());
    !bound.is_zero() && busy_for.is_some_and(|busy| busy > bound)
}

/// Starts the detection, if there is a log on disk and it is not turned off.
pub(super) fn start(store: &Arc<Embedded>, tasks: &TaskTracker, stop: &CancellationToken) {
    let bound = bound(store);
    let Some(disk) = store.disk.as_ref().map(|disk| disk.wal.disk_watch()) else { return };
    if bound.is_zero() {
        return;
    }
    let mut changes = store.raft.server_metrics();
    let store = Arc::downgrade(store);
    let stop = stop.clone();
    spawn_tracked(tasks, async move {
        let mut elections_paused = false;
        loop {
            let Some(alone) = store.upgrade().map(|store| store.has_no_other_voter()) else {
                return;
            };
            tokio::select! {
                () = stop.cancelled() => return,
                changed = changes.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(bound / CHECKS), if !alone || elections_paused => {}
            }
            let Some(store) = store.upgrade() else { return };
            let facts = Facts {
                busy_for: disk.busy_for(),
                bound,
                elections_paused,
                leads: store.raft.is_leader(),
                successor: store.successor(),
            };
            let step = decide(facts);
            match step {
                Step::Nothing => continue,
                Step::PauseElections(_) => {
                    elections_paused = true;
                    store.published.space.note_stall();
                    let busy_for = facts.busy_for.unwrap_or_default();
                    tracing::warn!(?busy_for, leads = facts.leads, "the log's disk stalls");
                    store.raft.runtime_config().elect(false);
                }
                Step::TransferLeadership(_) => {}
                Step::ResumeElections => {
                    elections_paused = false;
                    tracing::info!("the log's disk answers again");
                    store.raft.runtime_config().elect(!store.has_no_other_voter());
                }
            }
            if let Step::PauseElections(Some(to)) | Step::TransferLeadership(to) = step {
                tracing::warn!(to = %format!("{to:x}"), "transferring leadership");
                // A blocked Raft core does not process this, but then it sends no heartbeats
                // either.
                let triggering = store.raft.trigger();
                let handing_over = triggering.transfer_leader(to);
                let outcome = tokio::time::timeout(bound, handing_over).await;
                if let Ok(Err(_)) = outcome {
                    return; // The core has ended, and has logged why.
                }
            }
        }
    });
}

impl Embedded {
    fn has_no_other_voter(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let membership = Arc::clone(&metrics.borrow_watched().membership_config);
        membership.voter_ids().all(|id| id == self.published.identity.member_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stalled_member_starts_no_election_until_its_disk_recovers() {
        let millis = Duration::from_millis;
        let calm = Facts {
            busy_for: None,
            bound: millis(2000),
            elections_paused: false,
            leads: false,
            successor: None,
        };
        let stalled = Facts { busy_for: Some(millis(2001)), ..calm };
        let leader = Facts { leads: true, successor: Some(7), ..stalled };
        let cases = [
            (calm, Step::Nothing),
            (Facts { busy_for: Some(millis(2000)), ..calm }, Step::Nothing),
            (stalled, Step::PauseElections(None)),
            (leader, Step::PauseElections(Some(7))),
            (Facts { leads: false, ..leader }, Step::PauseElections(None)),
            (Facts { successor: None, ..leader }, Step::PauseElections(None)),
            (Facts { elections_paused: true, ..stalled }, Step::Nothing),
            (Facts { elections_paused: true, ..leader }, Step::TransferLeadership(7)),
            (Facts { elections_paused: true, ..calm }, Step::ResumeElections),
        ];
        for (facts, step) in cases {
            assert_eq!(decide(facts), step, "{facts:?}");
        }
    }
}
