//! The list `pods` of the rules document.

use findings::Findings;
use kubelet_lite::hollow::{PodRule, RuleError, Rules};
use serde::Deserialize;
use serde_json::Value;

use crate::rules::{Rule, RuleBook};

const LIST: &str = "pods";

/// A rule, or its fault with the field.
#[derive(Deserialize)]
#[serde(from = "Value")]
struct Entry(Result<PodRule, RuleError>);

impl From<Value> for Entry {
    fn from(value: Value) -> Self {
        Self(PodRule::parse(&value))
    }
}

impl Rule for Entry {
    fn check(&self, findings: &mut Findings) {
        if let Err(RuleError { field, fault }) = &self.0 {
            findings.refuse(field, fault);
        }
    }
}

/// Lets the document set the rules of the hollow nodes, if the cluster has any.
pub fn add_to(book: &mut RuleBook, rules: Option<Rules>) {
    let Some(rules) = rules else {
        return book.refuse(LIST, "pods run only at the level `cluster`");
    };
    book.add(LIST, move |checked: Vec<Entry>| {
        rules.set(checked.into_iter().filter_map(|entry| entry.0.ok()).collect());
    });
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_bad_rule_is_named_and_leaves_the_former_ones() {
        let (mut book, rules) = (RuleBook::default(), Rules::default());
        add_to(&mut book, Some(rules.clone()));
        book.set(&json!({"pods": [{"ready": false}]})).expect("accepted");
        let bad = json!({"pods": [{"cpu": 1}, {"ready": true}, {"exit": {"code": -1}}]});
        let refusal = book.set(&bad).expect_err("refused").to_string();
        assert!(refusal.contains("pods[2].exit.code: must be a number"), "{refusal}");
        assert_eq!(rules.get().len(), 1);
    }
}
