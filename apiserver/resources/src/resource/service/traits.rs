//! The fields that each type of Service uses.

use serde_json::Value;

use objects::fields::{items, map, text};

/// Every type but ExternalName has cluster IPs, of which `None` is one.
pub(super) fn uses_cluster_ip(service: &Value) -> bool {
    text(service, "spec.type") != "ExternalName"
}

pub(super) fn may_use_node_ports(service: &Value) -> bool {
    matches!(text(service, "spec.type"), "NodePort" | "LoadBalancer")
}

/// True if clients outside of the cluster can reach it.
pub(super) fn is_external(service: &Value) -> bool {
    let has_external_ips = !items(service, "spec.externalIPs").is_empty();
    may_use_node_ports(service) || text(service, "spec.type") == "ClusterIP" && has_external_ips
}

/// True if load balancers ask each node whether it has endpoints.
pub(super) fn needs_health_port(service: &Value) -> bool {
    text(service, "spec.type") == "LoadBalancer"
        && text(service, "spec.externalTrafficPolicy") == "Local"
}

pub(super) fn is_headless(service: &Value) -> bool {
    matches!(items(service, "spec.clusterIPs"), [ip] if ip == "None")
}

/// A headless Service without a selector: its endpoints, and so their families, come from elsewhere.
pub(super) fn has_foreign_endpoints(service: &Value) -> bool {
    text(service, "spec.clusterIP") == "None"
        && map(service, "spec.selector").is_none_or(serde_json::Map::is_empty)
}
