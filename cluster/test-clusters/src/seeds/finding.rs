//! A failure that a seed has caused, and the documents of rules that cause it again. Pure.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::judge::{Failure, Harm};
use crate::faults::{Fault, FaultRule};

pub struct Finding {
    pub seed: u64,
    /// The drawn rules that the failure needs; empty if it needs none.
    pub rules: Vec<FaultRule>,
    pub failure: Failure,
    /// True if a replay of these rules has passed.
    pub is_erratic: bool,
    pub symptom: Symptom,
}

/// The lines of a run's output, without their order and without words that have digits, as times and ports do.
/// The names of tests stay.
#[derive(Default, PartialEq, Eq)]
pub struct Symptom(BTreeSet<String>);

impl Symptom {
    pub fn of(output: &str) -> Self {
        let is_name = |word: &str| word.starts_with("Test") || word.contains("test_");
        let steady = |line: &str| {
            let words = line.split_whitespace();
            Vec::from_iter(words.filter(|word| !word.contains(char::is_numeric) || is_name(word)))
                .join(" ")
        };
        Self(output.lines().map(steady).filter(|line| !line.is_empty()).collect())
    }
}

/// A rule without its counts.
type Kind<'a> = (Fault, Option<&'a str>, Option<&'a str>);

fn kind(rule: &FaultRule) -> Kind<'_> {
    (rule.fault, rule.verb.as_deref(), rule.resource.as_deref())
}

fn kinds(rules: &[FaultRule]) -> BTreeSet<Kind<'_>> {
    rules.iter().map(kind).collect()
}

impl Finding {
    pub fn has_faults_of(&self, other: &Self) -> bool {
        kinds(&self.rules) == kinds(&other.rules)
    }

    /// True if the suite has printed the same, so that both are likely one bug. Silence proves nothing.
    pub fn looks_like(&self, other: &Self) -> bool {
        let is_same = match self.failure.harm {
            Harm::Suite => !self.symptom.0.is_empty() && self.symptom == other.symptom,
            Harm::Death => false,
            Harm::Refusals | Harm::State | Harm::Loop | Harm::Content => {
                Symptom::of(&self.failure.text) == Symptom::of(&other.failure.text)
            }
        };
        is_same
            && self.failure.harm == other.failure.harm
            && !self.rules.is_empty()
            && !other.rules.is_empty()
    }

    /// The rules on one line.
    pub fn listed(&self) -> String {
        if self.rules.is_empty() {
            return "no fault".to_owned();
        }
        self.rules.iter().map(FaultRule::to_string).collect::<Vec<_>>().join(", ")
    }

    /// Removes enough of `drawn` that this failure does not come again, and hide another.
    pub fn avoid(&self, drawn: &mut Vec<FaultRule>) {
        if let Some(first) = self.rules.first()
            && kinds(&self.rules).is_subset(&kinds(drawn))
        {
            drawn.retain(|rule| kind(rule) != kind(first));
        }
    }

    /// YAML for `--rules`, which has the user's own rules too.
    pub fn document(&self, own: &Map<String, Value>) -> String {
        let (seed, failure) = (self.seed, &self.failure.text);
        if self.rules.is_empty() {
            return format!("# Seed {seed} {failure} without a drawn fault: the suite is flaky.\n");
        }
        let mut text = format!("# Seed {seed} {failure} with these faults.\n");
        if self.is_erratic {
            text += "# A replay passed, so the failure also depends on timing.\n";
        }
        for (name, list) in own.iter().filter(|(name, _)| *name != "faults") {
            text += &format!("{name}: {list}\n");
        }
        text += "faults:\n";
        let lines = own_faults(own).iter().map(Value::to_string);
        for line in lines.chain(self.rules.iter().map(FaultRule::to_string)) {
            text += &format!("- {line}\n");
        }
        text
    }
}

fn own_faults(own: &Map<String, Value>) -> &[Value] {
    own.get("faults").and_then(Value::as_array).map_or(&[][..], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn rule(fault: Fault, nth: u64) -> FaultRule {
        FaultRule { resource: Some("pods".into()), nth: Some(nth), ..FaultRule::new(fault) }
    }

    fn finding(rules: Vec<FaultRule>) -> Finding {
        let failure = Failure { harm: Harm::Suite, text: "breaks the suite (exit code 1)".into() };
        Finding { seed: 7, rules, failure, is_erratic: false, symptom: Symptom::default() }
    }

    #[test]
    fn a_known_failure_is_avoided_only_where_all_its_faults_are_drawn() {
        let known = finding(vec![rule(Fault::Crash, 1), rule(Fault::Cut, 1)]);
        assert!(known.has_faults_of(&finding(vec![rule(Fault::Cut, 4), rule(Fault::Crash, 2)])));
        assert!(!known.has_faults_of(&finding(vec![rule(Fault::Crash, 1)])));
        let mut drawn = vec![rule(Fault::Crash, 2), rule(Fault::Error, 1)];
        known.avoid(&mut drawn);
        assert_eq!(drawn.len(), 2);
        drawn.push(rule(Fault::Cut, 3));
        known.avoid(&mut drawn);
        assert_eq!(drawn, [rule(Fault::Error, 1), rule(Fault::Cut, 3)]);
    }

    #[test]
    fn a_document_has_the_users_own_rules_too() {
        let own = json!({"pods": [{"ready": false}], "faults": [{"fault": "cut"}]});
        assert_eq!(
            finding(vec![rule(Fault::Crash, 2)]).document(own.as_object().expect("a map")),
            "# Seed 7 breaks the suite (exit code 1) with these faults.\n\
             pods: [{\"ready\":false}]\nfaults:\n- {\"fault\":\"cut\"}\n\
             - {fault: crash, resource: pods, nth: 2}\n"
        );
    }

    #[test]
    fn failures_look_alike_if_the_suite_prints_the_same() {
        for (one, other, expected) in [
            ("FAIL address (0.3s)", "FAIL address (1.5s)", true),
            ("FAIL address (0.3s)", "FAIL jobs (0.3s)", false),
            ("FAIL: TestUpgradeFromV1", "FAIL: TestUpgradeFromV2", false),
            ("12", "", false),
        ] {
            let [first, second] = [one, other].map(|output| Finding {
                symptom: Symptom::of(output),
                ..finding(vec![rule(Fault::Cut, 1)])
            });
            assert_eq!(first.looks_like(&second), expected, "{one} {other}");
        }
    }
}
