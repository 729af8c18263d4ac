//! Objects that every cluster has: namespaces and the `kubernetes` Service with its endpoints.

use std::net::{IpAddr, SocketAddr};

use serde_json::{Value, json};

pub const NAMESPACES: [&str; 4] = ["default", "kube-system", "kube-public", "kube-node-lease"];

pub fn namespace(name: &str) -> Value {
    json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } })
}

/// The Service `default/kubernetes`, through which pods reach the apiserver.
pub fn service(address: IpAddr, target: u16) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "name": "kubernetes",
            "namespace": "default",
            "labels": { "component": "apiserver", "provider": "kubernetes" },
        },
        "spec": {
            "type": "ClusterIP",
            "clusterIP": address.to_string(),
            "clusterIPs": [address.to_string()],
            "ipFamilyPolicy": "SingleStack",
            "sessionAffinity": "None",
            "ports": [{ "name": "https", "port": 443, "protocol": "TCP", "targetPort": target }],
        },
    })
}

/// All `servers` have the same port.
pub fn endpoints(servers: &[SocketAddr]) -> Value {
    let addresses: Vec<Value> = servers.iter().map(|server| json!({ "ip": server.ip() })).collect();
    let subset =
        servers.first().map(|first| json!({ "addresses": addresses, "ports": ports(first) }));
    json!({
        "apiVersion": "v1",
        "kind": "Endpoints",
        "metadata": {
            "name": "kubernetes",
            "namespace": "default",
            // Upstream's label against a mirrored EndpointSlice: there is one below.
            "labels": { "endpointslice.kubernetes.io/skip-mirror": "true" },
        },
        "subsets": subset.as_slice(),
    })
}

fn ports(server: &SocketAddr) -> Value {
    json!([{ "name": "https", "port": server.port(), "protocol": "TCP" }])
}

/// All `servers` have the same port and family.
pub fn endpoint_slice(servers: &[SocketAddr]) -> Value {
    let endpoint = |server: &SocketAddr| json!({ "addresses": [server.ip()], "conditions": { "ready": true } });
    json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "name": "kubernetes",
            "namespace": "default",
            "labels": { "kubernetes.io/service-name": "kubernetes" },
        },
        "addressType": if servers.iter().all(SocketAddr::is_ipv4) { "IPv4" } else { "IPv6" },
        "endpoints": servers.iter().map(endpoint).collect::<Value>(),
        "ports": servers.first().map(ports),
    })
}

/// True if an endpoint can have this address: upstream forbids loopback and unspecified addresses
/// in Endpoints, and a pod could not use them.
pub fn is_reachable(ip: IpAddr) -> bool {
    !ip.is_loopback() && !ip.is_unspecified() && !ip.is_multicast()
}
