//! Controller that assigns the first free range.

use std::collections::BTreeSet;

use client::light::Node;
use client::{Delta, EventRecorder, EventType, WorkQueue};
use ipnet::IpNet;
use kube::api::{ListParams, Patch};
use kube::{Api, Client};
use serde_json::json;
use tokio::sync::watch;

use super::PodRanges;
use crate::context::{Context, reconcile_all};
use crate::error::{Result, failed, is_not_found};
use crate::objects::Light;
use crate::write;

/// Tells a node the range of the whole cluster, within which it does not masquerade.
pub const CLUSTER_CIDR_ANNOTATION: &str = "coracle.io/cluster-cidr";
pub const IPV6_CIDR_ANNOTATION: &str = "coracle.io/cluster-cidr-ipv6";
/// Further ranges that a node has claimed for itself, separated by commas.
const BLOCKS_ANNOTATION: &str = "coracle.io/pod-blocks";
/// As in the pod network, which ignores further ones.
const MAX_BLOCKS: usize = 32;

const CONTROLLER: &str = "node-controller";

/// Runs until cancelled, from the moment at which the cluster's range is known.
pub async fn run(context: Context, mut cluster: watch::Receiver<Option<PodRanges>>) {
    let Ok(Some(cluster)) = cluster.wait_for(Option::is_some).await.map(|known| *known) else {
        return;
    };
    let (client, events) = (context.client(CONTROLLER), context.recorder(CONTROLLER));
    let (queue, nodes) = (WorkQueue::default(), context.caches.nodes);
    let changed = queue.clone();
    nodes.on_change(move |delta: &Delta<Node>| {
        // A deletion may free a range for a node that waits.
        if !matches!(delta, Delta::Updated { old, new } if old.uid() == new.uid()) {
            changed.add(client::ObjectKey::cluster("pod-ranges"));
        }
    });
    reconcile_all(queue, 1, context.cancel, |_| async {
        match nodes.list().iter().any(|node| needs_range(node)) {
            true => assign(&client, &events, cluster).await,
            false => Ok(()),
        }
    })
    .await;
}

fn needs_range(node: &Node) -> bool {
    node.spec.pod_cidr.as_deref().is_none_or(str::is_empty)
}

/// Lists from the server: a cache that lags behind the last assignment would give its range twice.
async fn assign(client: &Client, events: &EventRecorder, cluster: PodRanges) -> Result<()> {
    let listed = Api::<Node>::all(client.clone()).list(&ListParams::default()).await;
    let nodes = listed.map_err(failed(|| "list Nodes".to_owned()))?.items;
    for (node, ranges) in plan(cluster, &nodes) {
        let Some(ranges) = ranges else {
            let message = format!("no range of {cluster} is free: delete Nodes that are gone");
            events.event(node, EventType::Warning, "CIDRNotAvailable", message);
            continue;
        };
        let range = ranges[0];
        let patch = Patch::Merge(json!({
            "metadata": {"annotations": {CLUSTER_CIDR_ANNOTATION: cluster.ipv4, IPV6_CIDR_ANNOTATION: cluster.ipv6}},
            "spec": {"podCIDR": range, "podCIDRs": ranges},
        }));
        match write::patch::<Node>(client, "", node.name(), &patch).await {
            Err(error) if is_not_found(&error) => {}
            patched => {
                drop(patched.map_err(failed(|| format!("give {range} to Node {}", node.name())))?)
            }
        }
    }
    Ok(())
}

/// Each Node that needs a range, with the one that it gets.
fn plan(cluster: PodRanges, nodes: &[Node]) -> Vec<(&Node, Option<Vec<IpNet>>)> {
    let mut taken = BTreeSet::<IpNet>::new();
    for node in nodes {
        let ranges = node.spec.pod_cidr.iter().chain(&node.spec.pod_cidrs);
        taken.extend(ranges.flat_map(|text| text.parse::<IpNet>()));
        let list = node.metadata.annotations.as_ref().and_then(|all| all.get(BLOCKS_ANNOTATION));
        let blocks = list
            .map_or("", String::as_str)
            .split(',')
            .take(MAX_BLOCKS)
            .flat_map(str::parse::<IpNet>);
        taken.extend(blocks.filter(|block| block.prefix_len() >= cluster.node_prefix_len));
    }
    let is_free =
        |range: &IpNet| !taken.iter().any(|other| other.contains(range) || range.contains(other));
    let mut free = cluster.of_nodes().filter(|ranges| ranges.iter().all(is_free));
    nodes.iter().filter(|node| needs_range(node)).map(|node| (node, free.next())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_in_use_are_skipped_until_none_is_left() {
        let nodes = ["", "10.0.0.0/22", "", "10.0.5.128/25", "fd00::/64", "", "10.9.4.0/24", ""]
            .map(|range| {
                let mut node = Node::default();
                node.spec.pod_cidr = (!range.is_empty()).then(|| range.into());
                node
            });
        let planned = plan("10.0.0.0/21".parse().expect("a range"), &nodes);
        let ranges: Vec<_> =
            planned.into_iter().map(|(_, ranges)| ranges.unwrap_or_default()).collect();
        assert_eq!(format!("{ranges:?}"), "[[10.0.4.0/24], [10.0.6.0/24], [10.0.7.0/24], []]");
    }
}
