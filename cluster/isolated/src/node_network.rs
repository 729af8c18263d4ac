//! The choice of the nodes' network, and the machine's route to it.
//!
//! The first start chooses for good: the store's members and the workers' kubeconfigs have the nodes' addresses.

use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, anyhow, bail};
use ipnet::{IpNet, Ipv4Net};
use local::choice::Places;
use local::data_dir::lineage;
use local::nodes::Roster;
use local::{files, identity};
use network::cidr::{DEFAULT_CLUSTER_CIDR, overlaps};
use network::isolation::{self, NODES};
use network::needed;
use network::uplink::{Redirect, Uplink};
use run_process::host::rootless;
use settings::cluster::Settings;

/// The first two bytes of further networks. A VPN may have any of the private ranges as a whole.
const RANGES: [[u8; 2]; 3] = [[172, 30], [10, 213], [198, 19]];
/// Networks in each range. The next one stands for the machine.
const NETWORKS: u32 = 254;

pub struct NodeNetwork {
    /// Tells the data directory from all others of the machine.
    id: u32,
    /// `None` without root.
    uplink: Option<anyhow::Result<Uplink>>,
}

impl NodeNetwork {
    /// Enters the network in the roster, and makes it that of this process. Comes before any use of a node's address.
    pub async fn choose(
        options: &Settings,
        data_dir: &Path,
        roster: &mut Roster,
    ) -> anyhow::Result<Self> {
        let digest = files::sha256(data_dir.canonicalize()?.as_os_str().as_encoded_bytes());
        let id = u32::from_str_radix(&digest[..8], 16)?;
        let mut uplink = None;
        if rootless::is_root() {
            uplink = Some(claim(id, options, data_dir, roster).await);
        }
        isolation::set_nodes(of_roster(roster));
        Ok(Self { id, uplink })
    }

    /// Lets the machine's packets pass. The cluster does without if that fails, and [`Self::note`] tells why.
    pub fn open(&mut self, redirects: Vec<Redirect>) {
        if let Some(Ok(uplink)) = &self.uplink
            && let Err(error) = uplink.open(isolation::nodes(), redirects)
        {
            self.uplink = Some(Err(error.into()));
        }
    }

    pub fn is_routed(&self) -> bool {
        matches!(self.uplink, Some(Ok(_)))
    }

    /// The /24 on the machine's loopback that has the load balancers of a cluster without a route.
    pub fn loopback(&self) -> Option<Ipv4Addr> {
        let [second, third, ..] = self.id.to_be_bytes();
        // Other programs have their addresses in 127.0.0.0/16.
        (!self.is_routed()).then(|| Ipv4Addr::new(127, second.max(1), third, 0))
    }

    pub fn note(&self) -> Option<String> {
        let error = self.uplink.as_ref()?.as_ref().err()?;
        Some(format!(
            "this machine does not reach the nodes' addresses, and has load balancers on its loopback: {error}"
        ))
    }
}

pub(crate) fn of_roster(roster: &Roster) -> Ipv4Net {
    roster.network.unwrap_or(NODES)
}

async fn claim(
    id: u32,
    options: &Settings,
    data_dir: &Path,
    roster: &mut Roster,
) -> anyhow::Result<Uplink> {
    let uplink = Uplink::create(id)?;
    let mut taken = network::host_routes().await?;
    if identity::has_run(data_dir) {
        let own = of_roster(roster);
        if lineage::originals(data_dir).iter().any(|original| recorded(&original.path) == Some(own))
        {
            bail!("this copy leaves {own} to its original");
        }
        if let Some(one) =
            needed::configured().iter().find(|one| IpNet::V4(own).contains(&one.address))
        {
            // Most likely it is a node or a load balancer of this cluster, which needs the route.
            tracing::warn!(
                "this machine's {one} lies in {own}, which leads to the nodes; only a new cluster gets other addresses"
            );
        }
        let is_free = !taken.iter().any(|route| overlaps(route, &own)) && uplink.claim(own)?;
        return is_free.then_some(uplink).with_context(|| {
            format!("another cluster or network has {own} (see `ip route`), and only a new cluster gets other addresses")
        });
    }
    let pods = options.parts.controllers.pod_ranges().unwrap_or(DEFAULT_CLUSTER_CIDR.into());
    taken.extend([pods.ipv4, options.service_ranges.v4()]);
    taken.extend(needed::ranges(&needed::all()));
    // Stopped clusters have no routes. Without their list, one of them may have to do without its route later.
    let clusters = Places::of_user().and_then(|places| places.list()).unwrap_or_default();
    taken.extend(clusters.iter().filter_map(|cluster| recorded(&cluster.data_dir)));
    for network in free_networks(id, &taken) {
        if uplink.claim(network)? {
            roster.network = Some(network);
            return Ok(uplink);
        }
    }
    Err(anyhow!("its routes leave no network free"))
}

fn recorded(data_dir: &Path) -> Option<Ipv4Net> {
    let roster = Roster::read(data_dir).ok()?;
    roster.isolated.is_some().then(|| of_roster(&roster))
}

/// After the usual network, `id` spreads the clusters that do not know of each other.
fn free_networks(id: u32, taken: &[Ipv4Net]) -> impl Iterator<Item = Ipv4Net> {
    let further = RANGES.into_iter().flat_map(move |[first, second]| {
        (0..NETWORKS).map(move |step| {
            let third = ((id % NETWORKS + step) % NETWORKS) as u8;
            Ipv4Net::new_assert(Ipv4Addr::new(first, second, third, 0), NODES.prefix_len())
        })
    });
    let all = std::iter::once(NODES).chain(further);
    all.filter(move |network| !taken.iter().any(|other| overlaps(other, network)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_network_overlaps_no_route() {
        for (routes, expected) in [
            ("192.168.1.0/24", Some("172.30.255.0/24")),
            ("172.30.255.7/32", Some("172.30.253.0/24")),
            ("172.30.255.0/24 172.30.253.0/24", Some("172.30.0.0/24")),
            ("172.16.0.0/12", Some("10.213.253.0/24")),
            ("172.16.0.0/12 10.0.0.0/8", Some("198.19.253.0/24")),
            ("172.16.0.0/12 10.0.0.0/8 198.18.0.0/15", None),
        ] {
            let taken: Vec<Ipv4Net> =
                routes.split(' ').map(|route| route.parse().unwrap()).collect();
            let chosen = free_networks(253, &taken).next().map(|network| network.to_string());
            assert_eq!(chosen.as_deref(), expected, "{routes}");
        }
    }
}
