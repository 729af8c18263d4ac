//! Validation of EndpointSlices.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::Value;

use crate::resource::checks;
use crate::resource::endpoints::unusable;
use objects::fields::{items, same_at, text};
use objects::validation::names::{self, NameCheck};
use objects::validation::{FieldError, ip, values};

/// Limits of a slice, as upstream.
const MAX_ENDPOINTS: usize = 1000;
const MAX_PORTS: usize = 20_000;
const MAX_ADDRESSES: usize = 100;
const MAX_HINTS: usize = 8;

/// As upstream, endpoints that do not change are not checked again, as older rules allowed more.
pub fn all(slice: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let family = text(slice, "addressType");
    errors.extend(FieldError::one_of("addressType", family, &["FQDN", "IPv4", "IPv6"]));
    errors.extend(validate_ports(items(slice, "ports")));
    if old.is_none_or(|old| !same_at(slice, old, "endpoints")) {
        errors.extend(validate_endpoints(items(slice, "endpoints"), family));
    }
    if old.is_some_and(|old| text(old, "addressType") != family) {
        errors.push(FieldError::invalid("addressType", Value::Null, "field is immutable"));
    }
    errors
}

fn validate_endpoints(endpoints: &[Value], family: &str) -> Vec<FieldError> {
    if endpoints.len() > MAX_ENDPOINTS {
        return vec![FieldError::too_many("endpoints", endpoints.len(), MAX_ENDPOINTS)];
    }
    let each = endpoints.iter().enumerate();
    each.flat_map(|(index, endpoint)| {
        validate_endpoint(endpoint, family, &format!("endpoints[{index}]"))
    })
    .collect()
}

fn validate_endpoint(endpoint: &Value, family: &str, path: &str) -> Vec<FieldError> {
    let mut errors = validate_addresses(items(endpoint, "addresses"), family, path);
    errors.extend(values::optional_form(endpoint, "nodeName", path, names::dns1123_subdomain));
    errors.extend(values::optional_form(endpoint, "hostname", path, names::dns1123_label));
    let hints: [(&str, NameCheck); 2] =
        [("forZones", names::label_value), ("forNodes", names::dns1123_subdomain)];
    for (field, check) in hints {
        let field = format!("hints.{field}");
        errors.extend(validate_hints(items(endpoint, &field), check, &format!("{path}.{field}")));
    }
    errors
}

fn validate_addresses(addresses: &[Value], family: &str, path: &str) -> Vec<FieldError> {
    let path = format!("{path}.addresses");
    let mut errors = match addresses.len() {
        0 => vec![FieldError::required(&path, "")],
        1..=MAX_ADDRESSES => Vec::new(),
        count => vec![FieldError::too_many(&path, count, MAX_ADDRESSES)],
    };
    for (index, address) in addresses.iter().filter_map(Value::as_str).enumerate() {
        let path_of_one = format!("{path}[{index}]");
        match family {
            "FQDN" => errors.extend(validate_domain(address, &path_of_one)),
            "IPv4" | "IPv6" => {
                errors.extend(values::form(&path_of_one, address, ip::canonical_address));
                let Ok(parsed) = address.parse::<IpAddr>() else { continue };
                if parsed.is_ipv4() != (family == "IPv4") {
                    errors.push(FieldError::invalid(
                        &path,
                        address,
                        format!("must be an {family} address"),
                    ));
                }
                let fault = unusable(parsed);
                errors.extend(fault.map(|it| FieldError::invalid(path_of_one, address, it)));
            }
            _ => {}
        }
    }
    errors
}

/// A full domain name, with or without the last dot.
fn validate_domain(name: &str, path: &str) -> Vec<FieldError> {
    if name.is_empty() {
        return vec![FieldError::required(path, "")];
    }
    let name = name.strip_suffix('.').unwrap_or(name);
    let errors = values::form(path, name, names::dns1123_subdomain);
    if !errors.is_empty() {
        return errors;
    }
    if !name.contains('.') {
        let detail = "should be a domain with at least two segments separated by dots";
        return vec![FieldError::invalid(path, name, detail)];
    }
    name.split('.').flat_map(|label| values::form(path, label, names::dns1123_label)).collect()
}

