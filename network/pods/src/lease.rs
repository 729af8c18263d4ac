//! A node's announcement to the others, in flannel's two forms: a value in etcd, or annotations.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use data_encoding::BASE64;
use ipnet::{Ipv4Net, Ipv6Net};
use network::overlay::vtep_mac;
use network::overlay::wireguard::Key;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::net_conf::{Backend, NetConf};

const MANAGER: &str = "flannel.alpha.coreos.com/kube-subnet-manager";
const PUBLIC_IP: &str = "flannel.alpha.coreos.com/public-ip";
const PUBLIC_IPV6: &str = "flannel.alpha.coreos.com/public-ipv6";
pub(crate) const BACKEND_TYPE: &str = "flannel.alpha.coreos.com/backend-type";
const BACKEND_DATA: &str = "flannel.alpha.coreos.com/backend-data";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Lease {
    #[serde(rename = "PublicIP")]
    pub public_ip: Ipv4Addr,
    #[serde(rename = "PublicIPv6", skip_serializing_if = "Option::is_none")]
    pub public_ipv6: Option<Ipv6Addr>,
    pub backend_type: String,
    #[serde(default)]
    backend_data: Value,
}

#[derive(Clone, Debug)]
pub struct Peer {
    pub name: String,
    pub subnet: Ipv4Net,
    pub subnet6: Option<Ipv6Net>,
    pub blocks: Vec<Ipv4Net>,
    pub lease: Lease,
}

/// The addresses at which others reach this host.
#[derive(Clone, Copy)]
pub struct Host {
    pub ipv4: Ipv4Addr,
    pub ipv6: Option<Ipv6Addr>,
}

/// A WireGuard key as `wg` prints it.
pub fn read_key(text: &str) -> Option<Key> {
    BASE64.decode(text.as_bytes()).ok()?.try_into().ok()
}

impl Lease {
    pub fn new(
        host: Host,
        subnet: Ipv4Net,
        conf: &NetConf,
        public_key: fn() -> Option<Key>,
    ) -> Self {
        let backend_data = match conf.backend {
            Backend::Vxlan { vxlan, .. } => {
                let mac = vtep_mac(subnet).map(|byte| format!("{byte:02x}")).join(":");
                json!({"VNI": vxlan.vni, "VtepMAC": mac})
            }
            Backend::Wireguard(_) => {
                json!({"PublicKey": public_key().map(|key| BASE64.encode(&key))})
            }
            Backend::HostGateway
            | Backend::Calico { .. }
            | Backend::Udp { .. }
            | Backend::Bgp { .. } => Value::Null,
        };
        Self {
            public_ip: host.ipv4,
            public_ipv6: conf.network6.and(host.ipv6),
            backend_type: conf.backend.name().to_owned(),
            backend_data,
        }
    }

    pub fn of_annotations(annotations: Option<&BTreeMap<String, String>>) -> Option<Self> {
        let annotation = |name| annotations?.get(name);
        Some(Self {
            public_ip: annotation(PUBLIC_IP)?.parse().ok()?,
            public_ipv6: annotation(PUBLIC_IPV6).and_then(|text| text.parse().ok()),
            backend_type: annotation(BACKEND_TYPE)?.clone(),
            backend_data: serde_json::from_str(annotation(BACKEND_DATA)?).unwrap_or_default(),
        })
    }

    pub fn annotations(&self) -> Value {
        json!({
            MANAGER: "true",
            PUBLIC_IP: self.public_ip,
            PUBLIC_IPV6: self.public_ipv6,
            BACKEND_TYPE: self.backend_type,
            BACKEND_DATA: self.backend_data.to_string(),
        })
    }

    pub fn public_key(&self) -> Option<Key> {
        read_key(self.backend_data["PublicKey"].as_str()?)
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
