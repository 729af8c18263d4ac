//! Leases as annotations of Nodes, and the configuration from the ConfigMap `kube-flannel-cfg`.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use client::cache::Config as Selection;
use client::light::Node;
use client::{Cache, Delta};
use ipnet::Ipv4Net;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::agent::{self, Registry};
use crate::lease::{Lease, Peer};
use crate::net_conf::{InForce, NetConf};
use crate::plan::View;
use crate::{Config, Error, Role};

pub(crate) const NAMESPACE: &str = "kube-flannel";
pub(crate) const CONFIG_MAP: &str = "kube-flannel-cfg";
pub(crate) const KEY: &str = "net-conf.json";
/// Time for the first lists, after which the log tells what is awaited.
const SYNC_NOTICE: Duration = Duration::from_secs(20);

pub struct Cluster {
    pub client: Client,
    pub node_name: String,
    /// `net-conf.json`, in place of the ConfigMap.
    pub file: Option<PathBuf>,
}

struct Nodes<'a> {
    cluster: Cluster,
    role: &'a Role,
    nodes: Cache<Node>,
    config_maps: Cache<ConfigMap>,
    conf: InForce,
}

/// Runs until `cancel`.
pub async fn run(config: Config, cluster: Cluster, cancel: CancellationToken) {
    let nodes = watch_nodes(&cluster.client, &cancel);
    let selection = Selection::fields(&format!("metadata.name={CONFIG_MAP}"));
    let config_maps = match cluster.file {
        Some(_) => Cache::of([]),
        None => Cache::start(
            Api::namespaced(cluster.client.clone(), NAMESPACE),
            selection,
            cancel.clone(),
        ),
    };
    let conf = InForce(match config.role {
        Role::Kubelet { network, .. } => Some(NetConf::vxlan(network)),
        Role::Daemon { .. } => None,
    });
    let registry = Nodes { cluster, role: &config.role, nodes, config_maps, conf };
    let changed = registry.changes();
    agent::run(&config, registry, changed, &cancel).await;
}

pub(crate) fn watch_nodes(client: &Client, cancel: &CancellationToken) -> Cache<Node> {
    Cache::start_pruned(
        Api::all(client.clone()),
        Selection::default(),
        cancel.clone(),
        |node: &mut Node| {
            let mut conditions = std::mem::take(&mut node.status).conditions;
            conditions.retain(|condition| condition.type_.contains("Network"));
            (node.status.conditions, node.metadata.labels) = (conditions, None);
        },
    )
}

/// The IPv4 range of a Node.
pub fn range_of(node: &Node) -> Option<Ipv4Net> {
    let mut ranges = node.spec.pod_cidr.iter().chain(&node.spec.pod_cidrs);
    ranges.find_map(|text| text.parse::<Ipv4Net>().ok()).map(|range| range.trunc())
}

pub(crate) fn peer(node: &Node) -> Option<Peer> {
    let lease = Lease::of_annotations(node.metadata.annotations.as_ref())?;
    Some(Peer { name: node.metadata.name.clone()?, subnet: range_of(node)?, lease })
}

