//! The configuration together with the facts about node and cluster that rules depend on.

use std::net::{IpAddr, SocketAddr};

use ipnet::{IpNet, Ipv4Net};
use network::Names;

use crate::config::{Config, Mode};
use crate::model::Family;
use crate::netlink::link;
use crate::objects::{Object, addresses, items, parsed, text};
use crate::{Error, ipvs, program, userspace};

/// Name of the table of a proxy that has the host to itself.
pub const TABLE: &str = "kube-proxy";
/// The sysctl that shows bridged packets to the hooks of IPv4.
pub const BRIDGE_NETFILTER: &str = "bridge/bridge-nf-call-iptables";

/// The cluster in whose process the proxy runs. Such a proxy shares the host with others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Embedding {
    pub names: Names,
    pub pod_range: Ipv4Net,
    pub service_range: Ipv4Net,
    /// Endpoint of `default/kubernetes` for an API on loopback, which no EndpointSlice can name.
    pub api: Option<SocketAddr>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    pub config: Config,
    pub embedding: Option<Embedding>,
    /// Sources that need no masquerading.
    pub pod_ranges: Vec<IpNet>,
    pub service_ranges: Vec<IpNet>,
    /// Addresses with node ports; `None` for all.
    pub node_addresses: Option<Vec<IpAddr>>,
}

impl Embedding {
    /// Routes the service range to the bridge: hosts without a default route reach Services, and in no
    /// mode does a packet for the range leave the host. The route goes with the bridge.
    pub async fn add_route(&self) -> Result<(), Error> {
        let (range, bridge) = (self.service_range, self.names.bridge());
        program::on_node(move || {
            link::append_route(range, &bridge).map_err(Error::io(format!("route {range}")))
        })
        .await
    }
}

impl Settings {
    pub(crate) fn new(
        config: Config,
        embedding: Option<Embedding>,
        node: Option<&Object>,
        mut service_ranges: Vec<IpNet>,
    ) -> Self {
        let mut pod_ranges = match (config.detects_by_node, node) {
            (true, Some(node)) => addresses(&parsed(&node.spec)["podCIDRs"]),
            (true, None) => vec![],
            (false, _) => config.cluster_ranges.clone(),
        };
        if let Some(cluster) = &embedding {
            pod_ranges.push(cluster.pod_range.into());
            service_ranges.push(cluster.service_range.into());
        }
        service_ranges.sort_unstable();
        let node_addresses = node_addresses(&config, node);
        Self { config, embedding, pod_ranges, service_ranges, node_addresses }
    }

    pub(crate) fn table(&self) -> String {
        let cluster = self.embedding.as_ref();
        cluster.map_or(TABLE.to_owned(), |cluster| service_table(&cluster.names))
    }

    pub(crate) fn pod_range(&self, family: Family) -> Option<IpNet> {
        family.ranges(&self.pod_ranges).next()
    }

    /// The addresses whose node ports the kernel serves. Those on loopback are relayed.
    pub(crate) fn routed_node_addresses(&self, family: Family) -> Option<Vec<IpAddr>> {
        let all = self.node_addresses.as_ref()?.iter().copied();
        Some(all.filter(|ip| Family::of(*ip) == family && !ip.is_loopback()).collect())
    }

    /// The addresses to bind a node port to.
    pub(crate) fn listen_addresses(&self, family: Family) -> Vec<IpAddr> {
        match &self.node_addresses {
            Some(all) => all.iter().copied().filter(|ip| Family::of(*ip) == family).collect(),
            None => vec![family.unspecified()],
        }
    }
}

pub fn service_table(names: &Names) -> String {
    format!("{}-services", names.nft_table())
}

fn node_addresses(config: &Config, node: Option<&Object>) -> Option<Vec<IpAddr>> {
    let is_limited = config.node_ports_on_primary || !config.node_port_ranges.is_empty();
    // IPVS has no wildcard address.
    if !is_limited && config.mode != Mode::Ipvs && config.localhost_node_ports {
        return None;
    }
    let mut ranges = config.node_port_ranges.clone();
    if let (true, Some(node)) = (config.node_ports_on_primary, node) {
        let status = parsed(&node.status);
        let internal = items(&status["addresses"]).iter().filter(|one| one["type"] == "InternalIP");
        let internal = internal.filter_map(|one| text(&one["address"]).parse::<IpAddr>().ok());
        ranges.extend(internal.map(IpNet::from));
    }
    let mut all = link::addresses(|link| link != ipvs::LINK && link != userspace::LINK);
    all.retain(|ip| !is_limited || ranges.iter().any(|range| range.contains(ip)));
    all.retain(|ip| config.localhost_node_ports || !ip.is_loopback());
    Some(all.into_iter().collect())
}
