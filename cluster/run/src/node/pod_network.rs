//! Pod address range and bridge of a cluster, persisted in its data directory.
//!
//! Clusters on one host need distinct ranges, because the host has one routing table. A range is in use if
//! a route overlaps it, and the route of a cluster's range comes with its bridge. Therefore the bridge is
//! created at the start, not with the first pod, and choosing a range and creating the bridge happen under
//! a lock shared by all clusters of the host.

use std::path::Path;

use anyhow::Context;
use controller_manager::PodRanges;
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use network::cidr::{clashes, overlaps};
use network::needed::{self, Needed};
use network::{Names, forwarding, ipv6, node_netns, reach};
use run_process::host::lock::HostLock;
use run_process::stop::Grace;
use settings::node::network::{AssignedRanges, NetworkOptions, Takeover};

use crate::clean;
use crate::traces::{PodNetwork, copied, record};

impl PodNetwork {
    /// Refuses a `--cluster-cidr` other than the one that this network has.
    pub(crate) fn check_range(&self, flag: Option<PodRanges>) -> anyhow::Result<()> {
        anyhow::ensure!(
            flag.is_none_or(|flag| flag == self.ranges()),
            "this cluster's pods have {}, a /{} for each node: leave out --cluster-cidr, or use another --data-dir",
            self.ranges(),
            self.pod_cidr.prefix_len()
        );
        Ok(())
    }

    /// True if the host uses nothing in its range, not even for this network's own bridge. Starts no thread.
    pub(crate) fn is_unused(&self) -> anyhow::Result<bool> {
        let mut used = run_process::host::runtime::block_on(routes())?;
        used.extend(needed::ranges(&needed::configured()));
        Ok(self.is_free(&used))
    }

