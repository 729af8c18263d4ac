//! Updates of Services: what they keep although the client omits it, what a new type drops, and what
//! cannot change.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::{Map, Value, json};

use super::addresses;
use super::traits::{is_external, may_use_node_ports, needs_health_port, uses_cluster_ip};
use objects::fields::{at, at_mut, items, items_mut, number, same_at, text};
use objects::validation::FieldError;

const HEALTH_PORT: &str = "spec.healthCheckNodePort";

pub(super) fn prepare(service: &mut Value, old: &Value) {
    keep_allocated(service, old);
    addresses::align(service, Some(old));
    drop_useless(service, old);
    if text(service, "spec.type") != "LoadBalancer" && at(service, "status.loadBalancer").is_some()
    {
        service["status"]["loadBalancer"] = json!({});
    }
}

fn spec_mut(service: &mut Value) -> Option<&mut Map<String, Value>> {
    at_mut(service, "spec")?.as_object_mut()
}

/// A client may send again what it sent first, without the addresses and ports that it got.
fn keep_allocated(service: &mut Value, old: &Value) {
    let keep = |service: &mut Value, field: &str| {
        if let (Some(value), Some(spec)) = (old["spec"].get(field), spec_mut(service)) {
            spec.insert(field.to_owned(), value.clone());
        }
    };
    if uses_cluster_ip(service) && uses_cluster_ip(old) {
        if text(service, "spec.clusterIP").is_empty() {
            keep(service, "clusterIP");
        }
        if items(service, "spec.clusterIPs").is_empty() {
            keep(service, "clusterIPs");
        }
    }
    if may_use_node_ports(service) && may_use_node_ports(old) {
        keep_node_ports(service, old);
    }
    let needs_port = needs_health_port(service) && needs_health_port(old);
    if needs_port && number(service, HEALTH_PORT) == 0 {
        keep(service, "healthCheckNodePort");
    }
}

/// Ports are the same if their names are, as upstream.
fn keep_node_ports(service: &mut Value, old: &Value) {
    let taken = node_ports(service);
    for port in items_mut(service, "spec.ports") {
        if number(port, "nodePort") != 0 {
            continue;
        }
        let before =
            items(old, "spec.ports").iter().rfind(|old| text(old, "name") == text(port, "name"));
        let node_port = before.map_or(0, |before| number(before, "nodePort"));
        if node_port != 0
            && !taken.contains(&node_port)
            && let Some(port) = port.as_object_mut()
        {
            port.insert("nodePort".to_owned(), node_port.into());
        }
    }
}

fn node_ports(service: &Value) -> BTreeSet<i64> {
    let ports = items(service, "spec.ports").iter().map(|port| number(port, "nodePort"));
    ports.filter(|port| *port != 0).collect_set()
}

/// Drops values that only the old type used, unless the client changed them too: those are refused
/// by validation.
fn drop_useless(service: &mut Value, old: &Value) {
    let drop = |service: &mut Value, field: &str| {
        let path = format!("spec.{field}");
        if same_at(service, old, &path)
            && let Some(spec) = spec_mut(service)
        {
            spec.remove(field);
        }
    };
    if uses_cluster_ip(old) && !uses_cluster_ip(service) {
        if same_at(service, old, "spec.clusterIP") && same_at(service, old, "spec.clusterIPs") {
            drop(service, "clusterIP");
            drop(service, "clusterIPs");
        }
        for field in ["ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy"] {
            drop(service, field);
        }
    }
    let is_dropped = may_use_node_ports(old) && !may_use_node_ports(service);
    if is_dropped && node_ports(service).is_subset(&node_ports(old)) {
        for port in items_mut(service, "spec.ports") {
            if let Some(port) = port.as_object_mut() {
                port.remove("nodePort");
            }
        }
    }
    if needs_health_port(old) && !needs_health_port(service) {
        drop(service, "healthCheckNodePort");
    }
    let is_balancer = |service| text(service, "spec.type") == "LoadBalancer";
    if is_balancer(old) && !is_balancer(service) {
        drop(service, "allocateLoadBalancerNodePorts");
        drop(service, "loadBalancerClass");
    }
    if is_external(old) && !is_external(service) {
        drop(service, "externalTrafficPolicy");
    }
}

pub(super) fn health_port_stays(service: &Value, old: &Value) -> Option<FieldError> {
    let stays = needs_health_port(service) && needs_health_port(old);
    (stays && number(service, HEALTH_PORT) != number(old, HEALTH_PORT))
        .then(|| FieldError::forbidden(HEALTH_PORT, "field is immutable"))
}

