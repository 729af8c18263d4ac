//! Formatting of labels, selectors and containers in table cells.

use base::order::Order;
use serde_json::Value;

use objects::fields::{at, items, map, text};
use objects::selector::LabelSelector;

pub(super) const NONE: &str = "<none>";

/// A map of labels as `a=b,c=d`, sorted by key; `<none>` if empty.
pub(super) fn format_labels(object: &Value, path: &str) -> String {
    let Some(labels) = map(object, path).filter(|labels| !labels.is_empty()) else {
        return NONE.to_owned();
    };
    let mut pairs: Vec<(&str, &str)> =
        labels.iter().map(|(key, value)| (key.as_str(), value.as_str().unwrap_or(""))).collect();
    pairs.order();
    let pairs: Vec<String> = pairs.iter().map(|(key, value)| format!("{key}={value}")).collect();
    pairs.join(",")
}

/// A LabelSelector object in its string form.
pub(super) fn format_selector(object: &Value, path: &str) -> String {
    match LabelSelector::from_object(at(object, path)) {
        Err(_) => "<error>".to_owned(),
        Ok(selector) if selector.requirements().is_empty() => NONE.to_owned(),
        Ok(selector) => selector.to_string(),
    }
}

/// The `field` of each container of the pod spec at `path`, joined by commas.
pub(super) fn container_cell(object: &Value, path: &str, field: &str) -> Value {
    let containers = at(object, path).map_or(&[][..], |spec| items(spec, "containers"));
    let parts: Vec<&str> = containers.iter().map(|container| text(container, field)).collect();
    parts.join(",").into()
}
