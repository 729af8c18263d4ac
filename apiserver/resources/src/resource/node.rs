//! Row and strategy of Nodes.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::Value;

use super::age::age;
use super::labels::NONE;
use super::{Column, Resource, Strategy, address_warnings};
use objects::amounts::{quantity, validate_quantity};
use objects::condition;
use objects::fields::{at, at_mut, flag, items, map, restore, text, text_or};
use objects::validation::{FieldError, names, values};

const ROLE_PREFIX: &str = "node-role.kubernetes.io/";
const ROLE_LABEL: &str = "kubernetes.io/role";
const UNKNOWN: &str = "<unknown>";

pub fn row() -> Resource {
    Resource::row("Node", "nodes", NodeStrategy)
        .cluster_scoped()
        .short_names(&["no"])
        .status()
        .stored_at("/registry/minions")
        .selectable(&["spec.unschedulable"])
        .columns(vec![
            Column::object_name(),
            Column::new("Status", "string", "Whether the node is ready and takes pods."),
            Column::new("Roles", "string", "Roles of the node."),
            Column::age(),
            Column::new("Version", "string", "Version of the node's kubelet."),
            Column::wide("Internal-IP", "string", "Address inside the cluster."),
            Column::wide("External-IP", "string", "Address from outside the cluster."),
            Column::wide("OS-Image", "string", "Operating system of the node."),
            Column::wide("Kernel-Version", "string", "Kernel of the node."),
            Column::wide("Container-Runtime", "string", "What runs the node's containers."),
        ])
}

struct NodeStrategy;

impl Strategy for NodeStrategy {
    fn default(&self, node: &mut Value) {
        link_pod_cidrs(node);
        // As upstream, allocatable defaults to capacity.
        if map(node, "status.allocatable").is_none_or(serde_json::Map::is_empty)
            && let Some(capacity) = map(node, "status.capacity").cloned()
        {
            node["status"]["allocatable"] = capacity.into();
        }
    }

    fn prepare_for_create(&self, node: &mut Value) {
        drop_config_source(node);
    }

    fn prepare_for_update(&self, node: &mut Value, old: &Value) {
        if at(old, "spec.configSource").is_none() {
            drop_config_source(node);
        }
    }

    fn prepare_for_status_update(&self, node: &mut Value, old: &Value) {
        restore(node, old, "spec");
        if at(old, "status.config").is_none()
            && let Some(Value::Object(status)) = at_mut(node, "status")
        {
            status.remove("config");
        }
    }

    fn validate(&self, node: &Value) -> Vec<FieldError> {
        validate_spec(node)
    }

    fn validate_update(&self, node: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = validate_spec(node);
        errors.extend(validate_immutable(node, old));
        errors
    }

    fn validate_status_update(&self, node: &Value, _old: &Value) -> Vec<FieldError> {
        validate_status(node)
    }

    fn selectable_values(&self, node: &Value) -> Option<Vec<String>> {
        Some(vec![flag(node, "spec.unschedulable").to_string()])
    }

    fn cells(&self, node: &Value, now: i64) -> Option<Vec<Value>> {
        let info = |field: &str| text_or(node, &format!("status.nodeInfo.{field}"), UNKNOWN);
        let kernel = match text(node, "status.nodeInfo.architecture") {
            "" => info("kernelVersion").to_owned(),
            architecture => format!("{} ({architecture})", info("kernelVersion")),
        };
        Some(vec![
            text(node, "metadata.name").into(),
            status(node).into(),
            roles(node).into(),
            age(node, now).into(),
            text(node, "status.nodeInfo.kubeletVersion").into(),
            address(node, "InternalIP").into(),
            address(node, "ExternalIP").into(),
            info("osImage").into(),
            kernel.into(),
            info("containerRuntimeVersion").into(),
        ])
    }

    fn warnings(&self, node: &Value) -> Vec<String> {
        let mut warnings = Vec::new();
        if at(node, "spec.configSource").is_some() {
            warnings.push("spec.configSource: the feature is removed".to_owned());
        }
        if !text(node, "spec.externalID").is_empty() {
            let warning = "spec.externalID: this field is deprecated, and is unused by Kubernetes";
            warnings.push(warning.to_owned());
        }
        warnings.extend(address_warnings::in_list(node, "spec.podCIDRs", ""));
        warnings
    }

