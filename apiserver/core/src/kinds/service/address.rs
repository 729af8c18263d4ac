//! IPAddress objects, each of which is the claim of a Service on its clusterIP.

use std::net::IpAddr;

use objects::fields::text;
use serde_json::{Value, json};

use super::network::family;
use crate::clock::{Sources, time_text};

pub const NETWORKING: &str = "networking.k8s.io";

/// The IPAddress of a Service.
pub fn ip_address(address: IpAddr, service: &Value, sources: &dyn Sources) -> Value {
    json!({
        "apiVersion": format!("{NETWORKING}/v1"),
        "kind": "IPAddress",
        "metadata": {
            "name": address,
            "uid": sources.uid(),
            "creationTimestamp": time_text(sources.now()),
            "labels": {"ipaddress.kubernetes.io/ip-family": family(address),
                "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io"},
        },
        "spec": {"parentRef": {"resource": "services",
            "namespace": text(service, "metadata.namespace"),
            "name": text(service, "metadata.name")}},
    })
}
