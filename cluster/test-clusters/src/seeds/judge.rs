//! The verdict on a run with faults, by what its suite does not assert too. Pure.

use local::output::printable;

use super::{Inventory, Outcome};
use crate::report::{Loop, Refused};

/// Refusals of one request from which a controller counts as stuck.
pub const STUCK: u64 = 10;
/// Differences in a verdict of one line.
const NAMED: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    Suite,
    Death,
    Refusals,
    /// Another number of objects.
    State,
    Loop,
    /// Other values in them.
    Content,
}

impl Harm {
    /// True if a sound controller may do this on purpose, so that only `--strict` makes it a failure.
    pub fn is_warning(self) -> bool {
        matches!(self, Self::Loop | Self::Content)
    }

    /// True if one run without faults is enough to call this unusual.
    pub fn is_disturbance(self) -> bool {
        matches!(self, Self::Suite | Self::Death | Self::Refusals)
    }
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
    endless: Vec<Loop>,
    pub inventories: Vec<Inventory>,
}

impl Usual {
    pub fn add(&mut self, outcome: &Outcome) {
        self.deaths = self.deaths.max(deaths(outcome).len());
        self.refusals.extend(outcome.report.refusals.iter().cloned());
        self.endless.extend(outcome.endless.iter().cloned());
        self.inventories.extend(outcome.inventory.clone());
    }

    pub fn judge(&self, outcome: &Outcome) -> Option<Failure> {
        let failure = |harm, text: String| Some(Failure { harm, text: printable(&text) });
        let deaths = deaths(outcome);
        let is_new = |refused: &&Refused| {
            let is_same =
                |usual: &Refused| (&usual.action, usual.code) == (&refused.action, refused.code);
            refused.count >= STUCK && !self.refusals.iter().any(is_same)
        };
        let is_new_loop = |found: &&Loop| {
            self.endless.iter().all(|usual| usual.target.resource != found.target.resource)
        };
        let (numbers, contents) = (self.other_numbers(outcome), self.other_contents(outcome));
        if outcome.code != Some(0) {
            failure(Harm::Suite, format!("breaks the suite ({})", outcome.ending()))
        } else if deaths.len() > self.deaths {
            failure(Harm::Death, format!("makes the controller die (exit codes {deaths:?})"))
        } else if let Some(refused) = outcome.report.refusals.iter().find(is_new) {
            failure(
                Harm::Refusals,
                format!("makes the controller repeat a refused request ({refused})"),
            )
        } else if !numbers.is_empty() {
            failure(Harm::State, format!("leaves other objects ({})", numbers.join("; ")))
        } else if let Some(found) = outcome.endless.iter().find(is_new_loop) {
            failure(Harm::Loop, format!("starts a loop that never settles ({found})"))
        } else if !contents.is_empty() {
            let named = contents[..contents.len().min(NAMED)].join("; ");
            failure(Harm::Content, format!("leaves other values ({named})"))
        } else {
            None
        }
    }

    /// True if nothing but the suite's exit code is unusual.
    pub fn is_otherwise_sound(&self, outcome: &Outcome) -> bool {
        self.judge(&Outcome { code: Some(0), ..outcome.clone() }).is_none()
    }

    pub fn differences(&self, outcome: &Outcome) -> Vec<String> {
        let lines = [self.other_numbers(outcome), self.other_contents(outcome)].concat();
        lines.iter().map(|line| printable(line)).collect()
    }

    fn other_numbers(&self, outcome: &Outcome) -> Vec<String> {
        outcome.inventory.iter().flat_map(|own| own.differences(&self.inventories)).collect()
    }

    fn other_contents(&self, outcome: &Outcome) -> Vec<String> {
        outcome.inventory.iter().flat_map(|own| own.other_contents(&self.inventories)).collect()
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
        let inventory = Some(Inventory::from_objects(&Vec::from_iter((0..secrets).map(secret))));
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
    fn a_loop_counts_unless_the_controller_has_it_without_faults() {
        let looping = Outcome { endless: vec![Loop::default()], ..outcome(0, &[], 0, 1) };
        let mut usual = Usual::default();
        usual.add(&outcome(0, &[], 0, 1));
        assert_eq!(usual.judge(&looping).map(|failure| failure.harm), Some(Harm::Loop));
        usual.add(&looping);
        assert_eq!(usual.judge(&looping), None);
    }
}