impl Nodes<'_> {
    fn changes(&self) -> Arc<Notify> {
        let changed = Arc::new(Notify::new());
        let (notify, own) = (changed.clone(), Some(self.cluster.node_name.clone()));
        self.nodes.on_change(move |delta| {
            let is_same = matches!(delta, Delta::Updated { old, new }
                if old.metadata.annotations == new.metadata.annotations && range_of(old) == range_of(new));
            if !is_same || delta.object().metadata.name == own {
                notify.notify_one();
            }
        });
        let notify = changed.clone();
        self.config_maps.on_change(move |_| notify.notify_one());
        changed
    }

    async fn synced(&self) {
        let both = || async { tokio::join!(self.nodes.synced(), self.config_maps.synced()) };
        if tokio::time::timeout(SYNC_NOTICE, both()).await.is_err() {
            tracing::warn!(
                "pod network: cannot list Nodes and the ConfigMap {NAMESPACE}/{CONFIG_MAP} yet; check the way \
                 to the API, and that this user may list and watch them"
            );
            both().await;
        }
    }

    fn net_conf(&mut self, subnet: Ipv4Net, problems: &mut Vec<String>) -> Result<NetConf, Error> {
        let text = match (
            &self.cluster.file,
            self.config_maps.find(NAMESPACE, CONFIG_MAP),
            &self.conf.0,
        ) {
            (Some(path), ..) => textfile::read(path).map_err(|error| error.to_string()),
            (None, None, Some(kept)) => return Ok(kept.clone()),
            (None, map, _) => map
                .and_then(|map| map.data.as_ref()?.get(KEY).cloned())
                .ok_or_else(|| format!("missing from the ConfigMap {NAMESPACE}/{CONFIG_MAP}")),
        };
        self.conf.update(
            KEY,
            text.and_then(|text| NetConf::parse(&text)?.for_node(subnet)),
            problems,
        )
    }

    /// flannel's role allows no other write than this, which takes annotations too.
    async fn patch_status(&self, patch: Value) -> Result<(), Error> {
        let (nodes, patch) =
            (Api::<Node>::all(self.cluster.client.clone()), Patch::Strategic(patch));
        nodes
            .patch_status(&self.cluster.node_name, &PatchParams::default(), &patch)
            .await
            .map_err(Box::new)?;
        Ok(())
    }
}

impl Registry for Nodes<'_> {
    async fn exchange(
        &mut self,
        public_ip: Ipv4Addr,
        problems: &mut Vec<String>,
    ) -> Result<View, Error> {
        self.synced().await;
        let name = self.cluster.node_name.clone();
        let own = self.nodes.find("", &name).unwrap_or_default();
        let subnet = range_of(&own).ok_or_else(|| Error::NoRange(name.clone()))?;
        if let Role::Kubelet { subnet: used, .. } = *self.role
            && used != subnet
        {
            return Err(Error::OtherRange { used, assigned: subnet });
        }
        let conf = self.net_conf(subnet, problems)?;
        let lease = Lease::new(public_ip, subnet, conf.backend);
        if peer(&own).is_none_or(|published| published.lease != lease) {
            self.patch_status(json!({"metadata": {"annotations": lease.annotations()}})).await?;
        }
        let mut nodes = self.nodes.list();
        nodes.sort_by_cached_key(|node| {
            (node.metadata.creation_timestamp.clone(), node.metadata.name.clone())
        });
        let peers =
            nodes.iter().filter_map(|node| peer(node)).filter(|peer| peer.name != name).collect();
        Ok(View { conf, subnet, peers })
    }

    /// Problems have a condition of their own: `NetworkUnavailable` would keep pods off a node that only
    /// fails to reach one other.
    async fn report(&self, is_up: bool, problems: &[String]) -> Result<(), Error> {
        let Some(node) = self.nodes.find("", &self.cluster.node_name) else { return Ok(()) };
        let text = problems.join(". ");
        let health = match problems {
            [] => [
                "PodNetworkProblem",
                "False",
                "RoutesInstalled",
                "this node has routes to all others",
            ],
            _ => ["PodNetworkProblem", "True", "NotAsConfigured", text.as_str()],
        };
        let available =
            ["NetworkUnavailable", "False", "FlannelIsUp", "the pod network is up on this node"];
        let wanted = [health].into_iter().chain(is_up.then_some(available));
        let changes: Vec<_> = wanted.filter_map(|condition| change(&node, condition)).collect();
        match changes.is_empty() {
            true => Ok(()),
            false => self.patch_status(json!({"status": {"conditions": changes}})).await,
        }
    }
}

/// The patch of one condition, unless the Node has it.
fn change(node: &Node, [kind, status, reason, message]: [&str; 4]) -> Option<Value> {
    let known =
        node.status.conditions.iter().find(|known| known.type_ == kind && known.status == status);
    let now = format!("{:.0}", jiff::Timestamp::now());
    let mut condition = json!({"type": kind, "status": status, "reason": reason, "message": message, "lastHeartbeatTime": now});
    if known.is_none() {
        condition["lastTransitionTime"] = json!(now);
    }
    known.is_none_or(|known| known.message.as_deref() != Some(message)).then_some(condition)
}
