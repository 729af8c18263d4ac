//! The verdict on a run with faults, by what its suite does not assert too. Pure.

use local::output::printable;

use super::{Inventory, Outcome};
use crate::report::Refused;

/// Refusals of one request from which a controller counts as stuck.
pub const STUCK: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    Suite,
    Death,
    Refusals,
    State,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub harm: Harm,
    /// Follows "Seed 4".
    pub text: String,
}

/// The runs without faults.
#[derive(Default)]
pub struct Usual {
    deaths: usize,
    refusals: Vec<Refused>,
    inventories: Vec<Inventory>,
}

impl Usual {
    pub fn add(&mut self, outcome: &Outcome) {
        self.deaths = self.deaths.max(deaths(outcome).len());
        self.refusals.extend(outcome.report.refusals.iter().cloned());
        self.inventories.extend(outcome.inventory.clone());
    }

    /// One run does not tell which objects vary by themselves.
    pub fn needs_second_run(&self, failure: &Failure) -> bool {
        failure.harm == Harm::State && self.inventories.len() == 1
    }

    pub fn judge(&self, outcome: &Outcome) -> Option<Failure> {
        let failure = |harm, text: String| Some(Failure { harm, text: printable(&text) });
        let deaths = deaths(outcome);
        let is_new = |refused: &&Refused| {
            let is_same =
                |usual: &Refused| (&usual.action, usual.code) == (&refused.action, refused.code);
            refused.count >= STUCK && !self.refusals.iter().any(is_same)
        };
        let differences = self.differences(outcome).join("; ");
        if outcome.code != Some(0) {
            failure(Harm::Suite, format!("breaks the suite ({})", outcome.ending()))
        } else if deaths.len() > self.deaths {
            failure(Harm::Death, format!("makes the controller die (exit codes {deaths:?})"))
        } else if let Some(refused) = outcome.report.refusals.iter().find(is_new) {
            failure(
                Harm::Refusals,
                format!("makes the controller repeat a refused request ({refused})"),
            )
        } else if !differences.is_empty() {
            failure(Harm::State, format!("leaves other objects ({differences})"))
        } else {
            None
        }
    }

    /// True if a patient run shows that the controller only needs more time than the suite gives it.
    pub fn is_late(&self, patient: &Outcome) -> bool {
        // Where the suite fails again, the controller must have repeated what failed, and made what was missing.
        let passed = Outcome { code: Some(0), ..patient.clone() };
        let has_caught_up = patient.has_grown_late && !patient.has_given_up;
        (patient.code == Some(0) || has_caught_up) && self.judge(&passed).is_none()
    }

    fn differences(&self, outcome: &Outcome) -> Vec<String> {
        outcome.inventory.iter().flat_map(|own| own.differences(&self.inventories)).collect()
    }
}

/// The exit codes with which the controller has ended by itself.
pub fn deaths(outcome: &Outcome) -> Vec<u8> {
    let downtimes = outcome.report.run.iter().flat_map(|run| &run.downtimes);
    downtimes.filter_map(|downtime| downtime.exit_code).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::report::{Downtime, Run};

    fn outcome(code: u8, ends: &[Option<u8>], refusals: u64, secrets: usize) -> Outcome {
        let secret = |name| json!({"kind": "Secret", "metadata": {"name": format!("s{name}")}});
        let inventory = Some(Inventory::of(&Vec::from_iter((0..secrets).map(secret))));
        let mut outcome = Outcome { code: Some(code), inventory, ..Outcome::default() };
        let downtimes =
            ends.iter().map(|&exit_code| Downtime { exit_code, ..Downtime::default() }).collect();
        outcome.report.run = Some(Run { downtimes, ..Run::default() });
        outcome
            .report
            .refusals
            .extend((refusals > 0).then(|| Refused { count: refusals, ..Refused::default() }));
        outcome
    }

    #[test]
    fn a_run_fails_by_what_the_usual_one_lacks() {
        let mut usual = Usual::default();
        usual.add(&outcome(0, &[Some(1)], 0, 1));
        for (run, expected) in [
            (outcome(0, &[None, Some(1), None], 9, 1), None),
            (outcome(3, &[], 0, 1), Some(Harm::Suite)),
            (outcome(0, &[Some(1), Some(2)], 0, 1), Some(Harm::Death)),
            (outcome(0, &[], 10, 1), Some(Harm::Refusals)),
            (outcome(0, &[], 0, 2), Some(Harm::State)),
        ] {
            assert_eq!(usual.judge(&run).map(|failure| failure.harm), expected);
        }
    }

    #[test]
    fn a_controller_is_late_if_it_reaches_the_usual_state_after_the_suite_has_given_up() {
        let mut usual = Usual::default();
        usual.add(&outcome(0, &[], 0, 1));
        for (code, secrets, has_grown_late, expected) in [
            (0, 1, false, true),
            (1, 1, true, true),
            (1, 1, false, false),
            (1, 2, true, false),
            (0, 0, true, false),
        ] {
            let patient = Outcome { has_grown_late, ..outcome(code, &[], 0, secrets) };
            assert_eq!(usual.is_late(&patient), expected, "{code} {secrets} {has_grown_late}");
        }
        let grown = |ends| Outcome { has_grown_late: true, ..outcome(1, ends, 0, 1) };
        assert!(!usual.is_late(&Outcome { has_given_up: true, ..grown(&[]) }));
        assert!(!usual.is_late(&grown(&[Some(2)])));
    }
}
