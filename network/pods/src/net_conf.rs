//! flannel's `net-conf.json`. flannel reads it with Go's `encoding/json`, so names match in any letter case.

use std::net::Ipv4Addr;
use std::num::{NonZeroU16, NonZeroU32};

use findings::{Findings, Ignored, LetterCase, Unread, as_flag};
use ipnet::{Ipv4Net, Ipv6Net};
use network::overlay::{Vxlan, wireguard};
use serde::Deserialize;
use serde_json::Value;

use crate::Error;
use crate::bgp::{Peering, Router};
use crate::lease::read_key;

const VXLAN: Vxlan = Vxlan { vni: 1, port: 8472 };
const UDP_PORT: u16 = 8285;
const WIREGUARD_PORT: u16 = 51820;
/// Least MTU of an interface that has IPv6.
const IPV6_MTU: u32 = 1280;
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
    pub network6: Option<Ipv6Net>,
    pub peering: Peering,
    /// In place of the MTU of the host's interface.
    pub mtu: Option<u32>,
    subnet_len: Option<u8>,
    subnet_min: Option<Ipv4Addr>,
    subnet_max: Option<Ipv4Addr>,
    ignored: Ignored,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    Vxlan {
        vxlan: Vxlan,
        direct_routing: bool,
    },
    HostGateway,
    Udp {
        port: u16,
    },
    Wireguard(wireguard::Settings),
    /// Announces to routers, and takes no routes.
    Bgp {
        asn: u32,
    },
    /// A host route for each pod, and all routes between nodes by BGP.
    Calico {
        asn: u32,
    },
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Document {
    network: Ipv4Net,
    subnet_len: Option<u8>,
    subnet_min: Option<Ipv4Addr>,
    subnet_max: Option<Ipv4Addr>,
    #[serde(rename = "EnableIPv6")]
    has_ipv6: Option<bool>,
    #[serde(rename = "IPv6Network")]
    network6: Option<Ipv6Net>,
    /// In flannel's manifest. The rules have the same effect either way.
    #[serde(rename = "EnableNFTables")]
    _nftables: Option<bool>,
    #[serde(default, rename = "EnableIPv4")]
    has_ipv4: Value,
    #[serde(default, rename = "IPv6SubnetLen")]
    subnet6_len: Value,
    #[serde(default, rename = "IPv6SubnetMin")]
    subnet6_min: Value,
    #[serde(default, rename = "IPv6SubnetMax")]
    subnet6_max: Value,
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
    /// 0 stands for the default.
    port: Option<u16>,
    direct_routing: Option<bool>,
    #[serde(rename = "ASN")]
    asn: Option<NonZeroU32>,
    #[serde(default)]
    peers: Vec<Router>,
    node_to_node_mesh: Option<bool>,
    #[serde(default)]
    route_reflectors: Vec<String>,
    listen_port: Option<NonZeroU16>,
    #[serde(rename = "PSK")]
    preshared_key: Option<String>,
    persistent_keepalive_interval: Option<u16>,
    #[serde(rename = "MTU")]
    mtu: Option<u32>,
    #[serde(default, rename = "GBP")]
    group_policy: Value,
    #[serde(default)]
    learning: Value,
    #[serde(default)]
    mac_prefix: Value,
    #[serde(default)]
    name: Value,
    #[serde(default)]
    mode: Value,
    #[serde(default)]
    listen_port_v6: Value,
}

impl Document {
    fn judge_unread(&self, findings: &mut Findings) {
        const RANGES: &str =
            "each node has the /64 that belongs to its IPv4 range, or that of its Node";
        const DEVICE: &str = "one WireGuard device carries both families";
        let backend = &self.backend;
        for (row, value) in [
            (Unread::behaviour("EnableIPv4", "true", "pods always have IPv4"), &self.has_ipv4),
            (Unread::behaviour("IPv6SubnetLen", "64 0", RANGES), &self.subnet6_len),
            (Unread::behaviour("IPv6SubnetMin", "", RANGES), &self.subnet6_min),
            (Unread::behaviour("IPv6SubnetMax", "", RANGES), &self.subnet6_max),
            (
                Unread::behaviour("Backend.GBP", "false", "packets carry no group policy"),
                &backend.group_policy,
            ),
            (Unread::tuning("Backend.Learning", "false"), &backend.learning),
            // These two are for Windows.
            (Unread::tuning("Backend.MacPrefix", "0E-2A"), &backend.mac_prefix),
            (Unread::tuning("Backend.Name", ""), &backend.name),
            (Unread::behaviour("Backend.Mode", "separate auto ipv4", DEVICE), &backend.mode),
            (Unread::tuning("Backend.ListenPortV6", "51821 0"), &backend.listen_port_v6),
        ] {
            row.judge(row.path, &as_flag(value), findings);
        }
    }

