//! Selectors in access reviews, which have them as text or as a list of requirements.
//!
//! A requirement that cannot be expressed is left out. That only widens the question.

use api::resource::fields::{items, text};
use api::selector::{FieldSelector, LabelSelector, escape_field_value as escape};
use serde_json::{Value, json};

use super::rbac::texts;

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