    fn update_warnings(&self, node: &Value, _old: &Value) -> Vec<String> {
        self.warnings(node)
    }
}

/// `spec.podCIDR` is the first of `spec.podCIDRs`; where a client changed only one of them, the
/// older field wins, as upstream.
fn link_pod_cidrs(node: &mut Value) {
    let single = text(node, "spec.podCIDR").to_owned();
    let first = items(node, "spec.podCIDRs").first().cloned();
    match first {
        Some(first) if single.is_empty() => node["spec"]["podCIDR"] = first,
        first if !single.is_empty() && first != Some(Value::from(single.as_str())) => {
            node["spec"]["podCIDRs"] = Value::from(vec![single]);
        }
        _ => {}
    }
}

fn validate_spec(node: &Value) -> Vec<FieldError> {
    let mut errors = validate_taints(node);
    let cidrs: Vec<&str> = items(node, "spec.podCIDRs").iter().filter_map(Value::as_str).collect();
    for (index, cidr) in cidrs.iter().enumerate() {
        if !is_cidr(cidr) {
            errors.push(FieldError::invalid(
                format!("spec.podCIDRs[{index}]"),
                *cidr,
                "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)",
            ));
        }
    }
    let families: BTreeSet<bool> = cidrs.iter().map(|cidr| cidr.contains(':')).collect_set();
    if cidrs.len() > 2 || (cidrs.len() == 2 && families.len() != 2) {
        errors.push(FieldError::invalid(
            "spec.podCIDRs",
            Value::from(cidrs),
            "may specify no more than one CIDR for each IP family",
        ));
    }
    errors
}

/// Kubelets no longer take their configuration from the API.
fn drop_config_source(node: &mut Value) {
    if let Some(Value::Object(spec)) = at_mut(node, "spec") {
        spec.remove("configSource");
    }
}

fn validate_status(node: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let addresses = items(node, "status.addresses");
    for (index, address) in addresses.iter().enumerate() {
        if addresses[..index].contains(address) {
            errors
                .push(FieldError::duplicate(format!("status.addresses[{index}]"), address.clone()));
        }
    }
    errors.extend(validate_features(node));
    for field in ["status.capacity", "status.allocatable"] {
        for (name, amount) in map(node, field).into_iter().flatten() {
            // Upstream's path.
            let path = format!("{field}.{name}");
            errors.extend(validate_quantity(amount, &path));
            let is_whole = quantity(amount).is_none_or(|amount| amount.milli_value() % 1000 == 0);
            if !is_whole && (name == "pods" || name.contains('/')) {
                let shown = quantity(amount).map(|amount| amount.to_string());
                errors.push(FieldError::invalid(path, shown, "must be an integer"));
            }
        }
    }
    errors
}

/// A feature is named as a gate, or as a part of one: `Gate/part`.
fn validate_features(node: &Value) -> Vec<FieldError> {
    const MAX_BYTES: usize = 253;
    let is_word = |word: &str| {
        word.starts_with(|first: char| first.is_ascii_alphabetic())
            && word.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    let (mut errors, mut last) = (Vec::new(), None);
    for (name, path) in values::each(node, "status.declaredFeatures", "") {
        let name = text(name, "");
        let is_upper = name.starts_with(|first: char| first.is_ascii_uppercase());
        if !is_upper || name.len() > MAX_BYTES || !name.split('/').all(is_word) {
            let detail =
                format!("invalid feature name {name:?}: must start with an UpperCamelCase segment");
            errors.push(FieldError::invalid(path, name, detail));
        } else if last == Some(name) {
            errors.push(FieldError::duplicate(path, name));
        } else if last > Some(name) {
            errors.push(FieldError::invalid(path, name, "list must be sorted alphabetically"));
        }
        last = Some(name);
    }
    errors
}

fn is_cidr(text: &str) -> bool {
    let Some((address, length)) = text.split_once('/') else { return false };
    let limit = match address.parse::<std::net::IpAddr>() {
        Ok(std::net::IpAddr::V4(_)) => 32,
        Ok(std::net::IpAddr::V6(_)) => 128,
        Err(_) => return false,
    };
    !length.starts_with('+') && length.parse::<u8>().is_ok_and(|length| length <= limit)
}

fn validate_taints(node: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, taint) in items(node, "spec.taints").iter().enumerate() {
        // Upstream's path.
        let path = format!("metadata.taints[{index}]");
        let (key, value, effect) =
            (text(taint, "key"), text(taint, "value"), text(taint, "effect"));
        errors.extend(values::form(format!("{path}.key"), key, names::qualified_name));
        let faults = names::label_value(value);
        if !faults.is_empty() {
            errors.push(FieldError::invalid(format!("{path}.value"), value, faults.join(";")));
        }
        let effects = ["NoSchedule", "PreferNoSchedule", "NoExecute"];
        errors.extend(FieldError::one_of(&format!("{path}.effect"), effect, &effects));
        if !seen.insert((key, effect)) {
            let mut error = FieldError::duplicate(&path, taint.clone());
            error.detail = "taints must be unique by key and effect pair".to_owned();
            errors.push(error);
        }
    }
    errors
}

