//! The names of the nodes, in the key `NodeHosts` of the ConfigMap `coredns`, where k3s has them.
//!
//! One server writes the key, so that no DNS server has to watch the Nodes, and a stock CoreDNS can read it too.

use std::net::IpAddr;
use std::sync::Arc;

use base::order::Order;
use client::Cache;
use client::backoff::Backoff;
use client::light::{ConfigMap, Node};
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use serde_json::json;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::objects::{CONFIG_MAP_NAME, NAMESPACE};
use super::publish::{Publication, RETRY};
use super::watch::{named, subscribe};
use crate::files::NODE_HOSTS;

/// Ends the lines that go with their Node. Other lines are the user's.
const MARK: &str = " # node";

/// Never returns.
pub async fn maintain(mut config: Publication) {
    let caches = CancellationToken::new().drop_guard();
    let stop = caches.token();
    let config_maps: Cache<ConfigMap> = named(&config.writer, CONFIG_MAP_NAME, stop);
    let nodes: Cache<Node> =
        Cache::start(Api::all(config.writer.clone()), Default::default(), stop.clone());
    let changed = Arc::new(Notify::new());
    subscribe(&config_maps, changed.clone()).await;
    let notifier = changed.clone();
    nodes.on_change(move |_| notifier.notify_one());
    nodes.synced().await;
    let mut backoff = Backoff::new(RETRY);
    loop {
        let written = match config_maps.find(NAMESPACE, CONFIG_MAP_NAME) {
            Some(map) if config.is_first() => write(&config.writer, &map, &nodes.list()).await,
            Some(_) | None => Ok(()),
        };
        match &written {
            Ok(()) => backoff.reset(),
            Err(error) => tracing::warn!(
                "cannot write the nodes' names to the ConfigMap {NAMESPACE}/{CONFIG_MAP_NAME}: {error}"
            ),
        }
        tokio::select! {
            () = changed.notified() => {}
            Ok(()) = config.replicas.changed() => {}
            () = async { tokio::time::sleep(backoff.next(rand::random())).await }, if written.is_err() => {}
        }
    }
}

/// A conflict means that the cache lags; its next change brings another round.
async fn write(client: &Client, map: &ConfigMap, nodes: &[Arc<Node>]) -> kube::Result<()> {
    let present = map.data.get(NODE_HOSTS).map_or("", String::as_str);
    let wanted = with_nodes(present, nodes);
    if wanted == present {
        return Ok(());
    }
    let patch = Patch::Merge(json!({
        "metadata": {"resourceVersion": map.metadata.resource_version},
        "data": {NODE_HOSTS: wanted},
    }));
    let api = Api::<ConfigMap>::namespaced(client.clone(), NAMESPACE);
    match api.patch(CONFIG_MAP_NAME, &PatchParams::default(), &patch).await {
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(()),
        written => written.map(drop),
    }
}

/// The user's lines, and one for each internal address of a Node. That also replaces an unmarked line with only
/// the Node's name, as k3s has left it.
fn with_nodes(present: &str, nodes: &[Arc<Node>]) -> String {
    let mut entries: Vec<(&str, IpAddr)> = Vec::new();
    for node in nodes {
        let name = node.metadata.name.as_deref().unwrap_or_default();
        let internal = node.status.addresses.iter().filter(|one| one.type_ == "InternalIP");
        entries.extend(internal.filter_map(|one| Some((name, one.address.parse().ok()?))));
    }
    entries.order();
    let is_replaced = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        line.ends_with(MARK)
            || matches!(words[..], [_, name] if entries.iter().any(|(node, _)| *node == name))
    };
    let kept = present.lines().filter(|line| !is_replaced(line)).map(|line| format!("{line}\n"));
    kept.chain(entries.iter().map(|(name, address)| format!("{address} {name}{MARK}\n"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, internal: &str) -> Arc<Node> {
        let addresses = json!([
            {"type": "ExternalIP", "address": "203.0.113.1"},
            {"type": "InternalIP", "address": internal},
        ]);
        let node =
            json!({"metadata": {"name": name}, "spec": {}, "status": {"addresses": addresses}});
        Arc::new(serde_json::from_str(&node.to_string()).unwrap())
    }

    #[test]
    fn lines_follow_the_nodes_and_the_users_stay() {
        let nodes = [node("two", "2001:db8::2"), node("one", "192.0.2.1"), node("odd", "a b")];
        let present = "192.0.2.8 one\n192.0.2.9 gone # node\n192.0.2.7 nas";
        let wanted = "192.0.2.7 nas\n192.0.2.1 one # node\n2001:db8::2 two # node\n";
        assert_eq!(with_nodes(present, &nodes), wanted);
        assert_eq!(with_nodes(wanted, &nodes), wanted);
    }
}
