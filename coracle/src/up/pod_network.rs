//! Pod address range and bridge of a cluster, persisted in its data directory.
//!
//! Clusters on one host need distinct ranges, because the host has one routing table. A range is in use if
//! a route overlaps it, and the route of a cluster's range comes with its bridge. Therefore the bridge is
//! created at the start, not with the first pod, and choosing a range and creating the bridge happen under
//! a lock shared by all clusters of the host.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context;
use client::light::Node;
use ipnet::Ipv4Net;
use network::{Names, node_netns};
use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};

use crate::clean;

/// File of the network namespace, used as the lock: it is shared by exactly the processes that share
/// routes, is released with the process, and leaves no file behind.
const NAMESPACE: &str = "/proc/self/ns/net";
const FILE: &str = "network.json";

/// Chosen at the first start and persisted, so that pods that survive a crash keep their addresses.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct PodNetwork {
    /// Part of the names of this cluster's interfaces and cgroups.
    pub cluster_id: String,
    pub cluster_cidr: Ipv4Net,
    pub pod_cidr: Ipv4Net,
}

/// Pod ranges that the cluster's Nodes have (`spec.podCIDR`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AssignedRanges {
    /// This node's own, if it has been registered before or was given one.
    own: Option<Ipv4Net>,
    others: Vec<Ipv4Net>,
}

impl AssignedRanges {
    pub fn of(nodes: &[Node], own_name: &str) -> Self {
        let mut ranges = Self::default();
        for node in nodes {
            let range = node.spec.pod_cidr.as_deref().and_then(|text| text.parse().ok());
            match node.metadata.name.as_deref() == Some(own_name) {
                true => ranges.own = range,
                false => ranges.others.extend(range),
            }
        }
        ranges
    }

    /// The range of the whole cluster and this node's part of it.
    fn choose(&self, routes: &[Ipv4Net], start: usize) -> anyhow::Result<(Ipv4Net, Ipv4Net)> {
        if let Some(own) = self.own.filter(|own| !is_taken(*own, routes)) {
            let cluster = Ipv4Net::new(own.network(), own.prefix_len().min(16))?;
            return Ok((cluster.trunc(), own));
        }
        let cluster = network::choose_cluster_cidr(routes)?;
        let own = network::free_node_cidr(cluster, &self.others, start)
            .context("the chosen range of pod addresses has no room for a node")?;
        Ok((cluster, own))
    }
}

/// True if this runtime directory has a pod network already, which it then keeps.
pub fn has_pod_network(runtime_dir: &Path) -> bool {
    runtime_dir.join(FILE).exists()
}

impl PodNetwork {
    /// Returns the network of a data directory, with its bridge up.
    ///
    /// Chooses a new range if the persisted one was taken while the cluster was down.
    pub async fn claim(runtime_dir: &Path, assigned: &AssignedRanges) -> anyhow::Result<Self> {
        let path = runtime_dir.join(FILE);
        let kept = Self::read(runtime_dir)?;
        let own = kept.as_ref().map(|kept| kept.names().tag().to_owned());
        let locked = tokio::task::spawn_blocking(move || {
            let lock = lock_host()?;
            // Without root, the traces of other clusters are out of reach.
            let others = match node_netns::is_separate() {
                true => vec![],
                false => clean::survey(own.as_deref()),
            };
            anyhow::Ok((lock, others))
        });
        let (_lock, others) =
            locked.await.context("waiting for other clusters on this host was interrupted")??;
        clean::remove_dead(others).await;
        let chosen = match kept {
            Some(kept) if kept.is_usable().await? => kept,
            Some(kept) => Self::choose(kept.cluster_id, assigned).await?.written(&path)?,
            None => {
                let id = loop {
                    let id = format!("{:04x}", rand::random::<u16>());
                    if !clean::has_record(&id) {
                        break id;
                    }
                };
                Self::choose(id, assigned).await?.written(&path)?
            }
        };
        let record = clean::Record {
            runtime_dir: runtime_dir.to_owned(),
            pid: std::process::id(),
            network_namespace: clean::network_namespace(),
            temporary: runtime_dir.parent().is_some_and(super::is_temporary),
        };
        clean::hold_record(chosen.names().tag(), &record).await?;
        network::ensure_bridge(&Names::of(&chosen.cluster_id), chosen.pod_cidr)
            .await
            .context("cannot create the bridge of the pods")?;
        Ok(chosen)
    }

