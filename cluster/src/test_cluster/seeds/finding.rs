//! A failure that a seed has caused, and the documents of rules that cause it again. Pure.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use testing::faults::{Fault, FaultRule};

pub struct Finding {
    pub seed: u64,
    /// The drawn rules that the failure needs; empty if it needs none.
    pub rules: Vec<FaultRule>,
    /// Such as "exit code 1".
    pub ending: String,
    /// True if a second run with these rules has failed too.
    pub is_repeated: bool,
}

/// A rule without its counts. Failures with the same kinds of rules are taken for the same.
type Kind<'a> = (Fault, Option<&'a str>, Option<&'a str>);

fn kind(rule: &FaultRule) -> Kind<'_> {
    (rule.fault, rule.verb.as_deref(), rule.resource.as_deref())
}

fn kinds(rules: &[FaultRule]) -> BTreeSet<Kind<'_>> {
    rules.iter().map(kind).collect()
}

impl Finding {
    pub fn is_like(&self, other: &Self) -> bool {
        kinds(&self.rules) == kinds(&other.rules)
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
        text
    }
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
        Finding { seed: 7, rules, ending: "exit code 1".into(), is_repeated: true }
    }

    #[test]
    fn a_known_failure_is_avoided_only_where_all_its_faults_are_drawn() {
        let known = finding(vec![rule(Fault::Crash, 1), rule(Fault::Cut, 1)]);
        assert!(known.is_like(&finding(vec![rule(Fault::Cut, 4), rule(Fault::Crash, 2)])));
        assert!(!known.is_like(&finding(vec![rule(Fault::Crash, 1)])));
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
}
