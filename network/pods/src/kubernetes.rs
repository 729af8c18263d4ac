//! Leases as annotations of Nodes, and the configuration from a ConfigMap.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::order::Order;
use base::task::BoxFuture;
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
use crate::lease::{BACKEND_TYPE, Host, Lease, Peer};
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
    /// The node's address outside of its NAT, which WireGuard's peers use.
    pub external_ip: Option<std::net::Ipv4Addr>,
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
pub fn run(config: Config, cluster: Cluster, cancel: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(run_agent(config, cluster, cancel))
}

async fn run_agent(config: Config, cluster: Cluster, cancel: CancellationToken) {
    // Its caches end with this call, also after a panic.
    let cancel = cancel.child_token();
    let _caches = cancel.clone().drop_guard();
    let nodes = watch_nodes(&cluster.client, &cancel);
    let [flannel, calico] = [FLANNEL, CALICO].map(|place| match cluster.file {
        Some(_) => Cache::of([]),
        None => place.watch(&cluster.client, &cancel),
    });
    let registry = Nodes {
        cluster,
        role: &config.role,
        nodes,
        flannel,
        calico,
        is_synced: false,
        claims: Claims::default(),
        conf: InForce(None),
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
                "pod network: cannot list Nodes and the ConfigMap {FLANNEL} yet; check the connection \
                 to the API, and that this user may list and watch them"
            );
            all().await;
        }
    }

    /// The text of `net-conf.json`; `None` if there is neither a file nor a ConfigMap.
    fn text(&self) -> Option<Result<String, String>> {
        if let Some(path) = &self.cluster.file {
            return Some(base::textfile::read(path).map_err(|error| base::error::chain(&error)));
        }
        let calico = self.calico.list().pop().filter(|map| config_maps::text(map).is_some());
        let map = calico.or(self.flannel.list().pop())?;
        Some(config_maps::text(&map).ok_or_else(missing))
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
        let read = self.text().map(|text| NetConf::parse(&text?)?.for_node(subnet, subnet6));
        let mut conf = choose(&mut self.conf, self.role, &own, read, problems)?;
        if let Role::Kubelet { ipv6, .. } = self.role {
            conf.network6 = ipv6.map(|ranges| conf.network6.unwrap_or(ranges.cluster));
        }
        let ipv6 = conf.network6.zip(subnet6).map(|(cluster, node)| ipv6::Ranges { cluster, node });
        let external =
            self.cluster.external_ip.filter(|_| matches!(conf.backend, Backend::Wireguard(_)));
        let host = Host { ipv4: external.unwrap_or(host.ipv4), ..host };
        let lease = Lease::new(host, subnet, &conf, wireguard::public_key);
        if peer(&own).is_none_or(|published| published.lease != lease) {
            self.patch_status(json!({"metadata": {"annotations": lease.annotations()}})).await?;
        }
        let mut nodes = self.nodes.list();
        nodes.order_by_key(|node| {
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

fn missing() -> String {
    format!("missing from the ConfigMap {FLANNEL}")
}

/// The configuration to apply. Nodes that have just started must choose as those that have run for long:
/// without a ConfigMap it is vxlan, and with a faulty one the back end that the Node has published.
fn choose(
    in_force: &mut InForce,
    role: &Role,
    own: &Node,
    read: Option<Result<NetConf, String>>,
    problems: &mut Vec<String>,
) -> Result<NetConf, Error> {
    let default = match *role {
        Role::Kubelet { network, .. } => {
            in_force.0.get_or_insert_with(|| published(own, network));
            Some(NetConf::vxlan(network))
        }
        // Only a configuration tells a daemon the cluster's ranges.
        Role::Daemon { .. } => in_force.0.as_ref().map(|kept| {
            let mut default = NetConf::vxlan(kept.network);
            default.network6 = kept.network6;
            default
        }),
    };
    in_force.update(KEY, read.unwrap_or_else(|| default.ok_or_else(missing)), problems)
}

/// The back end in a Node's lease, with its default options; vxlan if it has none.
fn published(node: &Node, network: Ipv4Net) -> NetConf {
    let backend = node.metadata.annotations.as_ref().and_then(|all| all.get(BACKEND_TYPE));
    let text =
        backend.map(|name| json!({"Network": network.to_string(), "Backend": {"Type": name}}));
    text.and_then(|text| NetConf::parse(&text.to_string()).ok()).unwrap_or(NetConf::vxlan(network))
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

#[cfg(test)]
mod tests {
    use super::*;

    fn conf(backend: &str) -> Option<Result<NetConf, String>> {
        let text = json!({"Network": "10.244.0.0/16", "Backend": {"Type": backend}});
        Some(NetConf::parse(&text.to_string()))
    }

    #[test]
    fn a_node_that_restarts_chooses_the_back_end_of_one_that_runs() {
        let kubelet = Role::Kubelet {
            bridge: String::new(),
            subnet: "10.244.1.0/24".parse().unwrap(),
            network: "10.244.0.0/16".parse().unwrap(),
            ipv6: None,
            directory: PathBuf::new(),
        };
        let daemon = Role::Daemon { masquerades: false };
        let mut own = Node::default();
        own.metadata.annotations = Some([(BACKEND_TYPE.to_owned(), "calico".to_owned())].into());
        for (next, expected, faults) in
            [(None, "vxlan", 0), (Some("host-gw"), "host-gw", 0), (Some("mistyped"), "calico", 1)]
        {
            for (role, has_run) in [(&kubelet, true), (&kubelet, false), (&daemon, true)] {
                let (mut in_force, mut problems) = (InForce(None), Vec::new());
                if has_run {
                    choose(&mut in_force, role, &own, conf("calico"), &mut problems).unwrap();
                }
                let chosen =
                    choose(&mut in_force, role, &own, next.and_then(conf), &mut problems).unwrap();
                assert_eq!(chosen.backend.name(), expected, "{next:?}, {role:?}, {has_run}");
                assert_eq!(problems.len(), faults);
            }
        }
    }
}
