//! Defaults of Services that depend on other fields.

use serde_json::Value;

use super::traits::is_external;
use objects::fields::{at_mut, ensure, items_mut, number, set_default, text};

const CLIENT_IP_TIMEOUT_SECONDS: i64 = 10_800;

pub(super) fn set(service: &mut Value) {
    if ensure(service, "spec").is_none() {
        return;
    }
    set_default(service, "spec", "sessionAffinity", "None");
    set_default(service, "spec", "type", "ClusterIP");
    set_affinity(service);
    items_mut(service, "spec.ports").iter_mut().for_each(set_port);
    if is_external(service) {
        set_default(service, "spec", "externalTrafficPolicy", "Cluster");
    }
    let kind = text(service, "spec.type").to_owned();
    if kind == "LoadBalancer" {
        set_default(service, "spec", "allocateLoadBalancerNodePorts", true);
    }
    if matches!(kind.as_str(), "ClusterIP" | "NodePort" | "LoadBalancer") {
        set_default(service, "spec", "internalTrafficPolicy", "Cluster");
    } else if matches!(text(service, "spec.internalTrafficPolicy"), "Cluster" | "Local")
        && let Some(Value::Object(spec)) = at_mut(service, "spec")
    {
        spec.remove("internalTrafficPolicy");
    }
    for ingress in items_mut(service, "status.loadBalancer.ingress") {
        if !text(ingress, "ip").is_empty() {
            set_default(ingress, "", "ipMode", "VIP");
        }
    }
}

/// Without affinity its configuration is dropped, as upstream.
fn set_affinity(service: &mut Value) {
    match text(service, "spec.sessionAffinity") {
        "ClientIP" => {
            if let Some(client) = ensure(service, "spec.sessionAffinityConfig.clientIP") {
                client.entry("timeoutSeconds").or_insert_with(|| CLIENT_IP_TIMEOUT_SECONDS.into());
            }
        }
        "None" => {
            if let Some(Value::Object(spec)) = at_mut(service, "spec") {
                spec.remove("sessionAffinityConfig");
            }
        }
        _ => {}
    }
}

/// `targetPort` defaults to `port`.
fn set_port(port: &mut Value) {
    set_default(port, "", "protocol", "TCP");
    let unset = match port.get("targetPort") {
        None | Some(Value::Null) => true,
        Some(target) => target.as_i64() == Some(0) || target.as_str() == Some(""),
    };
    let number = number(port, "port");
    if unset && let Some(port) = port.as_object_mut() {
        port.insert("targetPort".to_owned(), number.into());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn defaults_follow_the_type() {
        let rows = [
            (
                json!({"ports": [{"port": 80}, {"port": 81, "targetPort": "web"}]}),
                json!({
                    "type": "ClusterIP", "sessionAffinity": "None",
                    "internalTrafficPolicy": "Cluster",
                    "ports": [{"port": 80, "targetPort": 80, "protocol": "TCP"},
                              {"port": 81, "targetPort": "web", "protocol": "TCP"}]}),
            ),
            (
                json!({"type": "ExternalName", "externalName": "a.b"}),
                json!({"type": "ExternalName", "externalName": "a.b", "sessionAffinity": "None"}),
            ),
            (
                json!({"sessionAffinity": "ClientIP"}),
                json!({"type": "ClusterIP", "sessionAffinity": "ClientIP",
                    "internalTrafficPolicy": "Cluster",
                    "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 10800}}}),
            ),
            (
                json!({"sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 5}}}),
                json!({"type": "ClusterIP", "sessionAffinity": "None",
                    "internalTrafficPolicy": "Cluster"}),
            ),
            (
                json!({"externalIPs": ["1.2.3.4"]}),
                json!({"type": "ClusterIP", "sessionAffinity": "None", "externalIPs": ["1.2.3.4"],
                    "internalTrafficPolicy": "Cluster", "externalTrafficPolicy": "Cluster"}),
            ),
            (
                json!({"type": "LoadBalancer"}),
                json!({"type": "LoadBalancer", "sessionAffinity": "None",
                    "internalTrafficPolicy": "Cluster", "externalTrafficPolicy": "Cluster",
                    "allocateLoadBalancerNodePorts": true}),
            ),
        ];
        for (given, expected) in rows {
            let mut service = json!({ "spec": given });
            set(&mut service);
            assert_eq!(service["spec"], expected, "{given}");
            set(&mut service);
            assert_eq!(service["spec"], expected, "{given}, twice");
        }
    }

    #[test]
    fn an_address_of_a_load_balancer_is_a_virtual_one() {
        let mut service = json!({"status": {"loadBalancer": {"ingress": [
            {"ip": "1.2.3.4"}, {"hostname": "a.b"}, {"ip": "1.2.3.5", "ipMode": "Proxy"}]}}});
        set(&mut service);
        let expected = json!([{"ip": "1.2.3.4", "ipMode": "VIP"}, {"hostname": "a.b"},
            {"ip": "1.2.3.5", "ipMode": "Proxy"}]);
        assert_eq!(service["status"]["loadBalancer"]["ingress"], expected);
    }
}
