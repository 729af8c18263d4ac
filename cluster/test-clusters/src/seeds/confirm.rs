//! The replays that tell a broken controller from a late one, and from a hiccup of the machine.
//!
//! A patient replay is the run that failed, up to the moment at which that run gave up. Only then does it wait. So
//! a replay that passes without having waited proves nothing, and is tried again.

use std::collections::BTreeSet;
use std::time::Duration;

use super::examine::Suspect;
use super::judge::Harm;
use super::search::Search;
use super::trial::{Finished, Order, Outcome};
use super::waits::{Stage, Waits};
use crate::faults::{Hold, Patience};

/// A failure that comes in every second run escapes this many replays once in thirty times.
const REPLAYS: usize = 5;
/// The share of its timeout after which a test is about to give up.
const NEAR_TIMEOUT: f64 = 0.7;

pub(super) enum Verdict {
    Confirmed,
    /// The controller only needs more time than the suite gives it.
    Late,
    /// A slow machine or another run may have caused it, and no replay that waits has failed.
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
        let mut passed = hold_after
            .map(|after| self.waits(&suspect.run.outcome).passed_stages(after))
            .unwrap_or_default();
        let (mut spared, mut seen) = (BTreeSet::new(), vec![harm]);
        for _ in 0..REPLAYS {
            let patience =
                Patience { limit: self.options.patience, hold_after, spared: spared.clone() };
            let run = self.replay_patiently(suspect, patience.clone())?;
            let outcome = &run.outcome;
            let again = self.usual.judge(outcome);
            let Some(again) = again.filter(|again| harm.is_warning() || !again.harm.is_warning())
            else {
                let needless = self.held_in_vain(outcome, &patience, &passed);
                if !needless.is_empty() {
                    spared.extend(needless);
                    continue;
                }
                // The time after its end cannot have helped a suite.
                let has_needed_patience =
                    !outcome.holds.is_empty() || (harm != Harm::Suite && outcome.has_settled_late);
                if has_needed_patience && outcome.fired == suspect.finding.rules {
                    return Ok(Verdict::Late);
                }
                suspect.finding.is_erratic = true;
                continue;
            };
            if again.harm == Harm::Suite && self.has_caught_up(outcome) {
                return Ok(Verdict::Late);
            }
            // With more faults a hold lasts longer, and may itself end a request that has a timeout.
            if suspect.has_harmless_part && outcome.holds.iter().any(|hold| !hold.has_ended) {
                return Ok(Verdict::Unrepeated);
            }
            // A wait that the failed run has only just passed needs its hold after all.
            let failed = self.waits(outcome).failed_stages();
            if again.harm == Harm::Suite && !spared.is_empty() && !passed.is_disjoint(&failed) {
                passed.retain(|stage| !failed.contains(stage));
                spared.clear();
                continue;
            }
            suspect.is_repeated |= again.harm == suspect.finding.failure.harm;
            // The test has given up sooner than before, so nothing has waited for the controller.
            if let Some(timeout) = self.timeout(outcome)
                && hold_after.is_none_or(|after| timeout < after)
            {
                // Shorter waits now get numbers too.
                spared.clear();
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
        // Runs side by side may have met at a port or a file.
        let may_be_chance =
            self.may_be_late(harm, outcome) || (self.jobs > 1 && !suspect.is_repeated);
        Ok(if self.has_caught_up(outcome) {
            Verdict::Late
        } else if self.has_awaited_come(outcome) {
            // The change need not be the one that the test was waiting for.
            Verdict::Unrepeated
        } else if is_certain || !may_be_chance {
            Verdict::Confirmed
        } else {
            Verdict::Unrepeated
        })
    }

    /// The waits whose holds have only delayed the test, and so may have removed a race.
    fn held_in_vain(
        &self,
        outcome: &Outcome,
        patience: &Patience,
        passed: &BTreeSet<Stage>,
    ) -> BTreeSet<usize> {
        let waits = self.waits(outcome);
        let is_useful = |hold: &&Hold| {
            let began = outcome.report.seconds_until(hold.began);
            !hold.is_idle && !waits.has_held_in_vain(began, patience.shortest_hold(), passed)
        };
        let useful: Vec<usize> =
            outcome.holds.iter().filter(is_useful).map(|hold| hold.wait).collect();
        outcome.holds.iter().map(|hold| hold.wait).filter(|wait| !useful.contains(wait)).collect()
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