pub(super) fn validate(service: &Value, old: &Value) -> Vec<FieldError> {
    const CLASS: &str = "spec.loadBalancerClass";
    let mut errors = addresses::stays(service, old);
    let are_balancers = [service, old].map(|service| text(service, "spec.type") == "LoadBalancer");
    if are_balancers == [true, true] && !same_at(service, old, CLASS) {
        let shown = at(service, CLASS).cloned().unwrap_or_default();
        errors.push(FieldError::invalid(CLASS, shown, "may not change once set"));
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `change` merged into the spec of `old`, as a merge patch would, and prepared.
    fn changed(old: &Value, change: Value) -> Value {
        let mut new = objects::patch::merge(old, &json!({ "spec": change }));
        crate::resource::service::defaults::set(&mut new);
        prepare(&mut new, old);
        new["spec"].take()
    }

    fn balancer() -> Value {
        json!({"spec": {
            "type": "LoadBalancer", "clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"],
            "ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack", "sessionAffinity": "None",
            "externalTrafficPolicy": "Local", "healthCheckNodePort": 30777,
            "internalTrafficPolicy": "Cluster", "allocateLoadBalancerNodePorts": true,
            "loadBalancerClass": "example.com/lb",
            "ports": [{"port": 80, "targetPort": 80, "protocol": "TCP", "nodePort": 30778}]}})
    }

    #[test]
    fn a_replace_keeps_what_was_allocated() {
        let old = balancer();
        let mut new = json!({"spec": {"type": "LoadBalancer", "externalTrafficPolicy": "Local",
            "ports": [{"port": 80, "protocol": "TCP"},
                      {"port": 81, "protocol": "TCP", "name": "b"}]}});
        prepare(&mut new, &old);
        assert_eq!(crate::resource::settle_families(&mut new, Some(&old), &["IPv4"]), []);
        let spec = &new["spec"];
        for field in ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
            assert_eq!(spec[field], old["spec"][field], "{field}");
        }
        assert_eq!(spec["healthCheckNodePort"], 30777);
        assert_eq!(spec["ports"][0]["nodePort"], 30778);
        assert_eq!(spec["ports"][1].get("nodePort"), None);
    }

    #[test]
    fn a_new_type_drops_what_it_has_no_use_for() {
        let ports = json!([{"port": 80, "targetPort": 80, "protocol": "TCP"}]);
        assert_eq!(
            changed(&balancer(), json!({"type": "ClusterIP"})),
            json!({
                "type": "ClusterIP", "clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"],
                "ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack", "sessionAffinity": "None",
                "internalTrafficPolicy": "Cluster", "ports": ports})
        );
        let external = json!({"type": "ExternalName", "externalName": "a.b", "ports": ports,
            "sessionAffinity": "None"});
        let to_external = json!({"type": "ExternalName", "externalName": "a.b"});
        assert_eq!(changed(&balancer(), to_external.clone()), external);
        let mut cleared = to_external;
        cleared["clusterIP"] = Value::Null;
        assert_eq!(changed(&balancer(), cleared), external);
        let local = changed(&balancer(), json!({"externalTrafficPolicy": "Cluster"}));
        assert_eq!(local.get("healthCheckNodePort"), None);
    }

    #[test]
    fn an_address_changed_in_one_field_is_changed_in_both() {
        let old = balancer();
        let new = changed(&old, json!({"clusterIP": "10.0.0.2"}));
        assert_eq!(new["clusterIPs"], json!(["10.0.0.2"]));
        let errors = objects::validation::aggregate(&validate(&json!({ "spec": new }), &old));
        let expected = "spec.clusterIPs[0]: Invalid value: [\"10.0.0.2\"]: may not change once set";
        assert_eq!(errors, expected);
    }

    #[test]
    fn class_and_health_port_of_a_load_balancer_stay() {
        let old = balancer();
        let mut new = old.clone();
        new["spec"]["loadBalancerClass"] = json!("example.com/x");
        new["spec"]["healthCheckNodePort"] = json!(30779);
        let errors = objects::validation::aggregate(&validate(&new, &old));
        let expected =
            "spec.loadBalancerClass: Invalid value: \"example.com/x\": may not change once set";
        assert_eq!(errors, expected);
        let error = health_port_stays(&new, &old).map(|error| error.to_string());
        let expected = "spec.healthCheckNodePort: Forbidden: field is immutable";
        assert_eq!(error.as_deref(), Some(expected));
        assert_eq!(health_port_stays(&old, &old), None);
    }
}
