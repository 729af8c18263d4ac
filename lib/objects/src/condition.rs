//! The list `status.conditions` of an object.

use jiff::Timestamp;
use serde_json::Value;

use super::fields::{items, text};

/// The condition of a type; null if there is none.
pub fn find<'a>(object: &'a Value, kind: &str) -> &'a Value {
    let mut conditions = items(object, "status.conditions").iter();
    conditions.find(|condition| condition["type"] == kind).unwrap_or(&Value::Null)
}

/// Adds or replaces a condition. Its `lastTransitionTime` moves only when its status does.
pub fn set(object: &mut Value, mut condition: Value, now: Timestamp) {
    let old = find(object, text(&condition, "type"));
    condition["lastTransitionTime"] = match old.get("lastTransitionTime") {
        Some(time) if old["status"] == condition["status"] => time.clone(),
        _ => format!("{now:.0}").into(),
    };
    let mut conditions = items(object, "status.conditions").to_vec();
    match conditions.iter_mut().find(|known| known["type"] == condition["type"]) {
        Some(known) => *known = condition,
        None => conditions.push(condition),
    }
    object["status"]["conditions"] = conditions.into();
}
