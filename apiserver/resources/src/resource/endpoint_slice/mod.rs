//! Row and strategy of EndpointSlices.

mod validate;

use serde_json::Value;

use super::endpoints::shorten;
use super::{Column, Resource, Strategy, address_warnings};
use objects::fields::{at, ensure, entry, items, items_mut, number, same_at, set_default, text};
use objects::validation::{FieldError, values};

pub fn row() -> Resource {
    Resource::row("EndpointSlice", "endpointslices", EndpointSliceStrategy)
        .with_generation()
        .in_group("discovery.k8s.io")
        .columns(vec![
            Column::object_name(),
            Column::new("AddressType", "string", "Kind of the addresses.").at("addressType"),
            Column::new("Ports", "string", "Ports of every endpoint.")
                .by(|slice, _| or_unset(format_ports(items(slice, "ports"))).into()),
            Column::new("Endpoints", "string", "Addresses of the endpoints.")
                .by(|slice, _| or_unset(format_addresses(items(slice, "endpoints"))).into()),
            Column::age(),
        ])
}

struct EndpointSliceStrategy;

impl Strategy for EndpointSliceStrategy {
    fn default(&self, slice: &mut Value) {
        for port in items_mut(slice, "ports") {
            set_default(port, "", "name", "");
            set_default(port, "", "protocol", "TCP");
        }
    }

    /// The topology is a field of v1beta1, which v1 only shows.
    fn prepare_for_create(&self, slice: &mut Value) {
        for endpoint in items_mut(slice, "endpoints") {
            if let Some(endpoint) = endpoint.as_object_mut() {
                endpoint.remove("deprecatedTopology");
            }
        }
    }

    /// Labels select the consumers of a slice, so they count as a part of it.
    fn prepare_for_update(&self, slice: &mut Value, old: &Value) {
        if !same_at(slice, old, "endpoints") {
            self.prepare_for_create(slice);
        }
        if !same_at(slice, old, "metadata.labels")
            && let Some(metadata) = ensure(slice, "metadata")
        {
            let next = number(old, "metadata.generation") + 1;
            metadata.insert("generation".to_owned(), next.into());
        }
    }

    fn validate(&self, slice: &Value) -> Vec<FieldError> {
        validate::all(slice, None)
    }

    fn validate_update(&self, slice: &Value, old: &Value) -> Vec<FieldError> {
        validate::all(slice, Some(old))
    }

    fn warnings(&self, slice: &Value) -> Vec<String> {
        if text(slice, "addressType") == "FQDN" {
            return vec!["spec.addressType: FQDN endpoints are deprecated".to_owned()];
        }
        spelling_warnings(slice)
    }

    fn update_warnings(&self, slice: &Value, _old: &Value) -> Vec<String> {
        spelling_warnings(slice)
    }
}

/// None for the controllers, which only copy addresses.
fn spelling_warnings(slice: &Value) -> Vec<String> {
    const CONTROLLERS: [&str; 2] =
        ["endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io"];
    let manager = entry(slice, "metadata.labels", "endpointslice.kubernetes.io/managed-by");
    if manager.is_some_and(|manager| CONTROLLERS.contains(&manager)) {
        return Vec::new();
    }
    values::each(slice, "endpoints", "")
        .flat_map(|(endpoint, path)| address_warnings::in_list(endpoint, "addresses", &path))
        .collect()
}

fn or_unset(list: String) -> String {
    if list.is_empty() { "<unset>".to_owned() } else { list }
}

fn format_ports(ports: &[Value]) -> String {
    let all: Vec<String> = ports
        .iter()
        .map(|port| match (at(port, "port"), at(port, "name")) {
            (Some(number), _) => number.to_string(),
            (None, Some(name)) => name.as_str().unwrap_or_default().to_owned(),
            (None, None) => "*".to_owned(),
        })
        .collect();
    shorten(&all)
}

fn format_addresses(endpoints: &[Value]) -> String {
    let all: Vec<String> = endpoints
        .iter()
        .flat_map(|endpoint| items(endpoint, "addresses"))
        .filter_map(|address| address.as_str().map(str::to_owned))
        .collect();
    shorten(&all)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn cells() {
        let slice = json!({
            "metadata": {"name": "web-x"}, "addressType": "IPv4",
            "ports": [{"port": 80}, {"name": "any"}, {}],
            "endpoints": [{"addresses": ["10.0.0.1"]}, {"addresses": ["10.0.0.2", "10.0.0.3"]},
                          {"addresses": ["10.0.0.4"]}]});
        assert_eq!(
            Value::from(row().cells(&slice, 0)),
            json!([
                "web-x",
                "IPv4",
                "80,any,*",
                "10.0.0.1,10.0.0.2,10.0.0.3 + 1 more...",
                "<unknown>"
            ])
        );
        assert_eq!(row().cells(&json!({}), 0)[2], "<unset>");
    }

    #[test]
    fn labels_count_and_the_topology_is_read_only() {
        let old = json!({"metadata": {"generation": 1}, "addressType": "IPv4"});
        let mut new = json!({"metadata": {"generation": 1, "labels": {"a": "b"}}});
        EndpointSliceStrategy.prepare_for_update(&mut new, &old);
        assert_eq!(new["metadata"]["generation"], 2);
        let mut slice = json!({"endpoints": [{"deprecatedTopology": {"a": "b"}, "zone": "z"}]});
        EndpointSliceStrategy.prepare_for_create(&mut slice);
        assert_eq!(slice, json!({"endpoints": [{"zone": "z"}]}));
    }

    #[test]
    fn warns_of_names_and_spellings() {
        let warnings = |kind: &str, address: &str| {
            let endpoints = json!([{ "addresses": [address] }]);
            let slice = json!({"addressType": kind, "endpoints": endpoints});
            EndpointSliceStrategy.warnings(&slice).join("\n")
        };
        assert_eq!(warnings("FQDN", "a.b"), "spec.addressType: FQDN endpoints are deprecated");
        assert_eq!(warnings("IPv6", "fd00::1"), "");
        assert!(warnings("IPv6", "FD00::1").starts_with("endpoints[0].addresses[0]: IPv6 address"));
    }
}
