//! Row and strategy of Endpoints.

use serde_json::Value;

use super::labels::NONE;
use super::{Column, Resource, Strategy, address_warnings, checks};
use objects::fields::{entry, items, items_mut, number, set_default, text};
use objects::validation::{FieldError, ip, names, values};

/// Number of addresses shown in the table.
const SHOWN: usize = 3;

pub fn row() -> Resource {
    Resource::row("Endpoints", "endpoints", EndpointsStrategy)
        .creating_on_update()
        .short_names(&["ep"])
        .deprecated("v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice")
        .stored_at("/registry/services/endpoints")
        .columns(vec![
            Column::object_name(),
            Column::new("Endpoints", "string", "Addresses and ports that serve.")
                .by(|endpoints, _| format_subsets(items(endpoints, "subsets")).into()),
            Column::age(),
        ])
}

struct EndpointsStrategy;

impl Strategy for EndpointsStrategy {
    fn default(&self, endpoints: &mut Value) {
        for subset in items_mut(endpoints, "subsets") {
            for port in items_mut(subset, "ports") {
                set_default(port, "", "protocol", "TCP");
            }
        }
    }

    fn validate(&self, endpoints: &Value) -> Vec<FieldError> {
        values::each(endpoints, "subsets", "")
            .flat_map(|(subset, path)| validate_subset(subset, &path))
            .collect()
    }

    fn warnings(&self, endpoints: &Value) -> Vec<String> {
        let mut warnings = Vec::new();
        // The controller only copies the addresses of pods.
        let manager = entry(endpoints, "metadata.labels", "endpoints.kubernetes.io/managed-by");
        if manager == Some("endpoint-controller") {
            return warnings;
        }
        for (subset, path) in values::each(endpoints, "subsets", "") {
            for list in ["addresses", "notReadyAddresses"] {
                warnings.extend(address_warnings::in_ip_fields(subset, list, &path));
            }
        }
        warnings
    }

    fn update_warnings(&self, endpoints: &Value, _old: &Value) -> Vec<String> {
        self.warnings(endpoints)
    }
}

fn validate_subset(subset: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (ready, not_ready) = (items(subset, "addresses"), items(subset, "notReadyAddresses"));
    if ready.is_empty() && not_ready.is_empty() {
        errors.push(FieldError::required(path, "must specify `addresses` or `notReadyAddresses`"));
    }
    for (list, addresses) in [("addresses", ready), ("notReadyAddresses", not_ready)] {
        for (index, address) in addresses.iter().enumerate() {
            errors.extend(validate_address(address, &format!("{path}.{list}[{index}]")));
        }
    }
    let ports = items(subset, "ports");
    for (index, port) in ports.iter().enumerate() {
        errors.extend(validate_port(port, ports.len() > 1, &format!("{path}.ports[{index}]")));
    }
    errors
}

fn validate_address(address: &Value, path: &str) -> Vec<FieldError> {
    let text_ip = text(address, "ip");
    let mut faults = ip::address(text_ip);
    match text_ip.parse::<std::net::IpAddr>() {
        Ok(parsed) => faults.extend(unusable(parsed).map(str::to_owned)),
        // Upstream says it twice.
        Err(_) if !ip::looks_like_address(text_ip) => {
            faults.push("must be a valid IP address".to_owned());
        }
        Err(_) => {}
    }
    let mut errors = FieldError::each(&format!("{path}.ip"), text_ip, faults);
    errors.extend(checks::form_if_set(address, "hostname", path, names::dns1123_label));
    errors.extend(values::optional_form(address, "nodeName", path, names::dns1123_subdomain));
    errors
}

/// The reason why an address cannot be an endpoint: loopback, link-local, multicast, unspecified.
pub(super) fn unusable(ip: std::net::IpAddr) -> Option<&'static str> {
    let (link_local, link_local_multicast) = match ip {
        std::net::IpAddr::V4(ip) => (ip.is_link_local(), ip.octets()[..3] == [224, 0, 0]),
        std::net::IpAddr::V6(ip) => {
            (ip.is_unicast_link_local(), ip.segments()[0] & 0xff0f == 0xff02)
        }
    };
    if ip.is_unspecified() {
        Some("may not be unspecified (0.0.0.0 or ::)")
    } else if ip.is_loopback() {
        Some("may not be in the loopback range (127.0.0.0/8, ::1/128)")
    } else if link_local {
        Some("may not be in the link-local range (169.254.0.0/16, fe80::/10)")
    } else if link_local_multicast {
        Some("may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)")
    } else {
        None
    }
}

