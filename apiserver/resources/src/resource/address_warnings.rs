//! Warnings about IP addresses and CIDR blocks that are accepted, but not in their canonical spelling.

use serde_json::Value;

use objects::fields::text;
use objects::validation::{ip, values};

/// Warnings about the items of `list`, which are addresses. `path` is that of `holder`.
pub(super) fn in_list(holder: &Value, list: &str, path: &str) -> Vec<String> {
    values::each(holder, list, path)
        .filter_map(|(address, path)| ip::spelling_warning(address.as_str()?, &path))
        .collect()
}

/// Warnings about the field `ip` of the items of `list`.
pub(super) fn in_ip_fields(holder: &Value, list: &str, path: &str) -> Vec<String> {
    values::each(holder, list, path)
        .filter_map(|(item, path)| ip::spelling_warning(text(item, "ip"), &format!("{path}.ip")))
        .collect()
}

/// Warnings about the status of a Service or an Ingress. As upstream, they name the item and not its field.
pub(super) fn in_load_balancer(object: &Value) -> Vec<String> {
    values::each(object, "status.loadBalancer.ingress", "")
        .filter_map(|(item, path)| ip::spelling_warning(text(item, "ip"), &path))
        .collect()
}
