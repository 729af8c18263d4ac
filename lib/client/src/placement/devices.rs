//! Taints of devices, and the protection of allocated ResourceClaims.

use objects::fields::text;
use serde_json::Value;

/// Finalizer of a claim that a scheduler has allocated.
pub const FINALIZER: &str = "resource.kubernetes.io/delete-protection";

/// The taint that the spec of a DeviceTaintRule puts on the device `[driver, pool, name]`.
pub fn taint_by_rule<'a>(rule: &'a Value, device: [&str; 3]) -> Option<&'a Value> {
    let selector = rule["deviceSelector"].as_object()?;
    let mut parts = ["driver", "pool", "device"].into_iter().zip(device);
    parts
        .all(|(field, value)| selector.get(field).is_none_or(|wanted| wanted == value))
        .then(|| &rule["taint"])
}

pub fn tolerates(toleration: &Value, taint: &Value) -> bool {
    let covers = |field| ["", text(taint, field)].contains(&text(toleration, field));
    covers("effect")
        && covers("key")
        && (toleration["operator"] == "Exists" || text(toleration, "value") == text(taint, "value"))
}
