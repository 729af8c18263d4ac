//! Leases as annotations of Nodes, and the configuration from a ConfigMap.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use client::cache::Config as Selection;
use client::light::{ConfigMap, Node};
use client::{Cache, Delta};
use ipnet::{Ipv4Net, Ipv6Net};
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use network::ipv6;
use network::overlay::wireguard;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::agent::{self, Registry};
use crate::blocks::{self, Claims, Pool};
use crate::config_maps::{self, CALICO, FLANNEL, KEY};
use crate::lease::{Host, Lease, Peer};
use crate::net_conf::{Backend, InForce, NetConf};
use crate::plan::View;
use crate::{Config, Error, Role};

/// Pause between questions whether a ConfigMap that has not been listed may be read.
const ACCESS_PAUSE: Duration = Duration::from_millis(500);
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
    flannel: Cache<ConfigMap>,
    calico: Cache<ConfigMap>,
    is_synced: bool,
    claims: Claims,
    conf: InForce,
}

/// Runs until `cancel`.
pub async fn run(config: Config, cluster: Cluster, cancel: CancellationToken) {
    // Its caches end with this call, also after a panic.
    let cancel = cancel.child_token();
    let _caches = cancel.clone().drop_guard();
    let nodes = watch_nodes(&cluster.client, &cancel);
    let [flannel, calico] = [FLANNEL, CALICO].map(|place| match cluster.file {
        Some(_) => Cache::of([]),
        None => place.watch(&cluster.client, &cancel),
    });
    let conf = InForce(match config.role {
        Role::Kubelet { network, .. } => Some(NetConf::vxlan(network)),
        Role::Daemon { .. } => None,
    });
    let registry = Nodes {
        cluster,
        role: &config.role,
        nodes,
        flannel,
        calico,
        is_synced: false,
        claims: Claims::default(),
        conf,
    };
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

/// The IPv6 range of a Node.
pub fn ipv6_range_of(node: &Node) -> Option<Ipv6Net> {
    node.spec.pod_cidrs.iter().find_map(|text| Some(text.parse::<Ipv6Net>().ok()?.trunc()))
}

pub(crate) fn peer(node: &Node) -> Option<Peer> {
    let lease = Lease::of_annotations(node.metadata.annotations.as_ref())?;
    Some(Peer {
        name: node.metadata.name.clone()?,
        subnet: range_of(node)?,
        subnet6: ipv6_range_of(node),
        blocks: blocks::of(node),
        lease,
    })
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
        for cache in [&self.flannel, &self.calico] {
            let notify = changed.clone();
            cache.on_change(move |_| notify.notify_one());
        }
        changed
    }

    async fn synced(&self) {
        // Older and stock control planes do not let a node read Calico's ConfigMap.
        let calico = || async {
            while tokio::time::timeout(ACCESS_PAUSE, self.calico.synced()).await.is_err()
                && CALICO.status(&self.cluster.client).await != Some(403)
            {}
        };
        let all = || async { tokio::join!(self.nodes.synced(), self.flannel.synced(), calico()) };
        if tokio::time::timeout(SYNC_NOTICE, all()).await.is_err() {
            tracing::warn!(
                "pod network: cannot list Nodes and the ConfigMap {FLANNEL} yet; check the way \
                 to the API, and that this user may list and watch them"
            );
            all().await;
        }
    }

    fn net_conf(
        &mut self,
        subnet: Ipv4Net,
        subnet6: Option<Ipv6Net>,
        problems: &mut Vec<String>,
    ) -> Result<NetConf, Error> {
        let calico = self.calico.list().pop().filter(|map| config_maps::text(map).is_some());
        let text = match (&self.cluster.file, calico.or(self.flannel.list().pop()), &self.conf.0) {
            (Some(path), ..) => {
                base::textfile::read(path).map_err(|error| base::error::chain(&error))
            }
            (None, None, Some(kept)) => return Ok(kept.clone()),
            (None, map, _) => map
                .and_then(|map| config_maps::text(&map))
                .ok_or_else(|| format!("missing from the ConfigMap {FLANNEL}")),
        };
        let read = text.and_then(|text| NetConf::parse(&text)?.for_node(subnet, subnet6));
        self.conf.update(KEY, read, problems)
    }

    /// Only a kubelet has further blocks: the CNI plug-in keeps to the node's range.
    async fn claim_blocks(&mut self, pool: Pool, problems: &mut Vec<String>) -> Result<(), Error> {
        let Role::Kubelet { directory, .. } = self.role else { return Ok(()) };
        let claims = self.claims.update(directory, &pool, problems)?;
        if claims == pool.published {
            return Ok(());
        }
        let list = Vec::from_iter(claims.iter().map(Ipv4Net::to_string)).join(",");
        self.patch_status(json!({"metadata": {"annotations": {blocks::ANNOTATION: list}}})).await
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
    async fn exchange(&mut self, host: Host, problems: &mut Vec<String>) -> Result<View, Error> {
        if !self.is_synced {
            self.synced().await;
            self.is_synced = true;
        }
        let name = self.cluster.node_name.clone();
        let own = self.nodes.find("", &name).unwrap_or_default();
        let subnet = range_of(&own).ok_or_else(|| Error::NoRange(name.clone()))?;
        if let Role::Kubelet { subnet: used, .. } = *self.role
            && used != subnet
        {
            return Err(Error::OtherRange { used, assigned: subnet });
        }
        let subnet6 = ipv6_range_of(&own);
        let mut conf = self.net_conf(subnet, subnet6, problems)?;
        if let Role::Kubelet { ipv6, .. } = self.role {
            conf.network6 = ipv6.map(|ranges| conf.network6.unwrap_or(ranges.cluster));
        }
        let ipv6 = conf.network6.zip(subnet6).map(|(cluster, node)| ipv6::Ranges { cluster, node });
        let lease = Lease::new(host, subnet, &conf, wireguard::public_key);
        if peer(&own).is_none_or(|published| published.lease != lease) {
            self.patch_status(json!({"metadata": {"annotations": lease.annotations()}})).await?;
        }
        let mut nodes = self.nodes.list();
        nodes.sort_by_cached_key(|node| {
            (node.metadata.creation_timestamp.clone(), node.metadata.name.clone())
        });
        nodes.retain(|node| node.metadata.name != own.metadata.name);
        let pool = Pool {
            network: conf.network,
            subnet,
            published: blocks::of(&own),
            taken: nodes
                .iter()
                .flat_map(|node| range_of(node).into_iter().chain(blocks::of(node)))
                .collect(),
            grows: matches!(conf.backend, Backend::Calico { .. }),
        };
        self.claim_blocks(pool, problems).await?;
        let peers = nodes.iter().filter_map(|node| peer(node)).collect();
        Ok(View { conf, name, subnet, ipv6, blocks: self.claims.held.clone(), peers })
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
