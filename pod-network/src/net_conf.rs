//! flannel's `net-conf.json`.

use std::net::Ipv4Addr;
use std::num::{NonZeroU16, NonZeroU32};

use ipnet::Ipv4Net;
use network::overlay::Vxlan;
use serde::Deserialize;

use crate::Error;
use crate::bgp::Router;

const VXLAN: Vxlan = Vxlan { vni: 1, port: 8472 };
const UDP_PORT: u16 = 8285;
/// The first private AS number.
const ASN: u32 = 64512;
const MAX_ROUTERS: usize = 256;
/// `flannel.<VNI>` must fit the 15 characters of an interface's name.
const MAX_VNI: u32 = 9_999_999;
const MTUS: std::ops::RangeInclusive<u32> = 576..=65535;
/// Longest prefix of a node's range.
const MAX_SUBNET_LEN: u8 = 29;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetConf {
    pub network: Ipv4Net,
    pub backend: Backend,
    pub routers: Vec<Router>,
    /// In place of the MTU of the host's interface.
    pub mtu: Option<u32>,
    subnet_len: Option<u8>,
    subnet_min: Option<Ipv4Addr>,
    subnet_max: Option<Ipv4Addr>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    Vxlan { vxlan: Vxlan, direct_routing: bool },
    HostGateway,
    Udp { port: u16 },
    Bgp { asn: u32 },
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Document {
    network: Ipv4Net,
    subnet_len: Option<u8>,
    subnet_min: Option<Ipv4Addr>,
    subnet_max: Option<Ipv4Addr>,
    /// In flannel's manifest. The rules have the same effect either way.
    #[serde(rename = "EnableNFTables")]
    _nftables: Option<bool>,
    #[serde(default)]
    backend: BackendDocument,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct BackendDocument {
    #[serde(rename = "Type")]
    kind: Option<String>,
    #[serde(rename = "VNI")]
    vni: Option<u32>,
    port: Option<NonZeroU16>,
    direct_routing: Option<bool>,
    #[serde(rename = "ASN")]
    asn: Option<NonZeroU32>,
    #[serde(default)]
    peers: Vec<Router>,
    #[serde(rename = "MTU")]
    mtu: Option<u32>,
}

impl NetConf {
    pub fn vxlan(network: Ipv4Net) -> Self {
        let backend = Backend::Vxlan { vxlan: VXLAN, direct_routing: false };
        Self {
            network,
            backend,
            routers: Vec::new(),
            mtu: None,
            subnet_len: None,
            subnet_min: None,
            subnet_max: None,
        }
    }

    pub fn parse(text: &str) -> Result<Self, String> {
        let mut json = serde_json::Deserializer::from_str(text);
        let Document { network, subnet_len, subnet_min, subnet_max, backend, .. } =
            serde_path_to_error::deserialize(&mut json).map_err(|error| error.to_string())?;
        json.end().map_err(|error| error.to_string())?;
        let (network, mtu) = (network.trunc(), backend.mtu);
        let conf = Self {
            network,
            backend: backend.check()?,
            routers: backend.peers,
            mtu,
            subnet_len,
            subnet_min,
            subnet_max,
        };
        if !(network.prefix_len() + 1..=MAX_SUBNET_LEN).contains(&conf.subnet_len()) {
            return Err(format!(
                "Network {network} must hold two ranges of SubnetLen, which is {MAX_SUBNET_LEN} at most"
            ));
        }
        Ok(conf)
    }

    /// For a node whose range the controller manager has chosen.
    pub fn for_node(self, subnet: Ipv4Net) -> Result<Self, String> {
        if !self.network.contains(&subnet) {
            return Err(format!(
                "Network {} must contain this node's range {subnet}",
                self.network
            ));
        }
        let is_other_size = self.subnet_len.is_some_and(|length| length != subnet.prefix_len());
        if is_other_size || self.subnet_min.or(self.subnet_max).is_some() {
            return Err(
                "leave out SubnetLen, SubnetMin and SubnetMax: ranges come from spec.podCIDR"
                    .to_owned(),
            );
        }
        Ok(self)
    }

    /// The ranges that hosts may lease. As in flannel, the very first is left out by default.
    pub fn subnets(&self) -> impl Iterator<Item = Ipv4Net> {
        let least = self.subnet_min.unwrap_or(network::ipam::gateway(self.network));
        let bounds = least..=self.subnet_max.unwrap_or(Ipv4Addr::BROADCAST);
        let all = self.network.subnets(self.subnet_len()).into_iter().flatten();
        all.filter(move |subnet| bounds.contains(&subnet.network()))
    }

    fn subnet_len(&self) -> u8 {
        self.subnet_len.unwrap_or((self.network.prefix_len() + 2).max(24))
    }
}

impl BackendDocument {
    fn check(&self) -> Result<Backend, String> {
        if self.mtu.is_some_and(|mtu| !MTUS.contains(&mtu)) {
            return Err(format!("Backend.MTU must be in {MTUS:?}"));
        }
        let (port, vni) = (self.port.map(NonZeroU16::get), self.vni.unwrap_or(VXLAN.vni));
        let kind = self.kind.as_deref().unwrap_or("udp");
        for (field, is_given, kinds) in [
            ("VNI", self.vni.is_some(), &["vxlan"][..]),
            ("DirectRouting", self.direct_routing.is_some(), &["vxlan"]),
            ("Port", port.is_some(), &["vxlan", "udp"]),
            ("ASN", self.asn.is_some(), &["bgp"]),
            ("Peers", !self.peers.is_empty(), &["bgp"]),
        ] {
            if is_given && !kinds.contains(&kind) {
                return Err(format!("Backend.{field} is for {} only", kinds.join(" and ")));
            }
        }
        match kind {
            "vxlan" if vni > MAX_VNI => Err(format!("Backend.VNI is {MAX_VNI} at most")),
            "vxlan" => Ok(Backend::Vxlan {
                vxlan: Vxlan { vni, port: port.unwrap_or(VXLAN.port) },
                direct_routing: self.direct_routing.unwrap_or(false),
            }),
            "bgp" if !(1..=MAX_ROUTERS).contains(&self.peers.len()) => {
                Err(format!("bgp needs 1 to {MAX_ROUTERS} Backend.Peers"))
            }
            "bgp" => Ok(Backend::Bgp { asn: self.asn.map_or(ASN, NonZeroU32::get) }),
            "host-gw" => Ok(Backend::HostGateway),
            "udp" => Ok(Backend::Udp { port: port.unwrap_or(UDP_PORT) }),
            other => Err(format!(
                "Backend.Type {other:?} is not supported: use vxlan, host-gw, udp or bgp"
            )),
        }
    }
}

impl Backend {
    pub fn name(self) -> &'static str {
        match self {
            Self::Vxlan { .. } => "vxlan",
            Self::HostGateway => "host-gw",
            Self::Udp { .. } => "udp",
            Self::Bgp { .. } => "bgp",
        }
    }

    /// Bytes of headers around each packet.
    pub fn overhead(self) -> u32 {
        match self {
            Self::Vxlan { .. } => 50,
            Self::HostGateway | Self::Bgp { .. } => 0,
            Self::Udp { .. } => 28,
        }
    }
}

/// The last configuration without a fault.
pub struct InForce(pub Option<NetConf>);

impl InForce {
    pub fn update(
        &mut self,
        origin: &str,
        read: Result<NetConf, String>,
        problems: &mut Vec<String>,
    ) -> Result<NetConf, Error> {
        match (read, self.0.clone()) {
            (Ok(conf), _) => Ok(self.0.insert(conf).clone()),
            (Err(reason), Some(kept)) => {
                problems
                    .push(format!("{origin}: {reason}; {} stays in force", kept.backend.name()));
                Ok(kept)
            }
            (Err(reason), None) => Err(Error::NetConf { origin: origin.to_owned(), reason }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(rest: &str) -> Result<NetConf, String> {
        NetConf::parse(&format!(r#"{{"Network": "10.244.0.0/16"{rest}}}"#))
    }

    #[test]
    fn defaults_are_flannels() {
        let stock =
            parse(r#", "EnableNFTables": false, "Backend": {"Type": "vxlan"}"#).expect("valid");
        assert_eq!(stock, NetConf::vxlan(stock.network));
        assert_eq!(stock.subnets().next(), "10.244.1.0/24".parse().ok());
        let bounded = parse(r#", "SubnetLen": 20, "SubnetMax": "10.244.32.0""#).expect("valid");
        assert_eq!((bounded.backend, bounded.subnets().count()), (Backend::Udp { port: 8285 }, 2));
    }

    #[test]
    fn faults_name_their_field() {
        for (rest, part) in [
            (",", "line 1"),
            (r#", "EnableIPv6": true"#, "EnableIPv6"),
            (r#", "SubnetLen": 16"#, "SubnetLen"),
            (r#", "Backend": {"Type": "wireguard"}"#, "use vxlan, host-gw, udp or bgp"),
            (r#", "Backend": {"Type": "vxlan", "Port": 0}"#, "Backend.Port"),
            (r#", "Backend": {"Type": "vxlan", "MTU": 9}"#, "Backend.MTU"),
            (r#", "Backend": {"Type": "udp", "VNI": 2}"#, "for vxlan only"),
            ("", "must contain this node's range"),
        ] {
            let subnet = "10.9.0.0/24".parse().expect("a range");
            let fault = parse(rest).and_then(|conf| conf.for_node(subnet)).expect_err(rest);
            assert!(fault.contains(part), "{fault}");
        }
    }
}