/// Fields that can be set once: pod CIDRs and provider id.
fn validate_immutable(node: &Value, old: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let before = items(old, "spec.podCIDRs");
    if !before.is_empty() && items(node, "spec.podCIDRs") != before {
        errors.push(FieldError::forbidden(
            "spec.podCIDRs",
            "node updates may not change podCIDR except from \"\" to valid",
        ));
    }
    if text(node, "spec.externalID") != text(old, "spec.externalID") {
        errors.push(FieldError::forbidden("spec.externalID", "may not be updated"));
    }
    let (before, now) = (text(old, "spec.providerID"), text(node, "spec.providerID"));
    if !before.is_empty() && now.is_empty() {
        errors.push(FieldError::invalid(
            "spec.providerID",
            Value::Null,
            "field cannot be cleared once set",
        ));
    } else if !before.is_empty() && now != before {
        errors.push(FieldError::invalid(
            "spec.providerID",
            Value::Null,
            "field cannot be modified once set",
        ));
    }
    errors
}

fn status(node: &Value) -> String {
    let mut status = match condition::find(node, "Ready") {
        Value::Null => "Unknown",
        ready if ready["status"] == "True" => "Ready",
        _ => "NotReady",
    }
    .to_owned();
    if flag(node, "spec.unschedulable") {
        status.push_str(",SchedulingDisabled");
    }
    status
}

fn roles(node: &Value) -> String {
    let roles: BTreeSet<&str> = map(node, "metadata.labels")
        .into_iter()
        .flatten()
        .filter_map(|(key, value)| match key.strip_prefix(ROLE_PREFIX) {
            Some(role) => Some(role),
            None if key == ROLE_LABEL => value.as_str(),
            None => None,
        })
        .filter(|role| !role.is_empty())
        .collect_set();
    if roles.is_empty() {
        return NONE.to_owned();
    }
    roles.into_iter().collect::<Vec<_>>().join(",")
}

