//! A node's announcement to the others, in flannel's two forms: a value in etcd, or annotations.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use network::overlay::vtep_mac;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::net_conf::Backend;

const MANAGER: &str = "flannel.alpha.coreos.com/kube-subnet-manager";
const PUBLIC_IP: &str = "flannel.alpha.coreos.com/public-ip";
const BACKEND_TYPE: &str = "flannel.alpha.coreos.com/backend-type";
const BACKEND_DATA: &str = "flannel.alpha.coreos.com/backend-data";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Lease {
    #[serde(rename = "PublicIP")]
    pub public_ip: Ipv4Addr,
    pub backend_type: String,
    #[serde(default)]
    backend_data: Value,
}

#[derive(Clone, Debug)]
pub struct Peer {
    pub name: String,
    pub subnet: Ipv4Net,
    pub lease: Lease,
}

impl Lease {
    pub fn new(public_ip: Ipv4Addr, subnet: Ipv4Net, backend: Backend) -> Self {
        let backend_data = match backend {
            Backend::Vxlan { vxlan, .. } => {
                let mac = vtep_mac(subnet).map(|byte| format!("{byte:02x}")).join(":");
                json!({"VNI": vxlan.vni, "VtepMAC": mac})
            }
            Backend::HostGateway | Backend::Udp { .. } | Backend::Bgp { .. } => Value::Null,
        };
        Self { public_ip, backend_type: backend.name().to_owned(), backend_data }
    }

    pub fn of_annotations(annotations: Option<&BTreeMap<String, String>>) -> Option<Self> {
        let annotation = |name| annotations?.get(name);
        Some(Self {
            public_ip: annotation(PUBLIC_IP)?.parse().ok()?,
            backend_type: annotation(BACKEND_TYPE)?.clone(),
            backend_data: serde_json::from_str(annotation(BACKEND_DATA)?).unwrap_or_default(),
        })
    }

    pub fn annotations(&self) -> Value {
        json!({
            MANAGER: "true",
            PUBLIC_IP: self.public_ip,
            BACKEND_TYPE: self.backend_type,
            BACKEND_DATA: self.backend_data.to_string(),
        })
    }

    pub fn vtep_mac(&self) -> Option<[u8; 6]> {
        let bytes = self.backend_data["VtepMAC"].as_str()?.split(':');
        bytes
            .map(|byte| u8::from_str_radix(byte, 16).ok())
            .collect::<Option<Vec<_>>>()?
            .try_into()
            .ok()
    }
}
