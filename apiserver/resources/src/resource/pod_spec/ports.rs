//! Validation of container ports, and of those that containers take from the node.

use std::collections::BTreeSet;

use serde_json::Value;

use super::paths::indexed;
use crate::resource::checks;
use objects::fields::{flag, items, number, text};
use objects::validation::{FieldError, names, values};

/// Validates the ports of the container at `path`.
pub(super) fn validate(container: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (port, here) in values::each(container, "ports", path) {
        let name = text(port, "name");
        if !name.is_empty() {
            let faults = values::form(format!("{here}.name"), name, names::port_name);
            if faults.is_empty() && !seen.insert(name) {
                errors.push(FieldError::duplicate(format!("{here}.name"), name));
            }
            errors.extend(faults);
        }
        if number(port, "containerPort") == 0 {
            errors.push(FieldError::required(format!("{here}.containerPort"), ""));
        }
        for field in ["containerPort", "hostPort"] {
            let value = number(port, field);
            let faults = if value == 0 { Vec::new() } else { names::port_number(value) };
            let path = format!("{here}.{field}");
            errors.extend(faults.into_iter().map(|fault| FieldError::invalid(&path, value, fault)));
        }
        errors.extend(checks::protocol(port, &here));
    }
    errors
}

/// Refuses a port of the node that two of these containers take; `list` is their path.
pub(super) fn validate_conflicts(containers: &[Value], list: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, container) in containers.iter().enumerate() {
        for (port_index, port) in items(container, "ports").iter().enumerate() {
            let host_port = number(port, "hostPort");
            let key = format!("{}/{}/{host_port}", text(port, "protocol"), text(port, "hostIP"));
            if host_port != 0 && !seen.insert(key.clone()) {
                let path = format!("{list}[{index}].ports[{port_index}].hostPort");
                errors.push(FieldError::duplicate(path, key));
            }
        }
    }
    errors
}

/// In the node's network `hostPort` is `containerPort`. In a template it may be absent: pods get it
/// by default.
pub(super) fn validate_host_network(spec: &Value, is_pod: bool, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if !flag(spec, "hostNetwork") {
        return errors;
    }
    for (index, container) in items(spec, "containers").iter().enumerate() {
        for (port_index, port) in items(container, "ports").iter().enumerate() {
            let host_port = number(port, "hostPort");
            if (is_pod || host_port != 0) && host_port != number(port, "containerPort") {
                let here = indexed(&indexed(path, "containers", index), "ports", port_index);
                let detail = "must match `containerPort` when `hostNetwork` is true";
                errors.push(FieldError::invalid(format!("{here}.hostPort"), host_port, detail));
            }
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn ports() {
        let check = |ports: Value| aggregate(&validate(&json!({ "ports": ports }), "c"));
        for (ports, wanted) in [
            (json!([{"containerPort": 80, "protocol": "TCP", "name": "web"}]), "[]"),
            (
                json!([{"containerPort": 80, "protocol": "TCP", "name": "web"},
                       {"containerPort": 81, "protocol": "TCP", "name": "web"}]),
                "c.ports[1].name: Duplicate value: \"web\"",
            ),
            (json!([{"protocol": "TCP"}]), "c.ports[0].containerPort: Required value"),
            (
                json!([{"containerPort": 80, "hostPort": 70000, "protocol": "tcp"}]),
                "[c.ports[0].hostPort: Invalid value: 70000: must be between 1 and 65535, \
                 inclusive, c.ports[0].protocol: Unsupported value: \"tcp\": supported values: \
                 \"SCTP\", \"TCP\", \"UDP\"]",
            ),
        ] {
            assert_eq!(check(ports), wanted);
        }
    }

    #[test]
    fn ports_of_the_node_are_taken_once() {
        let port = json!({"ports": [{"containerPort": 1, "hostPort": 9, "protocol": "TCP"}]});
        assert_eq!(
            aggregate(&validate_conflicts(&[port.clone(), port], "s.containers")),
            "s.containers[1].ports[0].hostPort: Duplicate value: \"TCP//9\""
        );
    }

    #[test]
    fn in_the_network_of_the_node_both_ports_are_the_same() {
        let check = |port: Value, is_pod: bool| {
            let spec = json!({"hostNetwork": true, "containers": [{"ports": [port]}]});
            validate_host_network(&spec, is_pod, "s").len()
        };
        assert_eq!(check(json!({"containerPort": 80, "hostPort": 80}), true), 0);
        assert_eq!(check(json!({"containerPort": 80, "hostPort": 81}), false), 1);
        assert_eq!(check(json!({"containerPort": 80}), false), 0);
        assert_eq!(check(json!({"containerPort": 80}), true), 1);
    }
}
