//! Validation of the ports of Services.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::traits::may_use_node_ports;
use crate::resource::checks;
use objects::fields::{at, items, number, text};
use objects::validation::{FieldError, names, values};

/// Port of the kubelet, which a load balancer would open to the world.
const KUBELET_PORT: i64 = 10_250;

/// The node port that two ports of a new Service ask for; those with the same number may share it.
pub(super) fn claimed_twice(service: &Value) -> Option<FieldError> {
    if !may_use_node_ports(service) {
        return None;
    }
    let mut claims = BTreeMap::new();
    items(service, "spec.ports").iter().enumerate().find_map(|(index, port)| {
        let (node_port, number) = (number(port, "nodePort"), number(port, "port"));
        let is_free = node_port == 0 || *claims.entry(node_port).or_insert(number) == number;
        let path = format!("spec.ports[{index}].nodePort");
        let detail = "provided port is already allocated";
        (!is_free).then(|| FieldError::invalid(path, node_port, detail))
    })
}

pub(super) fn validate(ports: &[Value]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut names = BTreeSet::new();
    for (index, port) in ports.iter().enumerate() {
        let path = format!("spec.ports[{index}]");
        errors.extend(validate_name(port, ports.len() > 1, &mut names, &path));
        errors.extend(validate_port(port, &path));
    }
    errors
}

/// Ports that load balancers must not expose.
pub(super) fn validate_exposed(ports: &[Value]) -> Vec<FieldError> {
    let is_kubelet = |port: &Value| number(port, "port") == KUBELET_PORT;
    let detail =
        format!("may not expose port {KUBELET_PORT} externally since it is used by kubelet");
    let exposed = ports.iter().enumerate().filter(|(_, port)| is_kubelet(port));
    exposed
        .map(|(index, _)| {
            FieldError::invalid(format!("spec.ports[{index}]"), KUBELET_PORT, detail.as_str())
        })
        .collect()
}

fn validate_name<'a>(
    port: &'a Value,
    is_required: bool,
    seen: &mut BTreeSet<&'a str>,
    path: &str,
) -> Vec<FieldError> {
    let path = format!("{path}.name");
    let name = text(port, "name");
    if name.is_empty() {
        return is_required.then(|| FieldError::required(path, "")).into_iter().collect();
    }
    let mut errors = values::form(&path, name, names::dns1123_label);
    errors.extend(checks::unique(seen, path, name));
    errors
}

fn validate_port(port: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = checks::port(&format!("{path}.port"), number(port, "port"));
    errors.extend(checks::protocol(port, path));
    let target = at(port, "targetPort").cloned().unwrap_or_default();
    errors.extend(checks::port(&format!("{path}.targetPort"), target));
    errors.extend(values::optional_form(port, "appProtocol", path, names::qualified_name));
    errors
}

/// Ports and node ports that are there twice with the same protocol.
pub(super) fn validate_unique(ports: &[Value]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (mut seen, mut node_ports) = (BTreeSet::new(), BTreeSet::new());
    for (index, port) in ports.iter().enumerate() {
        let node_port = number(port, "nodePort");
        if node_port != 0 && !node_ports.insert((node_port, text(port, "protocol"))) {
            errors.push(FieldError::duplicate(format!("spec.ports[{index}].nodePort"), node_port));
        }
    }
    for (index, port) in ports.iter().enumerate() {
        let (value, protocol) = (number(port, "port"), text(port, "protocol"));
        if !seen.insert((value, protocol)) {
            let shown = json!({"port": value, "protocol": protocol});
            errors.push(FieldError::duplicate(format!("spec.ports[{index}]"), shown));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn ports_are_refused_in_upstreams_words() {
        let range = "must be between 1 and 65535, inclusive";
        let rows = [
            (json!({"port": 80, "targetPort": 80}), "[]".to_owned()),
            (
                json!({"port": 0, "targetPort": 70000}),
                format!(
                    "[spec.ports[0].port: Invalid value: 0: {range}, spec.ports[0].targetPort: \
                     Invalid value: 70000: {range}]"
                ),
            ),
            (
                json!({"port": 80, "targetPort": "8080"}),
                "spec.ports[0].targetPort: Invalid value: \"8080\": must contain at least one \
                 letter (a-z)"
                    .to_owned(),
            ),
            (
                json!({"port": 80, "targetPort": 80, "protocol": "tcp"}),
                "spec.ports[0].protocol: Unsupported value: \"tcp\": supported values: \"SCTP\", \
                 \"TCP\", \"UDP\""
                    .to_owned(),
            ),
            (
                json!({"port": 80, "targetPort": 80, "appProtocol": "a/"}),
                "[spec.ports[0].appProtocol: Invalid value: \"a/\": name part must be non-empty, "
                    .to_owned(),
            ),
        ];
        for (mut port, expected) in rows {
            if port.get("protocol").is_none() {
                port["protocol"] = "TCP".into();
            }
            let errors = aggregate(&validate(std::slice::from_ref(&port)));
            assert!(errors.starts_with(&expected), "{port}: {errors}");
        }
        let exposed = aggregate(&validate_exposed(&[json!({"port": 10250})]));
        let expected = "spec.ports[0]: Invalid value: 10250: may not expose port 10250 externally \
                        since it is used by kubelet";
        assert_eq!(exposed, expected);
    }

    #[test]
    fn names_and_numbers_are_unique() {
        let port = |name: &str, port: i64, node_port: i64| {
            json!({"name": name, "port": port, "targetPort": 1, "protocol": "TCP",
                "nodePort": node_port})
        };
        let ports = [port("a", 80, 0), port("a", 80, 0), port("", 81, 0)];
        assert_eq!(
            aggregate(&validate(&ports)),
            "[spec.ports[1].name: Duplicate value: \"a\", spec.ports[2].name: Required value]"
        );
        let twice = "spec.ports[1]: Duplicate value: {\"port\":80,\"protocol\":\"TCP\"}";
        assert_eq!(aggregate(&validate_unique(&ports)), twice);
        let claims = |first: (i64, i64), second: (i64, i64)| {
            let ports = [port("a", first.0, first.1), port("b", second.0, second.1)];
            let service = json!({"spec": {"type": "NodePort", "ports": ports}});
            claimed_twice(&service).map(|error| error.to_string())
        };
        assert_eq!(claims((80, 30000), (81, 30001)), None);
        assert_eq!(claims((53, 30000), (53, 30000)), None);
        assert_eq!(claims((80, 0), (81, 0)), None);
        let expected =
            "spec.ports[1].nodePort: Invalid value: 30000: provided port is already allocated";
        assert_eq!(claims((80, 30000), (81, 30000)).as_deref(), Some(expected));
    }
}