    /// k3s writes `::/0` for none.
    fn network6(&self, findings: &mut Findings) -> Option<Ipv6Net> {
        match (self.has_ipv6.unwrap_or(false), self.network6.filter(|range| range.prefix_len() > 0))
        {
            (true, Some(range)) => return Some(range.trunc()),
            (true, None) => findings.refuse("EnableIPv6", "give an IPv6Network too"),
            (false, Some(_)) => findings.ignore("IPv6Network (without EnableIPv6)"),
            (false, None) => {}
        }
        None
    }
}

impl NetConf {
    pub fn vxlan(network: Ipv4Net) -> Self {
        let backend = Backend::Vxlan { vxlan: VXLAN, direct_routing: false };
        Self {
            network,
            backend,
            network6: None,
            peering: Peering::default(),
            mtu: None,
            subnet_len: None,
            subnet_min: None,
            subnet_max: None,
            ignored: Ignored::default(),
        }
    }

    pub fn parse(text: &str) -> Result<Self, String> {
        let json: Value = serde_json::from_str(text)
            .map_err(|error| findings::syntax_error(text, format!("not valid JSON: {error}")))?;
        let mut findings = Findings::default();
        let document = findings.typed::<Document>(&json, LetterCase::Any);
        let conf = document.and_then(|document| Self::of(document, &mut findings));
        let ignored = findings.finish().map_err(|refusals| refusals.to_string())?;
        Ok(Self { ignored, ..conf.expect("only a refusal leaves no configuration") })
    }

    fn of(mut document: Document, findings: &mut Findings) -> Option<Self> {
        document.judge_unread(findings);
        let network6 = document.network6(findings);
        let backend = &mut document.backend;
        backend.kind = backend.kind.as_deref().map(str::to_lowercase);
        backend.check_fields(findings);
        let (mtu, chosen) = (backend.mtu, findings.check("", backend.choose()));
        let conf = Self {
            network6,
            peering: findings.check("", document.backend.peering()).unwrap_or_default(),
            mtu,
            subnet_len: document.subnet_len.filter(|length| *length > 0),
            subnet_min: document.subnet_min,
            subnet_max: document.subnet_max,
            ..Self::vxlan(document.network.trunc())
        };
        if !(conf.network.prefix_len() + 1..=MAX_SUBNET_LEN).contains(&conf.subnet_len()) {
            let reason =
                format!("must hold two ranges of SubnetLen, which is {MAX_SUBNET_LEN} at most");
            findings.refuse("Network", format!("{} {reason}", conf.network));
        }
        Some(Self { backend: chosen?, ..conf })
    }

