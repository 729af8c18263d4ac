//! Table cells that volumes and claims share.

use serde_json::Value;

use super::beta_annotations::CLASS;
use objects::amounts::amount;
use objects::fields::{at, has, items, text};

/// Access modes in their short forms: `RWO,ROX`.
pub fn access_modes(object: &Value, path: &str) -> String {
    let modes: Vec<&str> = items(object, path).iter().filter_map(Value::as_str).collect();
    [
        ("ReadWriteOnce", "RWO"),
        ("ReadOnlyMany", "ROX"),
        ("ReadWriteMany", "RWX"),
        ("ReadWriteOncePod", "RWOP"),
    ]
    .into_iter()
    .filter(|(mode, _)| modes.contains(mode))
    .map(|(_, short)| short)
    .collect::<Vec<_>>()
    .join(",")
}

pub fn phase(object: &Value) -> &str {
    let is_deleted = has(object, "metadata.deletionTimestamp");
    if is_deleted { "Terminating" } else { text(object, "status.phase") }
}

pub fn size(object: &Value, path: &str) -> String {
    amount(object, path, "storage").map_or_else(|| "0".to_owned(), |size| size.to_string())
}

/// The class, from the older annotation if that is set.
pub fn class(object: &Value) -> &str {
    CLASS.value(object).unwrap_or_else(|| text(object, "spec.storageClassName"))
}

pub fn text_or_unset(object: &Value, path: &str) -> String {
    let value = at(object, path).and_then(Value::as_str);
    value.unwrap_or("<unset>").to_owned()
}