fn address<'a>(node: &'a Value, kind: &str) -> &'a str {
    items(node, "status.addresses")
        .iter()
        .find(|address| text(address, "type") == kind)
        .map_or(NONE, |address| text(address, "address"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn cells() {
        let node = json!({
            "metadata": {"name": "n", "labels": {
                "node-role.kubernetes.io/worker": "", "node-role.kubernetes.io/control-plane": "",
                "other": "x"}},
            "spec": {"unschedulable": true},
            "status": {
                "conditions": [{"type": "Ready", "status": "True"}],
                "addresses": [{"type": "Hostname", "address": "n"},
                              {"type": "InternalIP", "address": "10.0.0.1"}],
                "nodeInfo": {"kubeletVersion": "v1.35.0", "osImage": "Debian", "kernelVersion": "6.1"}}});
        assert_eq!(
            Value::from(NodeStrategy.cells(&node, 0)),
            json!([
                "n",
                "Ready,SchedulingDisabled",
                "control-plane,worker",
                "<unknown>",
                "v1.35.0",
                "10.0.0.1",
                "<none>",
                "Debian",
                "6.1",
                "<unknown>"
            ])
        );
        let bare = json!({"metadata": {"name": "n"}});
        assert_eq!(
            NodeStrategy.cells(&bare, 0).expect("cells")[1..3],
            [json!("Unknown"), json!("<none>")]
        );
        let down = json!({"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}});
        assert_eq!(NodeStrategy.cells(&down, 0).expect("cells")[1], "NotReady");
    }

    #[test]
    fn validates() {
        let node = json!({"spec": {
            "podCIDRs": ["10.0.0.0/24", "10.1.0.0/33"],
            "taints": [{"key": "a", "effect": "NoSchedule"}, {"key": "b", "effect": "Never"},
                       {"key": "a", "effect": "NoSchedule"}]}});
        let errors = aggregate(&NodeStrategy.validate(&node));
        for wanted in [
            "metadata.taints[1].effect: Unsupported value: \"Never\": supported values: \
             \"NoSchedule\", \"PreferNoSchedule\", \"NoExecute\"",
            "metadata.taints[2]: Duplicate value: {\"effect\":\"NoSchedule\",\"key\":\"a\"}: taints \
             must be unique by key and effect pair",
            "spec.podCIDRs[1]: Invalid value: \"10.1.0.0/33\": must be a valid CIDR value, (e.g. \
             10.9.8.0/24 or 2001:db8::/64)",
            "may specify no more than one CIDR for each IP family",
        ] {
            assert!(errors.contains(wanted), "{errors}");
        }
        let old = json!({"spec": {"podCIDRs": ["10.0.0.0/24"]}});
        assert_eq!(NodeStrategy.validate_update(&old, &json!({"spec": {}})), []);
        assert_eq!(
            aggregate(&NodeStrategy.validate_update(&json!({"spec": {}}), &old)),
            "spec.podCIDRs: Forbidden: node updates may not change podCIDR except from \"\" to valid"
        );
    }

    #[test]
    fn the_two_fields_of_the_pod_network_agree() {
        let cases = [
            (json!({"podCIDR": "10.0.0.0/24"}), "10.0.0.0/24", json!(["10.0.0.0/24"])),
            (json!({"podCIDRs": ["10.0.0.0/24"]}), "10.0.0.0/24", json!(["10.0.0.0/24"])),
            (
                json!({"podCIDR": "10.1.0.0/24", "podCIDRs": ["10.0.0.0/24"]}),
                "10.1.0.0/24",
                json!(["10.1.0.0/24"]),
            ),
            (
                json!({"podCIDR": "10.0.0.0/24", "podCIDRs": ["10.0.0.0/24", "fd00::/64"]}),
                "10.0.0.0/24",
                json!(["10.0.0.0/24", "fd00::/64"]),
            ),
        ];
        for (spec, single, all) in cases {
            let mut node = json!({ "spec": spec });
            NodeStrategy.default(&mut node);
            assert_eq!(
                (&node["spec"]["podCIDR"], &node["spec"]["podCIDRs"]),
                (&json!(single), &all)
            );
        }
        let mut bare = json!({"spec": {}});
        NodeStrategy.default(&mut bare);
        assert_eq!(bare, json!({"spec": {}}));
    }

    #[test]
    fn allocatable_follows_capacity() {
        let mut node = json!({"status": {"capacity": {"cpu": "2", "memory": "1Gi"}}});
        NodeStrategy.default(&mut node);
        let wanted = json!({"cpu": "2", "memory": "1Gi"});
        assert_eq!(node, json!({"status": {"capacity": wanted, "allocatable": wanted}}));
    }

    #[test]
    fn a_status_has_whole_devices_and_each_address_once() {
        let address = json!({"type": "InternalIP", "address": "10.0.0.1"});
        let node = json!({"status": {
            "addresses": [address, address],
            "capacity": {"cpu": "500m", "memory": "-1", "example.com/gpu": "0.5"}}});
        assert_eq!(
            aggregate(&NodeStrategy.validate_status_update(&node, &node)),
            "[status.addresses[1]: Duplicate value: \
             {\"address\":\"10.0.0.1\",\"type\":\"InternalIP\"}, \
             status.capacity.example.com/gpu: Invalid value: \"500m\": must be an integer, \
             status.capacity.memory: Invalid value: \"-1\": must be greater than or equal to 0]"
        );
    }
}
