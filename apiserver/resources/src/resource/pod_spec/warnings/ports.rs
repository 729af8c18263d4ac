//! Warnings about ports that several containers of one pod offer.

use std::collections::BTreeMap;

use serde_json::Value;

use super::super::paths::{every_container, indexed};
use objects::fields::{items, number, text};

pub(super) fn warnings(spec: &Value, path: &str) -> Vec<String> {
    let ports: Vec<(String, &Value)> = every_container(spec, path)
        .flat_map(|(path, container)| {
            let ports = items(container, "ports").iter().enumerate();
            ports.map(move |(index, port)| (indexed(&path, "ports", index), port))
        })
        .collect();
    let mut warnings = Vec::new();
    for (index, (path, port)) in ports.iter().enumerate() {
        if !text(port, "hostIP").is_empty() && number(port, "hostPort") == 0 {
            warnings.push(format!("{path}: hostIP set without hostPort: {}", show(port)));
        }
        for (other_path, other) in &ports[..index] {
            if let Some(collision) = collision(port, other) {
                warnings.push(format!("{path}: {collision} port definition with {other_path}"));
            }
        }
    }
    let mut names: BTreeMap<&str, &str> = BTreeMap::new();
    for (path, port) in &ports {
        let name = text(port, "name");
        if name.is_empty() {
            continue;
        }
        match names.get(name) {
            Some(first) => warnings.push(format!(
                "{path}: duplicate port name {name:?} with {first}, services and probes that select \
                 ports by name will use {first}"
            )),
            None => {
                names.insert(name, path);
            }
        }
    }
    warnings
}

/// A port as upstream prints it.
fn show(port: &Value) -> String {
    format!(
        "{{Name:{} HostPort:{} ContainerPort:{} Protocol:{} HostIP:{}}}",
        text(port, "name"),
        number(port, "hostPort"),
        number(port, "containerPort"),
        text(port, "protocol"),
        text(port, "hostIP")
    )
}

fn collision(port: &Value, other: &Value) -> Option<&'static str> {
    let differs = |field: &str| text(port, field) != text(other, field);
    if number(port, "containerPort") != number(other, "containerPort") || differs("protocol") {
        return None;
    }
    let (host, other_host) = (number(port, "hostPort"), number(other, "hostPort"));
    if host == other_host && !differs("hostIP") {
        Some("duplicate")
    } else if host == 0 || other_host == 0 {
        Some("overlapping")
    } else if host == other_host
        && text(port, "hostIP").is_empty() != text(other, "hostIP").is_empty()
    {
        Some("dangerously ambiguous")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn collisions() {
        let web = json!({"name": "web", "containerPort": 80, "protocol": "TCP"});
        for (second, wanted) in [
            (json!({"containerPort": 80, "protocol": "UDP"}), vec![]),
            (
                json!({"containerPort": 80, "protocol": "TCP"}),
                vec![
                    "s.containers[1].ports[0]: duplicate port definition with s.containers[0].ports[0]",
                ],
            ),
            (
                json!({"containerPort": 80, "protocol": "TCP", "hostPort": 8080}),
                vec![
                    "s.containers[1].ports[0]: overlapping port definition with s.containers[0].ports[0]",
                ],
            ),
            (
                json!({"name": "web", "containerPort": 81, "protocol": "TCP", "hostIP": "10.0.0.1"}),
                vec![
                    "s.containers[1].ports[0]: hostIP set without hostPort: {Name:web HostPort:0 \
                     ContainerPort:81 Protocol:TCP HostIP:10.0.0.1}",
                    "s.containers[1].ports[0]: duplicate port name \"web\" with \
                     s.containers[0].ports[0], services and probes that select ports by name will \
                     use s.containers[0].ports[0]",
                ],
            ),
        ] {
            let spec = json!({"containers": [{"ports": [web]}, {"ports": [second]}]});
            assert_eq!(warnings(&spec, "s"), wanted);
        }
    }
}