fn validate_hints(hints: &[Value], check: NameCheck, path: &str) -> Vec<FieldError> {
    if hints.len() > MAX_HINTS {
        return vec![FieldError::too_many(path, hints.len(), MAX_HINTS)];
    }
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, hint) in hints.iter().enumerate() {
        let (name, path) = (text(hint, "name"), format!("{path}[{index}].name"));
        errors.extend(checks::unique(&mut seen, &path, name));
        errors.extend(values::form(path, name, check));
    }
    errors
}

fn validate_ports(ports: &[Value]) -> Vec<FieldError> {
    if ports.len() > MAX_PORTS {
        return vec![FieldError::too_many("ports", ports.len(), MAX_PORTS)];
    }
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, port) in ports.iter().enumerate() {
        let path = format!("ports[{index}]");
        errors.extend(checks::form_if_set(port, "name", &path, names::dns1123_label));
        errors.extend(checks::unique(&mut seen, format!("{path}.name"), text(port, "name")));
        errors.extend(checks::protocol(port, &path));
        errors.extend(values::optional_form(port, "appProtocol", &path, names::qualified_name));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn faults_are_named() {
        let one =
            |family: &str, endpoint: Value| json!({"addressType": family, "endpoints": [endpoint]});
        let addresses = |family: &str, address: &str| one(family, json!({"addresses": [address]}));
        let hints: Vec<Value> = (0..9).map(|zone| json!({"name": zone.to_string()})).collect();
        let rows = [
            (json!({}), "addressType: Required value"),
            (
                json!({"addressType": "IP"}),
                "addressType: Unsupported value: \"IP\": supported values: \"FQDN\", \"IPv4\", \"IPv6\"",
            ),
            (one("IPv4", json!({})), "endpoints[0].addresses: Required value"),
            (
                addresses("IPv4", "fd00::1"),
                "endpoints[0].addresses: Invalid value: \"fd00::1\": must be an IPv4 address",
            ),
            (
                addresses("IPv6", "x"),
                "endpoints[0].addresses[0]: Invalid value: \"x\": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)",
            ),
            (
                addresses("IPv4", "127.0.0.1"),
                "endpoints[0].addresses[0]: Invalid value: \"127.0.0.1\": may not be in the loopback range (127.0.0.0/8, ::1/128)",
            ),
            (addresses("FQDN", "a.example.com."), "[]"),
            (
                addresses("FQDN", "a"),
                "endpoints[0].addresses[0]: Invalid value: \"a\": should be a domain with at least two segments separated by dots",
            ),
            (
                one(
                    "IPv4",
                    json!({"addresses": ["10.0.0.1"], "hints": {"forZones": [{"name": "a"}, {"name": "a"}]}}),
                ),
                "endpoints[0].hints.forZones[1].name: Duplicate value: \"a\"",
            ),
            (
                one("IPv4", json!({"addresses": ["10.0.0.1"], "hints": {"forZones": hints}})),
                "endpoints[0].hints.forZones: Too many: 9: must have at most 8 items",
            ),
            (
                json!({"addressType": "IPv4", "ports": [{"name": "a", "protocol": "TCP"}, {"name": "a", "protocol": "TCP"}]}),
                "ports[1].name: Duplicate value: \"a\"",
            ),
        ];
        for (slice, expected) in rows {
            assert_eq!(aggregate(&all(&slice, None)), expected, "{slice}");
        }
    }

    #[test]
    fn endpoints_that_stay_are_not_checked_again() {
        let old = json!({"addressType": "IPv4", "endpoints": [{"addresses": ["127.0.0.1"]}]});
        assert_eq!(all(&old, Some(&old)), []);
        let mut other = old.clone();
        other["addressType"] = json!("IPv6");
        assert_eq!(
            aggregate(&all(&other, Some(&old))),
            "addressType: Invalid value: null: field is immutable"
        );
    }
}