    /// Returns the network of a data directory, with its bridge up.
    ///
    /// Chooses a new range if the persisted one was taken while the cluster was down, and a new tag for a copy.
    pub async fn claim(
        runtime_dir: &Path,
        assigned: &AssignedRanges,
        options: &NetworkOptions,
    ) -> anyhow::Result<Self> {
        let uses_cni = options.cni().is_some();
        let is_further = run_process::inside::shared().is_some();
        anyhow::ensure!(!uses_cni || !node_netns::is_separate(), "--cni-conf-dir needs root");
        if options.no_firewall_rules {
            network::firewall::forbid_admission();
        }
        let mut kept = Self::read_file(runtime_dir)?;
        let mut inherited = None;
        if let Some(network) = &kept
            && copied::discard_pods(network, assigned)?
        {
            inherited = kept.take();
        }
        let own = kept.as_ref().map(|kept| kept.names().tag().to_owned());
        let locked = base::task::spawn_blocking(move || {
            let lock = HostLock::take()?;
            // Without root, and from an isolated node, the traces of other clusters are out of reach.
            let others = match node_netns::is_separate() || network::isolation::is_inside() {
                true => vec![],
                false => clean::survey(own.as_deref()),
            };
            anyhow::Ok((lock, others))
        });
        let (_lock, others) =
            locked.await.context("waiting for other clusters on this host was interrupted")??;
        clean::remove_dead(others).await;
        let mut routes = match &kept {
            // The routes of CNI plug-ins, which outlast their pods, cannot be told from others.
            _ if uses_cni => Vec::new(),
            // A further node has its address before it starts.
            _ if is_further => Vec::new(),
            // A takeover that becomes a drill again gives an automatic range back.
            Some(kept) if assigned.cluster.is_none() && assigned.own.is_none() => {
                [kept.foreign_routes().await?, assigned.reserved.clone()].concat()
            }
            Some(kept) => kept.foreign_routes().await?,
            None => [routes().await?, assigned.reserved.clone()].concat(),
        };
        // Without root, the pods' routes are not the host's.
        if !uses_cni && !is_further && !node_netns::is_separate() {
            let is_free_choice = kept.is_none()
                && inherited.is_none()
                && assigned.cluster.is_none()
                && assigned.own.is_none();
            let mut needed = if is_free_choice { needed::all() } else { needed::configured() };
            // The host may use the cluster's own DNS, which listens on the bridge.
            let bridge = kept.as_ref().map(|kept| network::ipam::gateway(kept.pod_cidr).into());
            needed.retain(|one| Some(one.address) != bridge);
            Choice(assigned).check_flag(kept.as_ref(), &needed)?;
            routes.extend(needed::ranges(&needed));
        }
        // A copy that replaces its original keeps the addresses.
        let former = kept.as_ref().or(inherited.as_ref().filter(|one| one.is_free(&routes)));
        let takeover = Choice(assigned).takeover(&routes)?;
        let (cluster_cidr, pod_cidr) = match takeover {
            Some(Takeover { cluster, own, .. }) => (cluster.ipv4, own),
            None => Choice(assigned).choose(former, &routes)?,
        };
        let cluster_id = match &kept {
            Some(kept) => kept.cluster_id.clone(),
            None => new_id(inherited.as_ref()),
        };
        let ipv6 = match takeover {
            Some(Takeover { cluster, .. }) => {
                cluster.ipv6.and_then(|all| ipv6::Ranges::beside(all, cluster_cidr, pod_cidr))
            }
            None => Choice(assigned).choose_ipv6(former, (cluster_cidr, pod_cidr))?,
        };
        let moves = kept.as_ref().is_none_or(|kept| kept.cluster_cidr != cluster_cidr);
        let home = kept.as_ref().or(inherited.as_ref()).and_then(|last| last.home);
        let home =
            home.or(assigned.home.filter(|_| moves)).filter(|home| home.ipv4 != cluster_cidr);
        let directory = runtime_dir.to_owned();
        let chosen = Self { cluster_id, cluster_cidr, pod_cidr, ipv6, home, directory };
        if kept.is_none() {
            chosen.write(runtime_dir)?;
        }
        let record = record::Record {
            runtime_dir: runtime_dir.to_owned(),
            inode: copied::inode(runtime_dir),
            pid: std::process::id(),
            network_namespace: record::network_namespace(),
            pid_namespace: record::pid_namespace(),
            temporary: runtime_dir.parent().is_some_and(local::data_dir::is_temporary),
        };
        record::hold(chosen.names().tag(), &record).await?;
        if let Some(kept) = kept.filter(|kept| *kept != chosen) {
            chosen.replace(&kept, runtime_dir).await?;
        }
        // With CNI the bridge has no pods and no route: it only holds the address at which DNS listens.
        let bridged = if uses_cni { pod_cidr.network().into() } else { pod_cidr };
        network::ensure_bridge(&chosen.names(), bridged)
            .await
            .context("cannot create the bridge of the pods")?;
        // The interfaces of CNI plug-ins cannot be told from the host's others.
        let own =
            [IpNet::V4(pod_cidr)].into_iter().chain(ipv6.map(|ranges| IpNet::V6(ranges.node)));
        let own = Vec::from_iter(own);
        // The first node's filter covers a further one.
        if !uses_cni
            && !is_further
            && let Err(error) = forwarding::restrict(&chosen.names(), own, runtime_dir)
        {
            tracing::warn!(%error, "this host also forwards packets for other machines, without a filter");
        }
        if let Some(ranges) = ipv6.filter(|_| !uses_cni)
            && let Err(error) = ipv6::prepare_bridge(&chosen.names().bridge(), ranges.node).await
        {
            release(&chosen.names()).await;
            return Err(error).context("a dual-stack cluster needs IPv6 on this host");
        }
        let gateways = [network::ipam::gateway(pod_cidr).into()].into_iter();
        let ipv6_gateway =
            ipv6.filter(|_| !uses_cni).map(|ranges| ipv6::gateway(ranges.node).into());
        let pods = reach::Pods {
            names: chosen.names(),
            ranges: chosen.ranges().iter().collect(),
            gateways: gateways.chain(ipv6_gateway).collect(),
            uses_cni,
            underlay: options.flannel_iface.clone(),
        };
        if let Err(error) = reach::attach(pods) {
            release(&chosen.names()).await;
            return Err(error).context(
                "cannot keep other machines from the pods; --bind-address 0.0.0.0 does without that",
            );
        }
        network::transparent::reserve(cluster_cidr);
        if node_netns::is_separate() {
            let started = network::egress::start(cluster_cidr).await;
            started.context("cannot connect the pods' network with the host's")?;
        }
        Ok(chosen)
    }

