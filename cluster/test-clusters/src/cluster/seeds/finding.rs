//! A failure that a seed has caused, and the documents of rules that cause it again. Pure.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use crate::faults::{Fault, FaultRule};

pub struct Finding {
    pub seed: u64,
    /// The drawn rules that the failure needs; empty if it needs none.
    pub rules: Vec<FaultRule>,
    /// Such as "exit code 1".
    pub ending: String,
    /// True if a second run with these rules has failed too.
    pub is_repeated: bool,
    pub symptom: Symptom,
}

/// The lines of a run's output, without their order and without words that have digits, as times and ports do.
#[derive(Default, PartialEq, Eq)]
pub struct Symptom(BTreeSet<String>);

impl Symptom {
    pub fn of(output: &str) -> Self {
        let steady = |line: &str| {
            let words = line.split_whitespace();
            Vec::from_iter(words.filter(|word| !word.contains(char::is_numeric))).join(" ")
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
        let is_telling = |one: &Self| !one.symptom.0.is_empty() && !one.rules.is_empty();
        is_telling(self) && is_telling(other) && self.symptom == other.symptom
    }

    /// Removes enough of `drawn` that this failure does not come again, and hide another.
    pub fn avoid(&self, drawn: &mut Vec<FaultRule>) {
        if let Some(first) = self.rules.first()
            && kinds(&self.rules).is_subset(&kinds(drawn))
        {
            drawn.retain(|rule| kind(rule) != kind(first));
        }
    }

    /// YAML for `--rules`, which has the user's own rules too. The findings `alike` are comments.
    fn document(&self, own: &Map<String, Value>, alike: &[&Self]) -> String {
        let Self { seed, ending, .. } = self;
        if self.rules.is_empty() {
            return format!(
                "# The run of seed {seed} failed ({ending}) without a drawn fault: the suite is flaky.\n"
            );
        }
        let mut text = format!("# Seed {seed} breaks the suite ({ending}) with these faults.\n");
        if !self.is_repeated {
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
        if !alike.is_empty() {
            text += "# The suite prints the same with:\n";
        }
        for other in alike {
            let rules = Vec::from_iter(other.rules.iter().map(FaultRule::to_string)).join(", ");
            text += &format!("#   {rules} (seed {})\n", other.seed);
        }
        text
    }
}

/// A document for each finding that looks like no earlier one.
pub fn documents(findings: &[Finding], own: &Map<String, Value>) -> Vec<String> {
    let mut documents = Vec::new();
    for (at, finding) in findings.iter().enumerate() {
        if !findings[..at].iter().any(|earlier| earlier.looks_like(finding)) {
            let later = findings[at + 1..].iter();
            let alike = Vec::from_iter(later.filter(|other| other.looks_like(finding)));
            documents.push(finding.document(own, &alike));
        }
    }
    documents
}

fn own_faults(own: &Map<String, Value>) -> &[Value] {
    own.get("faults").and_then(Value::as_array).map_or(&[][..], Vec::as_slice)
}

/// The user's own rules with drawn ones. Without these, the trial judges the user's document as it is.
pub fn with_drawn(own: &Map<String, Value>, drawn: &[FaultRule]) -> Value {
    let mut document = own.clone();
    if !drawn.is_empty() {
        let faults = own_faults(own).iter().cloned().chain(drawn.iter().map(|rule| json!(rule)));
        document.insert("faults".to_owned(), faults.collect());
    }
    Value::Object(document)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(fault: Fault, nth: u64) -> FaultRule {
        FaultRule { resource: Some("pods".into()), nth: Some(nth), ..FaultRule::new(fault) }
    }

    fn finding(rules: Vec<FaultRule>) -> Finding {
        let (ending, symptom) = ("exit code 1".into(), Symptom::default());
        Finding { seed: 7, rules, ending, is_repeated: true, symptom }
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
            finding(vec![rule(Fault::Crash, 2)]).document(own.as_object().expect("a map"), &[]),
            "# Seed 7 breaks the suite (exit code 1) with these faults.\n\
             pods: [{\"ready\":false}]\nfaults:\n- {\"fault\":\"cut\"}\n\
             - {fault: crash, resource: pods, nth: 2}\n"
        );
    }

    #[test]
    fn failures_with_the_same_output_share_a_document() {
        let findings = [
            (Fault::Crash, "FAIL address (0.3s)"),
            (Fault::Lag, "FAIL jobs (0.3s)"),
            (Fault::Error, "FAIL address (1.5s)"),
            (Fault::Cut, "12"),
            (Fault::Expire, ""),
        ];
        let findings = findings.map(|(fault, output)| Finding {
            symptom: Symptom::of(output),
            ..finding(vec![rule(fault, 1)])
        });
        let documents = documents(&findings, &Map::new());
        assert_eq!(documents.len(), 4);
        assert!(documents[0].ends_with("#   {fault: error, resource: pods, nth: 1} (seed 7)\n"));
    }
}