    /// For a node whose range the controller manager has chosen.
    pub fn for_node(self, subnet: Ipv4Net, subnet6: Option<Ipv6Net>) -> Result<Self, String> {
        if self.network6.is_some_and(|all| !subnet6.is_some_and(|own| all.contains(&own))) {
            return Err("IPv6Network must contain one of this node's spec.podCIDRs".to_owned());
        }
        let least = IPV6_MTU + self.backend.overhead();
        if subnet6.and(self.mtu).is_some_and(|mtu| mtu < least) {
            return Err(format!("with IPv6, Backend.MTU is {least} at least"));
        }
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
    fn kind(&self) -> &str {
        self.kind.as_deref().unwrap_or("udp")
    }

    fn check_fields(&self, findings: &mut Findings) {
        if self.mtu.is_some_and(|mtu| !MTUS.contains(&mtu)) {
            findings.refuse("Backend.MTU", format!("it must be in {MTUS:?}"));
        }
        for (field, is_given, kinds) in [
            ("VNI", self.vni.is_some(), &["vxlan"][..]),
            ("DirectRouting", self.direct_routing.is_some(), &["vxlan"]),
            ("Port", self.port.is_some(), &["vxlan", "udp"]),
            ("ASN", self.asn.is_some(), &["bgp", "calico"]),
            ("Peers", !self.peers.is_empty(), &["bgp", "calico"]),
            ("Peers[].Import", self.peers.iter().any(|peer| !peer.import.is_empty()), &["calico"]),
            ("NodeToNodeMesh", self.node_to_node_mesh.is_some(), &["calico"]),
            ("RouteReflectors", !self.route_reflectors.is_empty(), &["calico"]),
            ("ListenPort", self.listen_port.is_some(), &["wireguard"]),
            ("PSK", self.preshared_key.is_some(), &["wireguard"]),
            (
                "PersistentKeepaliveInterval",
                self.persistent_keepalive_interval.is_some(),
                &["wireguard"],
            ),
        ] {
            let path = format!("Backend.{field}");
            match field {
                _ if !is_given || kinds.contains(&self.kind()) => {}
                // They are left over when people change the Type, and flannel passes over them.
                "VNI" | "DirectRouting" | "Port" => findings.ignore(path),
                _ => findings.refuse(path, format!("it is for {} only", kinds.join(" and "))),
            }
        }
    }

    fn choose(&self) -> Result<Backend, String> {
        let (port, vni) = (self.port.filter(|port| *port != 0), self.vni.unwrap_or(VXLAN.vni));
        match self.kind() {
            "vxlan" if vni > MAX_VNI => Err(format!("Backend.VNI is {MAX_VNI} at most")),
            "vxlan" => Ok(Backend::Vxlan {
                vxlan: Vxlan { vni, port: port.unwrap_or(VXLAN.port) },
                direct_routing: self.direct_routing.unwrap_or(false),
            }),
            "wireguard" => self.wireguard().map(Backend::Wireguard),
            "calico" => Ok(Backend::Calico { asn: self.asn.map_or(ASN, NonZeroU32::get) }),
            "bgp" => Ok(Backend::Bgp { asn: self.asn.map_or(ASN, NonZeroU32::get) }),
            "host-gw" => Ok(Backend::HostGateway),
            "udp" => Ok(Backend::Udp { port: port.unwrap_or(UDP_PORT) }),
            other => Err(format!(
                "Backend.Type {other:?} is not supported: use vxlan, host-gw, udp, wireguard, calico or bgp"
            )),
        }
    }

    fn wireguard(&self) -> Result<wireguard::Settings, String> {
        let key = self.preshared_key.as_deref().map_or(Some([0; 32]), read_key);
        Ok(wireguard::Settings {
            port: self.listen_port.map_or(WIREGUARD_PORT, NonZeroU16::get),
            preshared_key: key.ok_or("Backend.PSK must be a key as `wg genpsk` prints it")?,
            keepalive: self.persistent_keepalive_interval.unwrap_or(0),
        })
    }

    fn peering(self) -> Result<Peering, String> {
        let (kind, reflectors, routers) = (self.kind.as_deref(), self.route_reflectors, self.peers);
        let is_mesh =
            self.node_to_node_mesh.unwrap_or(kind == Some("calico") && reflectors.is_empty());
        if is_mesh && !reflectors.is_empty() {
            return Err(
                "Backend.RouteReflectors replace the mesh: leave out NodeToNodeMesh".to_owned()
            );
        }
        let least = usize::from(
            matches!(kind, Some("bgp" | "calico")) && !is_mesh && reflectors.is_empty(),
        );
        if !(least..=MAX_ROUTERS).contains(&routers.len()) {
            return Err(format!("this configuration needs {least} to {MAX_ROUTERS} Backend.Peers"));
        }
        Ok(Peering { is_mesh, reflectors, routers })
    }
}

impl Backend {
    pub fn name(self) -> &'static str {
        match self {
            Self::Vxlan { .. } => "vxlan",
            Self::HostGateway => "host-gw",
            Self::Udp { .. } => "udp",
            Self::Bgp { .. } => "bgp",
            Self::Wireguard(_) => "wireguard",
            Self::Calico { .. } => "calico",
        }
    }