    /// The host's routes, without those that overlap this range while its bridge still exists.
    async fn foreign_routes(&self) -> anyhow::Result<Vec<Ipv4Net>> {
        let mut routes = routes().await?;
        if self.has_bridge().await? {
            routes.retain(|route| !overlaps(&self.pod_cidr, route));
        }
        Ok(routes)
    }

    /// True unless one of `routes` takes its range. A wider route, as a VPN brings, is no reason to leave it.
    fn is_free(&self, routes: &[Ipv4Net]) -> bool {
        !clashes(&self.cluster_cidr, &near(self.pod_cidr, routes))
    }

    async fn has_bridge(&self) -> anyhow::Result<bool> {
        Ok(network::leftovers(&self.names()).await?.links.contains(&self.names().bridge()))
    }

    async fn replace(&self, former: &Self, runtime_dir: &Path) -> anyhow::Result<()> {
        if former.pod_cidr != self.pod_cidr && former.has_bridge().await? {
            tracing::warn!(
                "this node's pods move from {} to {}, and restart",
                former.pod_cidr,
                self.pod_cidr
            );
            clean::stop_pods(former, runtime_dir, Grace::from_environment()?).await?;
        }
        self.write(runtime_dir)
    }
}

fn new_id(inherited: Option<&PodNetwork>) -> String {
    loop {
        let id = format!("{:04x}", rand::random::<u16>());
        if !record::exists(&id) && inherited.is_none_or(|network| network.cluster_id != id) {
            return id;
        }
    }
}

/// Removes the bridge after a failed start, unless it has pods that survived a crash. Errors are only
/// logged: the first failure is the one to report.
pub async fn release(names: &Names) {
    if let Ok(left) = network::leftovers(names).await
        && left.namespaces.is_empty()
        && left.links == [names.bridge()]
    {
        if let Err(error) = proxy::remove_leftovers(names).await {
            tracing::warn!(%error, "rules of Services stay on this host");
        }
        // The record is how `coracle clean` finds what stays.
        match network::cleanup(names).await {
            Ok(()) => record::remove(names.tag()),
            Err(error) => {
                tracing::warn!(%error, "the pods' bridge stays; `coracle clean` removes it")
            }
        }
    }
}

/// Removes the record of a cluster that has ended in order, unless it has left something.
pub async fn forget(runtime_dir: &Path) {
    if let Ok(Some(network)) = PodNetwork::read(runtime_dir) {
        clean::forget(&network.names(), runtime_dir).await;
    }
}

async fn routes() -> anyhow::Result<Vec<Ipv4Net>> {
    network::host_routes().await.context("cannot read this host's routes")
}

/// The routes that overlap a range.
fn near(cidr: Ipv4Net, routes: &[Ipv4Net]) -> Vec<Ipv4Net> {
    routes.iter().copied().filter(|route| overlaps(&cidr, route)).collect()
}

fn is_taken(cidr: Ipv4Net, routes: &[Ipv4Net]) -> bool {
    routes.iter().any(|route| overlaps(&cidr, route))
}

/// The choice of a node's ranges.
struct Choice<'a>(&'a AssignedRanges);