fn validate_port(port: &Value, name_required: bool, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if name_required {
        errors.extend(values::required(port, "name", path));
    }
    errors.extend(checks::form_if_set(port, "name", path, names::dns1123_label));
    errors.extend(checks::port(&format!("{path}.port"), number(port, "port")));
    errors.extend(values::optional_form(port, "appProtocol", path, names::qualified_name));
    errors.extend(checks::protocol(port, path));
    errors
}

fn host_port(ip: &str, port: i64) -> String {
    if ip.contains(':') { format!("[{ip}]:{port}") } else { format!("{ip}:{port}") }
}

fn format_subsets(subsets: &[Value]) -> String {
    if subsets.is_empty() {
        return NONE.to_owned();
    }
    let mut all = Vec::new();
    for subset in subsets {
        let addresses = || items(subset, "addresses").iter().map(|address| text(address, "ip"));
        let ports = items(subset, "ports");
        if ports.is_empty() {
            all.extend(addresses().map(str::to_owned));
        }
        for port in ports {
            all.extend(addresses().map(|ip| host_port(ip, number(port, "port"))));
        }
    }
    shorten(&all)
}

/// The first few joined by commas, and the number of the others.
pub(super) fn shorten(all: &[String]) -> String {
    match all.len().checked_sub(SHOWN) {
        None | Some(0) => all.join(","),
        Some(more) => format!("{} + {more} more...", all[..SHOWN].join(",")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn of_multicast_addresses_only_link_local_ones_are_refused() {
        let refused = |ip: &str| unusable(ip.parse().unwrap()).is_some();
        assert_eq!(["224.0.0.9", "ff02::1"].map(refused), [true; 2]);
        assert_eq!(["239.1.1.1", "ff05::1"].map(refused), [false; 2]);
    }

    #[test]
    fn cell() {
        let shown = |subsets: Value| {
            row().cells(&json!({"subsets": subsets}), 0)[1].as_str().map(str::to_owned)
        };
        let addresses = |count: usize| -> Value {
            (1..=count).map(|n| json!({"ip": format!("10.0.0.{n}")})).collect()
        };
        assert_eq!(shown(json!([])).as_deref(), Some("<none>"));
        assert_eq!(
            shown(json!([{"addresses": addresses(2), "ports": [{"port": 80}]}])).as_deref(),
            Some("10.0.0.1:80,10.0.0.2:80")
        );
        assert_eq!(
            shown(json!([{"addresses": addresses(5), "ports": [{"port": 80}, {"port": 443}]}]))
                .as_deref(),
            Some("10.0.0.1:80,10.0.0.2:80,10.0.0.3:80 + 7 more...")
        );
        assert_eq!(
            shown(json!([{"addresses": [{"ip": "fd00::1"}], "ports": [{"port": 80}]}])).as_deref(),
            Some("[fd00::1]:80")
        );
        assert_eq!(shown(json!([{"addresses": addresses(1)}])).as_deref(), Some("10.0.0.1"));
    }

    #[test]
    fn validates() {
        let endpoints = json!({"subsets": [
            {"addresses": [{"ip": "127.0.0.1"}, {"ip": "x"}],
             "ports": [{"port": 0, "protocol": "TCP", "name": "a"}, {"port": 1, "protocol": "X"}]},
            {}]});
        assert_eq!(
            aggregate(&EndpointsStrategy.validate(&endpoints)),
            "[subsets[0].addresses[0].ip: Invalid value: \"127.0.0.1\": may not be in the loopback \
             range (127.0.0.0/8, ::1/128), subsets[0].addresses[1].ip: Invalid value: \"x\": must \
             be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff), \
             subsets[0].addresses[1].ip: Invalid value: \"x\": must be a valid IP address, \
             subsets[0].ports[0].port: \
             Invalid value: 0: must be between 1 and 65535, inclusive, subsets[0].ports[1].name: \
             Required value, subsets[0].ports[1].protocol: Unsupported value: \"X\": supported \
             values: \"SCTP\", \"TCP\", \"UDP\", subsets[1]: Required value: must specify \
             `addresses` or `notReadyAddresses`]"
        );
    }
}
