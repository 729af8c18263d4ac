//! The objects that stand for the server, under kubeadm's names.

use serde_json::{Value, json};

use super::Config;
use crate::plugin::kubernetes::object::SERVICE_LABEL;

pub const NAMESPACE: &str = "kube-system";
pub const CONFIG_MAP_NAME: &str = "coredns";
/// Name of the Service and of its EndpointSlice.
pub const SERVICE_NAME: &str = "kube-dns";
/// Tells nodes that join whether their pods can use the Service.
pub const HOST_LOCAL_ANNOTATION: &str = "coracle.io/host-local";
pub const KEY: &str = "Corefile";
/// kubeadm's, without `health` and `ready`: nothing probes them, and they would take ports 8080 and 8181
/// from other programs of the host.
pub const COREFILE: &str = include_str!("Corefile");

pub fn config_map() -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": CONFIG_MAP_NAME}, "data": {KEY: COREFILE}})
}

pub fn service(config: &Config) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "name": SERVICE_NAME,
            "labels": {
                "k8s-app": SERVICE_NAME,
                "kubernetes.io/cluster-service": "true",
                "kubernetes.io/name": "CoreDNS",
            },
            "annotations": {
                "prometheus.io/port": "9153",
                "prometheus.io/scrape": "true",
                HOST_LOCAL_ANNOTATION: config.is_host_local.to_string(),
            },
        },
        "spec": {"clusterIP": config.service_address, "ports": ports(Some(53), Some(9153))},
    })
}

pub fn slice(config: &Config, dns: Option<u16>, metrics: Option<u16>) -> Value {
    let conditions = json!({"ready": true, "serving": true, "terminating": false});
    let replicas = config.replicas.borrow();
    let endpoints = replicas.iter().map(|(node, address)| json!({"addresses": [address], "conditions": conditions, "nodeName": node}));
    json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "name": SERVICE_NAME,
            "labels": {
                SERVICE_LABEL: SERVICE_NAME,
                "endpointslice.kubernetes.io/managed-by": "coracle-dns",
            },
        },
        "addressType": "IPv4",
        "endpoints": endpoints.collect::<Value>(),
        "ports": ports(dns, metrics),
    })
}

fn ports(dns: Option<u16>, metrics: Option<u16>) -> Vec<Value> {
    let all = [("dns", "UDP", dns), ("dns-tcp", "TCP", dns), ("metrics", "TCP", metrics)];
    let port = |(name, protocol, port): (_, _, Option<u16>)| {
        Some(json!({"name": name, "protocol": protocol, "port": port?}))
    };
    all.into_iter().filter_map(port).collect()
}
