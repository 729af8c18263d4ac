//! The configuration together with the facts about node and cluster that rules depend on.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use base::order::Order;
use base::task::BoxFuture;
use client::light::Node;
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use kube::api::{Api, ListParams};
use network::{Names, PodSettings, reach};

use crate::config::{Config, Mode};
use crate::model::{Family, HostAddresses, OtherNodes};
use crate::netlink::link;
use crate::objects::{addresses, internal_addresses};
use crate::policy::Gate;
use crate::views::ServiceCidr;
use crate::{Error, LocalDns, ipvs, program, spared, userspace};

/// Name of the table of a proxy that has the host to itself.
pub const TABLE: &str = "kube-proxy";
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The cluster in whose process the proxy runs. Such a proxy shares the host with others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Embedding {
    pub names: Names,
    /// The range of this node.
    pub pod_range: Ipv4Net,
    pub ipv6_pod_range: Option<Ipv6Net>,
    /// The runtime's directory, which tells further address blocks.
    pub directory: PathBuf,
    /// The range of all pods, in each family that they have.
    pub cluster_ranges: Vec<IpNet>,
    pub service_range: Ipv4Net,
    pub ipv6_service_range: Option<Ipv6Net>,
    pub gate: Gate,
    pub dns: LocalDns,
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
    ///
    /// It spares the addresses on which the host depends, since a cluster keeps its range wherever its host goes.
    pub async fn add_route(&self, client: &kube::Client) -> Result<(), Error> {
        let (ranges, bridge) = (self.service_ranges(), self.names.bridge());
        let spared = spared::addresses(client, &ranges).await;
        let add = move |range| {
            link::append_route(range, &spared, &bridge).map_err(Error::io(format!("route {range}")))
        };
        program::on_node(move || ranges.into_iter().try_for_each(add)).await
    }

    /// With the ranges of the ServiceCIDR `kubernetes`, if this user may read one. Waits for the API.
    pub fn with_service_ranges(mut self, client: &kube::Client) -> BoxFuture<'_, Self> {
        Box::pin(async move {
            // It is listed, because kube-proxy's role may not get it.
            let own = ListParams::default().fields("metadata.name=kubernetes");
            let ranges = loop {
                match Api::<ServiceCidr>::all(client.clone()).list(&own).await {
                    Ok(mut found) => break found.items.pop().unwrap_or_default().spec.cidrs,
                    Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => {
                        return self;
                    }
                    Err(error) => {
                        tracing::debug!(%error, "cannot list ServiceCIDRs yet");
                        tokio::time::sleep(RETRY_PAUSE).await;
                    }
                }
            };
            self.service_range = addresses(&ranges).pop().unwrap_or(self.service_range);
            self.ipv6_service_range = addresses(&ranges).pop().or(self.ipv6_service_range);
            self
        })
    }

    pub(crate) fn further_nodes(&self) -> Vec<String> {
        PodSettings::read(&self.directory).further_nodes
    }

    pub(crate) fn node_ranges(&self) -> Vec<IpNet> {
        let ipv4 = PodSettings::read(&self.directory).blocks.into_iter().chain([self.pod_range]);
        ipv4.map(IpNet::V4).chain(self.ipv6_pod_range.map(IpNet::V6)).collect()
    }

    pub(crate) fn service_ranges(&self) -> Vec<IpNet> {
        [self.service_range.into()]
            .into_iter()
            .chain(self.ipv6_service_range.map(IpNet::V6))
            .collect()
    }
}

impl Settings {
    pub(crate) fn new(
        config: Config,
        embedding: Option<Embedding>,
        node: Option<&Node>,
        mut service_ranges: Vec<IpNet>,
    ) -> Self {
        let mut pod_ranges = match (config.detects_by_node, node) {
            (true, Some(node)) => addresses(&node.spec.pod_cidrs),
            (true, None) => vec![],
            (false, _) => config.cluster_ranges.clone(),
        };
        if let Some(cluster) = &embedding {
            pod_ranges.extend(&cluster.cluster_ranges);
            service_ranges.extend(cluster.service_ranges());
        }
        service_ranges.order();
        let node_addresses = node_addresses(&config, node);
        Self { config, embedding, pod_ranges, service_ranges, node_addresses }
    }