impl Choice<'_> {
    /// Refuses a `--cluster-cidr` with an address that the host needs. A node that has run is judged by its own part.
    fn check_flag(&self, kept: Option<&PodNetwork>, needed: &[Needed]) -> anyhow::Result<()> {
        let Some(flag) = self.0.cluster.filter(|_| self.0.own.is_none()) else { return Ok(()) };
        let is_taken = |one: &&Needed| {
            flag.iter().any(|range| range.contains(&one.address))
                && kept.is_none_or(|kept| IpNet::V4(kept.pod_cidr).contains(&one.address))
        };
        if let Some(one) = needed.iter().find(is_taken) {
            anyhow::bail!("--cluster-cidr {flag} contains this host's {one}: choose another");
        }
        Ok(())
    }

    /// The return to the cluster's own range, if it is due and possible. A cluster on one host can do without it.
    fn takeover(&self, routes: &[Ipv4Net]) -> anyhow::Result<Option<Takeover>> {
        let Some(takeover) = self.0.takeover else { return Ok(None) };
        let home = takeover.cluster;
        if self.0.cluster.is_some_and(|flag| flag != home) {
            anyhow::ensure!(
                !takeover.has_other_hosts,
                "this copy takes its original's place, whose other hosts each have a /{} of {home}: name that range \
                 with --cluster-cidr",
                home.node_prefix_len
            );
            return Ok(None);
        }
        if clashes(&home.ipv4, &near(takeover.own, routes)) {
            anyhow::ensure!(
                !takeover.has_other_hosts && self.0.cluster.is_none(),
                "this copy needs its original's pod range {home}, which is in use on this host (see `ip route`): stop \
                 the cluster that has it, and its pods, with `coracle down --data-dir DIR`"
            );
            return Ok(None);
        }
        Ok(Some(takeover))
    }

    /// The range of the whole cluster and this node's part of it. `routes` are those of other programs.
    fn choose(
        &self,
        kept: Option<&PodNetwork>,
        routes: &[Ipv4Net],
    ) -> anyhow::Result<(Ipv4Net, Ipv4Net)> {
        if let Some(own) = self.0.own.filter(|own| !is_taken(*own, routes)) {
            let mut known = self.known(kept).map(|ranges| ranges.ipv4);
            let around = Ipv4Net::new(own.network(), own.prefix_len().min(16))?.trunc();
            return Ok((known.find(|cluster| cluster.contains(&own)).unwrap_or(around), own));
        }
        let flag = self.0.cluster.filter(|_| self.0.own.is_none());
        if let Some(kept) = kept.filter(|kept| kept.is_free(routes)) {
            kept.check_range(flag)?;
            return Ok((kept.cluster_cidr, kept.pod_cidr));
        }
        let PodRanges { ipv4: cluster, node_prefix_len, .. } =
            flag.map_or_else(|| network::choose_cluster_cidr(routes).map(PodRanges::from), Ok)?;
        anyhow::ensure!(
            !clashes(&cluster, routes),
            "--cluster-cidr {cluster} overlaps a route of this host (see `ip route`): choose another"
        );
        let own = network::free_node_cidr(cluster, node_prefix_len, &self.0.others)
            .context("the chosen range of pod addresses has no room for a node")?;
        Ok((cluster, own))
    }

    /// The IPv6 ranges that go with those that [`Self::choose`] has returned.
    fn choose_ipv6(
        &self,
        kept: Option<&PodNetwork>,
        (network, subnet): (Ipv4Net, Ipv4Net),
    ) -> anyhow::Result<Option<ipv6::Ranges>> {
        let mut known = self.known(kept).filter_map(|ranges| ranges.ipv6);
        if let Some(node) = self.0.own_ipv6 {
            let around = Ipv6Net::new(node.network(), node.prefix_len().min(48))?.trunc();
            let cluster = known.find(|cluster| cluster.contains(&node)).unwrap_or(around);
            return Ok(Some(ipv6::Ranges { cluster, node }));
        }
        let Some(cluster) = known.next().filter(|_| self.0.own.is_none()) else { return Ok(None) };
        if let Some(kept) = kept {
            return Ok(kept.ipv6);
        }
        let (all, host) = (IpNet::V6(cluster), network::interfaces::addresses()?);
        anyhow::ensure!(
            !host.iter().any(|own| own.range.contains(&all) || all.contains(&own.range)),
            "--cluster-cidr {cluster} overlaps a network of this host (see `ip address`): choose another"
        );
        Ok(ipv6::Ranges::beside(cluster, network, subnet))
    }

    fn known(&self, kept: Option<&PodNetwork>) -> impl Iterator<Item = PodRanges> {
        self.0.cluster.into_iter().chain(kept.map(PodNetwork::ranges))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_assigned_range_comes_before_the_kept_one_and_that_before_a_free_one() {
        let net = |text: &str| text.parse::<Ipv4Net>().ok();
        for (cluster, own, kept, route, expected) in [
            ("", "", "", "", "10.244.0.0/16 10.244.0.0/24"),
            ("", "", "10.244.7.0/24", "10.244.1.0/24", "10.244.0.0/16 10.244.7.0/24"),
            ("", "", "10.244.0.0/24", "10.244.0.0/24", "10.245.0.0/16 10.245.0.0/24"),
            ("", "10.250.3.0/24", "10.244.7.0/24", "", "10.250.0.0/16 10.250.3.0/24"),
            ("10.8.0.0/14", "10.9.3.0/24", "", "", "10.8.0.0/14 10.9.3.0/24"),
            // This host uses the assigned range for something else.
            ("10.8.0.0/14", "10.9.3.0/24", "", "10.9.0.0/16", "10.244.0.0/16 10.244.0.0/24"),
            ("10.8.0.0/14", "", "", "", "10.8.0.0/14 10.8.0.0/24"),
            ("10.8.0.0/14", "", "", "10.9.0.0/16", "overlaps a route"),
            // Routes of a VPN.
            ("", "", "", "10.0.0.0/8", "172.16.0.0/16 172.16.0.0/24"),
            ("", "", "10.244.7.0/24", "10.0.0.0/8", "10.244.0.0/16 10.244.7.0/24"),
            ("10.8.0.0/14", "", "", "10.0.0.0/8", "10.8.0.0/14 10.8.0.0/24"),
            ("10.8.0.0/14", "", "10.244.0.0/24", "", "leave out --cluster-cidr"),
        ] {
            let ranges = AssignedRanges {
                cluster: cluster.parse().ok(),
                own: net(own),
                ..Default::default()
            };
            let cluster_cidr = network::cidr::DEFAULT_CLUSTER_CIDR;
            let kept = net(kept).map(|pod_cidr| PodNetwork {
                cluster_id: String::new(),
                cluster_cidr,
                pod_cidr,
                ipv6: None,
                home: None,
                directory: Default::default(),
            });
            let chosen = Choice(&ranges).choose(kept.as_ref(), net(route).as_slice());
            let chosen =
                chosen.map_or_else(|error| error.to_string(), |(all, own)| format!("{all} {own}"));
            assert!(chosen.contains(expected), "{ranges:?}, {kept:?}, {route}: {chosen}");
        }
    }

    #[test]
    fn a_route_above_or_below_takes_a_range() {
        let net = |text: &str| text.parse::<Ipv4Net>().expect("a literal network");
        let ours = net("10.244.0.0/16");
        for (route, taken) in [
            ("10.244.0.0/24", true),
            ("10.244.0.0/16", true),
            ("10.0.0.0/8", true),
            ("10.245.0.0/16", false),
            ("192.168.0.0/16", false),
        ] {
            assert_eq!(is_taken(ours, &[net("127.0.0.0/8"), net(route)]), taken, "{route}");
        }
    }
}
