//! The end of a run: the wait for the controller after the suite has ended, and what is there then.

use std::time::{Duration, SystemTime};

use tokio::time::{Instant, sleep};

use super::{Inventory, Order, Outcome};
use crate::cluster::Running;

/// A controller counts as done after this time without a request.
const QUIET: Duration = Duration::from_millis(300);
/// Longest wait for a restart, and then for quiet.
const TIMEOUT: Duration = Duration::from_secs(5);
const PATIENT_TIMEOUT: Duration = Duration::from_secs(15);
/// Time after the suite in which any run may still reach the usual objects. It covers a `Retry-After` and
/// client-go's pause before it lists again.
const BRIEF_RECOVERY: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Ends the faults, and waits until the controller has settled. `code` is that of the suite, which has just ended.
pub async fn settle(running: &Running, code: Option<u8>, order: &Order) -> anyhow::Result<Outcome> {
    let (ended, begun) = (SystemTime::now(), Instant::now());
    let (faults, polls) = (&running.faults, &running.faults.polls);
    let (idle, sites_of_suite) = (faults.idle(), faults.sites());
    faults.set(Vec::new());
    while polls.is_down() && begun.elapsed() < TIMEOUT {
        sleep(CHECK_INTERVAL).await;
    }
    let mut is_quiet = running.recorder.is_quiet(QUIET, TIMEOUT).await;
    // A suite that has failed has left out steps, so its objects are not expected to be the usual ones.
    let brief = if code == Some(0) { BRIEF_RECOVERY } else { Duration::ZERO };
    // Also without faults: a run that is judged in haste would make its wrong number a usual one.
    if !brief.is_zero() && !order.usual.is_empty() {
        polls.begin_wait();
    }
    let mut inventory = await_usual(running, &order.usual, brief).await?;
    let mut has_settled_late = false;
    if let Some(patience) = &order.patience {
        if !polls.has_held() {
            polls.begin_wait();
        }
        if !inventory.is_like(&order.usual) {
            let had_other_numbers = !inventory.differences(&order.usual).is_empty();
            inventory = await_usual(running, &order.usual, patience.limit).await?;
            has_settled_late = inventory.is_like(&order.usual)
                || (had_other_numbers && inventory.differences(&order.usual).is_empty());
        }
        if !is_quiet {
            is_quiet = running.recorder.is_quiet(QUIET, PATIENT_TIMEOUT.min(patience.limit)).await;
            has_settled_late |= is_quiet;
        }
    }
    let outcome = running.outcome();
    Ok(Outcome {
        code,
        idle,
        // Rules for the requests that a loop has made after the suite would never fire.
        sites: if is_quiet { faults.sites() } else { sites_of_suite },
        ended_at: Some(outcome.report.seconds_until(ended)),
        endless: if is_quiet { Vec::new() } else { outcome.report.lasting_loops() },
        inventory: Some(inventory),
        has_settled_late,
        has_given_up: polls.awaits_retry(),
        ..outcome
    })
}

/// Returns the objects once they are the usual ones, or the controller has had its time to recover.
async fn await_usual(
    running: &Running,
    usual: &[Inventory],
    limit: Duration,
) -> anyhow::Result<Inventory> {
    let begun = Instant::now();
    loop {
        let is_last = begun.elapsed() >= limit || !running.faults.polls.is_recovering(limit);
        let inventory = Inventory::from_objects(&running.states.objects().await?);
        if is_last || inventory.is_like(usual) {
            return Ok(inventory);
        }
        sleep(QUIET).await;
    }
}