    /// Leaves out the addresses within the cluster's ranges: the built-in DNS listens at that of the pods' bridge.
    pub(crate) fn host_addresses(
        &self,
        node: Option<&Node>,
        other_nodes: OtherNodes,
    ) -> HostAddresses {
        let of_node = node.map(internal_addresses).unwrap_or_default();
        let needed = network::needed::configured().iter().map(|one| one.address).collect();
        // Without root, no packet for an address of the host passes the node's rules.
        if network::node_netns::is_separate() {
            return HostAddresses {
                of_node,
                all: Vec::new(),
                is_rootless: true,
                other_nodes,
                needed,
            };
        }
        let ranges = [&self.pod_ranges[..], &self.service_ranges[..]].concat();
        let mut all = link::addresses_except(&[ipvs::LINK, userspace::LINK]);
        all.retain(|ip| !ip.is_loopback() && !matches!(ip, IpAddr::V4(ip) if ip.is_link_local()));
        all.retain(|ip| !ranges.iter().any(|range| range.contains(ip)));
        HostAddresses {
            of_node,
            all: all.into_iter().collect(),
            is_rootless: false,
            other_nodes,
            needed,
        }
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
        let all = self.node_addresses.as_ref()?.iter().copied().chain(self.separate_bridge());
        Some(all.filter(|ip| Family::of(*ip) == family && !ip.is_loopback()).collect())
    }

    /// Without root, the bridge's addresses that are to have node ports. They are none of the host's then.
    fn separate_bridge(&self) -> impl Iterator<Item = IpAddr> {
        let ranges = &self.config.node_port_ranges;
        let takes_all = reach::address().is_some() && ranges.is_empty();
        reach::gateways().iter().copied().filter(move |bridge| {
            network::node_netns::is_separate()
                && (takes_all || ranges.iter().any(|range| range.contains(bridge)))
        })
    }

    /// True if serving an external address would open a closed cluster. It may have no guard, and these modes
    /// translate nothing before routing, so a guard cannot tell such a packet from one for the host's own programs.
    pub(crate) fn exposes_external_addresses(&self) -> bool {
        (matches!(self.config.mode, Mode::Ipvs | Mode::Userspace) || !reach::is_guarded())
            && reach::is_closed()
            && !network::node_netns::is_separate()
    }

    /// The addresses to bind a health check node port to. IPv6's wildcard takes both families.
    pub(crate) fn health_addresses(&self) -> Vec<IpAddr> {
        let has_ipv6 = Family::V6.ranges(&self.service_ranges).next().is_some();
        let widest = if has_ipv6 { Family::V6 } else { Family::V4 };
        let mut all = self.node_addresses.clone().unwrap_or(vec![widest.unspecified()]);
        all.retain(|address| has_ipv6 || address.is_ipv4());
        all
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

fn node_addresses(config: &Config, node: Option<&Node>) -> Option<Vec<IpAddr>> {
    let is_limited = config.node_ports_on_primary || !config.node_port_ranges.is_empty();
    let offered = reach::addresses();
    // IPVS has no wildcard address.
    if !is_limited && offered.is_none() && config.mode != Mode::Ipvs && config.localhost_node_ports
    {
        return None;
    }
    let mut ranges = config.node_port_ranges.clone();
    if let (true, Some(node)) = (config.node_ports_on_primary, node) {
        // Without root, the address of a closed cluster's node stands for loopback.
        let primary = internal_addresses(node).into_iter().chain(reach::address());
        ranges.extend(primary.map(IpNet::from));
    }
    let mut all = match offered {
        None => link::addresses_except(&[ipvs::LINK, userspace::LINK]),
        Some(offered) if network::node_netns::is_separate() => offered.into_iter().collect(),
        Some(offered) => offered.iter().chain(reach::gateways()).copied().collect(),
    };
    all.retain(|ip| !is_limited || ranges.iter().any(|range| range.contains(ip)));
    all.retain(|ip| config.localhost_node_ports || !ip.is_loopback());
    Some(all.into_iter().collect())
}