    /// The network of a runtime directory, if it has one.
    pub fn read(runtime_dir: &Path) -> anyhow::Result<Option<Self>> {
        let path = runtime_dir.join(FILE);
        match std::fs::read(&path) {
            Ok(text) => serde_json::from_slice(&text).map(Some).with_context(|| {
                format!(
                    "{} is damaged; remove it, and a new address range is chosen",
                    path.display()
                )
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// True if a start with this runtime directory may continue with the network of `names`.
    pub fn is_in(runtime_dir: &Path, names: &Names) -> bool {
        match Self::read(runtime_dir) {
            Ok(network) => network.is_some_and(|network| network.names() == *names),
            // Damaged or unreadable: its owner decides.
            Err(_) => true,
        }
    }

    pub fn names(&self) -> Names {
        Names::of(&self.cluster_id)
    }

    /// True if the bridge still exists, or no other route overlaps the range.
    async fn is_usable(&self) -> anyhow::Result<bool> {
        let names = Names::of(&self.cluster_id);
        if network::leftovers(&names).await?.links.contains(&names.bridge()) {
            return Ok(true);
        }
        Ok(!is_taken(self.cluster_cidr, &routes().await?))
    }

    async fn choose(cluster_id: String, assigned: &AssignedRanges) -> anyhow::Result<Self> {
        // Nodes that join at the same time do not see each other: a random start keeps them apart.
        let start = if assigned.others.is_empty() { 0 } else { rand::random::<u8>().into() };
        let (cluster_cidr, pod_cidr) = assigned.choose(&routes().await?, start)?;
        Ok(Self { cluster_id, cluster_cidr, pod_cidr })
    }

    fn written(self, path: &Path) -> anyhow::Result<Self> {
        certs::write_public(path, &serde_json::to_vec_pretty(&self)?)?;
        Ok(self)
    }
}

/// Removes the bridge after a failed start, unless it has pods that survived a crash. Errors are ignored:
/// the first failure is the one to report.
pub async fn release(names: &Names) {
    if let Ok(left) = network::leftovers(names).await
        && left.namespaces.is_empty()
        && left.links == [names.bridge()]
    {
        let _ = proxy::remove_leftovers(names).await;
        let _ = network::delete_link(&names.bridge()).await;
        clean::remove_record(names.tag());
    }
}

/// Removes the record of a cluster that has ended in order, unless it has left something.
pub async fn forget(runtime_dir: &Path) {
    if let Ok(Some(network)) = PodNetwork::read(runtime_dir) {
        clean::forget(&network.names(), runtime_dir).await;
    }
}

/// Waits for other clusters that are starting; each holds the lock for some milliseconds.
pub fn lock_host() -> anyhow::Result<File> {
    let file = File::open(NAMESPACE).with_context(|| format!("cannot open {NAMESPACE}"))?;
    flock(&file, FlockOperation::LockExclusive)
        .with_context(|| format!("cannot lock {NAMESPACE}"))?;
    Ok(file)
}

async fn routes() -> anyhow::Result<Vec<Ipv4Net>> {
    network::host_routes().await.context("cannot read this host's routes")
}

fn is_taken(cidr: Ipv4Net, routes: &[Ipv4Net]) -> bool {
    routes.iter().any(|route| cidr.contains(route) || route.contains(&cidr))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_joins_gets_its_own_range_or_a_free_one() {
        let nodes: Vec<Node> = serde_json::from_value(serde_json::json!([
            {"metadata": {"name": "a"}, "spec": {"podCIDR": "10.244.0.0/24"}},
            {"metadata": {"name": "b"}, "spec": {"podCIDR": "10.250.3.0/24"}},
            {"metadata": {"name": "c"}, "spec": {"podCIDR": "fd00::/64"}},
            {"metadata": {"name": "d"}},
        ]))
        .expect("nodes");
        let net = |text: &str| text.parse::<Ipv4Net>().expect("a literal network");
        for (name, routes, cluster, range) in [
            ("a", vec![], "10.244.0.0/16", "10.244.0.0/24"),
            ("b", vec![], "10.250.0.0/16", "10.250.3.0/24"),
            // This host uses the range for something else.
            ("b", vec![net("10.250.0.0/16")], "10.244.0.0/16", "10.244.1.0/24"),
            ("d", vec![], "10.244.0.0/16", "10.244.1.0/24"),
            ("new", vec![], "10.244.0.0/16", "10.244.1.0/24"),
        ] {
            let chosen = AssignedRanges::of(&nodes, name).choose(&routes, 0).expect("a range");
            assert_eq!(chosen, (net(cluster), net(range)), "{name}, routes {routes:?}");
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
