//! The replays that tell a broken controller from a late one, and from a hiccup of the machine.
//!
//! A patient replay is the run that failed, up to the moment at which that run gave up. Only then does it wait. So
//! a replay that passes without having waited proves nothing, and is tried again.

use std::time::Duration;

use super::examine::Suspect;
use super::judge::Harm;
use super::search::Search;
use super::trial::{Finished, Order, Outcome};
use super::waits::Waits;
use crate::faults::Patience;

/// A failure that comes in every second run escapes this many replays once in thirty times.
const REPLAYS: usize = 5;
/// The share of its timeout after which a test is about to give up.
const NEAR_TIMEOUT: f64 = 0.7;

pub(super) enum Verdict {
    Confirmed,
    /// The controller only needs more time than the suite gives it.
    Late,
    /// A slow machine may have caused it, and no replay that waits has failed.
    Unrepeated,
}

impl Search<'_> {
    /// Changes the suspect if waiting has brought out another harm.
    pub(super) fn confirm(&mut self, suspect: &mut Suspect) -> anyhow::Result<Verdict> {
        let harm = suspect.finding.failure.harm;
        if suspect.is_repeated && !self.may_be_late(harm, &suspect.run.outcome) {
            return Ok(Verdict::Confirmed);
        }
        let (seed, limit) = (suspect.finding.seed, base::duration::format(self.options.patience));
        eprintln!("confirming seed {seed}; a late controller gets up to {limit} (--patience) ...");
        let mut hold_after = self.timeout(&suspect.run.outcome).map(near);
        let (mut spared, mut seen) = (0, vec![harm]);
        for _ in 0..REPLAYS {
            let patience = Patience { limit: self.options.patience, hold_after, spared };
            let run = self.replay_patiently(suspect, patience)?;
            let outcome = &run.outcome;
            let again = self.usual.judge(outcome);
            let Some(again) = again.filter(|again| harm.is_warning() || !again.harm.is_warning())
            else {
                if outcome.has_held_in_vain
                    || (outcome.has_held && self.waits(outcome).has_held_a_check(&patience))
                {
                    spared += 1;
                    continue;
                }
                // The time after its end cannot have helped a suite.
                let has_needed_patience =
                    outcome.has_held || (harm != Harm::Suite && outcome.has_settled_late);
                if has_needed_patience && outcome.fired == suspect.finding.rules {
                    return Ok(Verdict::Late);
                }
                suspect.finding.is_erratic = true;
                continue;
            };
            if again.harm == Harm::Suite && self.has_caught_up(outcome) {
                return Ok(Verdict::Late);
            }
            suspect.is_repeated |= again.harm == suspect.finding.failure.harm;
            // The test has given up sooner than before, so nothing has waited for the controller.
            if let Some(timeout) = self.timeout(outcome)
                && hold_after.is_none_or(|after| timeout < after)
            {
                hold_after = Some(near(timeout));
                continue;
            }
            if outcome.has_given_up {
                eprintln!("seed {seed}: the failed request has not come again");
            }
            let is_repeated = seen.contains(&again.harm);
            seen.push(again.harm);
            if again.harm != suspect.finding.failure.harm {
                (suspect.finding.failure, suspect.finding.symptom) = (again, run.symptom()?);
                (suspect.run, suspect.is_repeated) = (run, is_repeated);
            }
            if is_repeated {
                return Ok(Verdict::Confirmed);
            }
        }
        let (harm, outcome) = (suspect.finding.failure.harm, &suspect.run.outcome);
        // Other objects count only in a run that has waited for the usual ones.
        let is_certain = suspect.is_repeated && harm.is_disturbance();
        Ok(if self.has_awaited_come(outcome) {
            Verdict::Late
        } else if is_certain || !self.may_be_late(harm, outcome) {
            Verdict::Confirmed
        } else {
            Verdict::Unrepeated
        })
    }

    /// More time does not help a test that was not waiting.
    fn may_be_late(&self, harm: Harm, outcome: &Outcome) -> bool {
        match harm {
            Harm::Suite => {
                let waits = self.waits(outcome);
                waits.timeout().is_some()
                    || outcome.ended_at.is_some_and(|end| waits.last_wait(end).is_some())
            }
            Harm::Death | Harm::Refusals => false,
            Harm::State | Harm::Loop | Harm::Content => true,
        }
    }

    /// For a test that cannot be held, because it watches or its request has a deadline: there was news of the
    /// awaited object after its end, and then all objects were the usual ones.
    fn has_caught_up(&self, outcome: &Outcome) -> bool {
        self.has_awaited_come(outcome) && self.usual.is_otherwise_sound(outcome)
    }

    fn has_awaited_come(&self, outcome: &Outcome) -> bool {
        outcome.code != Some(0)
            && outcome.ended_at.is_some_and(|end| self.waits(outcome).has_come_after(end))
    }

    fn timeout(&self, outcome: &Outcome) -> Option<Duration> {
        self.waits(outcome).timeout().filter(|_| outcome.code != Some(0))
    }

    fn waits<'a>(&'a self, outcome: &'a Outcome) -> Waits<'a> {
        Waits::new(&outcome.report, &self.user, &self.baseline)
    }

    fn replay_patiently(
        &mut self,
        suspect: &Suspect,
        patience: Patience,
    ) -> anyhow::Result<Finished> {
        let (finding, limit) = (&suspect.finding, patience.limit);
        let time_limit = self.time_limit.map(|usual| usual.saturating_add(limit).saturating_mul(2));
        let order = Order { patience: Some(patience), time_limit, ..self.order(&finding.rules) };
        self.perform(&format!("seed {} with patience", finding.seed), order, &finding.rules)
    }
}

fn near(timeout: Duration) -> Duration {
    timeout.mul_f64(NEAR_TIMEOUT)
}
