//! Selectors in access reviews, which have them as text or as a list of requirements.
//!
//! A requirement that cannot be expressed is left out. That only widens the question.

use objects::fields::{items, text};
use objects::selector::{FieldSelector, LabelSelector, Operator, escape_field_value as escape};
use serde_json::{Value, json};

use crate::permission::rule::texts;

/// The text of a `fieldSelector`; `None` if it is malformed.
pub fn read_fields(selector: &Value) -> Option<String> {
    let term = |requirement: &Value| {
        let key = escape(text(requirement, "key"));
        match (text(requirement, "operator"), &texts(requirement, "values")[..]) {
            ("In", [value]) => Some(format!("{key}={}", escape(value))),
            ("NotIn", [value]) => Some(format!("{key}!={}", escape(value))),
            _ => None,
        }
    };
    let terms: Vec<String> = items(selector, "requirements").iter().filter_map(term).collect();
    let all = terms.join(",") + text(selector, "rawSelector");
    FieldSelector::parse(&all).is_ok().then_some(all)
}

/// The same for a `labelSelector`.
pub fn read_labels(selector: &Value) -> Option<String> {
    let parsed = match items(selector, "requirements") {
        [] => LabelSelector::parse(text(selector, "rawSelector")),
        list => LabelSelector::from_object(Some(&json!({"matchExpressions": list}))),
    };
    parsed.ok().map(|selector| selector.to_string())
}

/// The requirements of a request's `fieldSelector`, for a webhook.
pub fn write_fields(text: &str) -> Option<Value> {
    let selector = FieldSelector::parse(text).ok()?;
    listed(selector.requirements().iter().map(|term| {
        let operator = if term.equal { "In" } else { "NotIn" };
        json!({"key": term.field, "operator": operator, "values": [term.value]})
    }))
}

/// The same for its `labelSelector`.
pub fn write_labels(text: &str) -> Option<Value> {
    let selector = LabelSelector::parse(text).ok()?;
    listed(selector.requirements().iter().filter_map(|term| {
        let operator = match term.operator() {
            Operator::In | Operator::Equals | Operator::DoubleEquals => "In",
            Operator::NotIn | Operator::NotEquals => "NotIn",
            Operator::Exists => "Exists",
            Operator::DoesNotExist => "DoesNotExist",
            Operator::Gt | Operator::Lt => return None,
        };
        Some(json!({"key": term.key(), "operator": operator, "values": term.values()}))
    }))
}

fn listed(requirements: impl Iterator<Item = Value>) -> Option<Value> {
    let requirements: Vec<Value> = requirements.collect();
    (!requirements.is_empty()).then(|| json!({"requirements": requirements}))
}