    /// Bytes of headers around each packet.
    pub fn overhead(self) -> u32 {
        match self {
            Self::Vxlan { .. } => 50,
            Self::HostGateway | Self::Bgp { .. } | Self::Calico { .. } => 0,
            Self::Wireguard(_) => 80,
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
        let read = read.and_then(|conf| match conf.backend {
            Backend::Wireguard(_) if !wireguard::is_available() => {
                Err("this kernel lacks the module wireguard".to_owned())
            }
            _ => Ok(conf),
        });
        match (read, self.0.clone()) {
            (Ok(conf), kept) => {
                if let Some(warning) = conf.ignored.warning()
                    && kept.is_none_or(|kept| kept.ignored != conf.ignored)
                {
                    tracing::warn!("{origin}: {warning}");
                }
                Ok(self.0.insert(conf).clone())
            }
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
    fn a_file_is_read_as_flannel_reads_it() {
        let k3s = r#", "EnableIPv4": true, "EnableIPv6": false, "IPv6Network": "::/0""#;
        let conf = parse(&format!(
            r#"{k3s}, "backend": {{"type": "VXLAN", "Directrouting": true, "Port": 0}}"#
        ));
        let conf = conf.expect("valid");
        assert_eq!(conf.backend, Backend::Vxlan { vxlan: VXLAN, direct_routing: true });
        assert_eq!((conf.network6, conf.ignored.warning()), (None, None));
        let conf =
            parse(r#", "Backend": {"Type": "host-gw", "VNI": 1, "Port": 8472}"#).expect("valid");
        assert!(conf.ignored.warning().is_some_and(|text| text.ends_with("VNI, Backend.Port")));
    }

    #[test]
    fn faults_name_their_field() {
        for (rest, part) in [
            (",", "line 1"),
            (r#", "EnableIPv6": true"#, "EnableIPv6"),
            (r#", "SubnetLen": 16"#, "SubnetLen"),
            (r#", "Backend": {"Type": "ipip"}"#, "use vxlan, host-gw"),
            (r#", "EnableIPv6": true, "IPv6Network": "fd00::/56""#, "spec.podCIDRs"),
            (r#", "Backend": {"Type": "wireguard", "PSK": "short"}"#, "Backend.PSK"),
            (r#", "Backend": {"Type": "calico", "NodeToNodeMesh": false}"#, "Backend.Peers"),
            (r#", "Backend": {"Type": "bgp", "RouteReflectors": ["a"]}"#, "for calico only"),
            (r#", "Backend": {"Type": "vxlan", "Port": -1}"#, "Backend.Port"),
            (r#", "Backend": {"Type": "vxlan", "MTU": 9}"#, "Backend.MTU"),
            (r#", "Colour": 1, "Backend": {"Type": "ipip", "GBP": true}"#, "3 settings"),
            ("", "must contain this node's range"),
        ] {
            let subnet = "10.9.0.0/24".parse().expect("a range");
            let fault = parse(rest).and_then(|conf| conf.for_node(subnet, None)).expect_err(rest);
            assert!(fault.contains(part), "{fault}");
        }
    }

    #[test]
    fn bgp_past_the_limit_of_routers_is_refused() {
        let with = |count: u32| {
            let peer = |number: u32| {
                format!(
                    r#"{{"Address": "{}", "ASN": 1}}"#,
                    Ipv4Addr::from(0xc612_0001_u32 + number)
                )
            };
            let peers = (0..count).map(peer).collect::<Vec<_>>().join(",");
            parse(&format!(r#", "Backend": {{"Type": "calico", "Peers": [{peers}]}}"#))
        };
        with(256).expect("valid");
        let fault = with(257).expect_err("one too many");
        assert!(fault.contains("to 256 Backend.Peers"), "{fault}");
    }
}
