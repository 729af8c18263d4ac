//! Warnings about IP addresses and CIDR blocks that are accepted, but not in their canonical spelling.

use std::net::{Ipv4Addr, Ipv6Addr};

use serde_json::Value;

use objects::fields::text;
use objects::validation::{ip, values};

/// Warning about a field that is not validated, and so may have an IPv4 address with leading zeros or in IPv6's form.
pub(super) fn in_unchecked_field(object: &Value, path: &str) -> Option<String> {
    let given = text(object, path);
    match lenient_ipv4(given).filter(|address| address.to_string() != given) {
        Some(address) => {
            Some(format!("{path}: non-standard IP address {given:?} is invalid: use \"{address}\""))
        }
        None => ip::spelling_warning(given, path),
    }
}

fn lenient_ipv4(text: &str) -> Option<Ipv4Addr> {
    if let Ok(address) = text.parse::<Ipv6Addr>() {
        return address.to_ipv4_mapped();
    }
    let bytes: Option<Vec<u8>> = text.split('.').map(|byte| byte.parse().ok()).collect();
    <[u8; 4]>::try_from(bytes?).ok().map(Ipv4Addr::from)
}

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
