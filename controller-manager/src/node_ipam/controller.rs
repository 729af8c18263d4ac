//! Controller that assigns the first free range.

use std::collections::BTreeSet;
use std::time::Duration;

use client::Delta;
use client::light::Node;
use ipnet::IpNet;
use serde_json::json;
use tokio::sync::watch;

use super::PodRanges;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Requeue, Session, Sweeper, pace};

/// Tells a node the range of the whole cluster, within which it does not masquerade.
pub const CLUSTER_CIDR_ANNOTATION: &str = "coracle.io/cluster-cidr";
pub const IPV6_CIDR_ANNOTATION: &str = "coracle.io/cluster-cidr-ipv6";
/// Further ranges that a node has claimed for itself, separated by commas.
const BLOCKS_ANNOTATION: &str = "coracle.io/pod-blocks";
/// As in the pod network, which ignores further ones.
const MAX_BLOCKS: usize = 32;

/// Runs until cancelled, from the moment at which the cluster's range is known.
pub async fn run(context: Context, mut cluster: watch::Receiver<Option<PodRanges>>) {
    let Ok(Some(cluster)) = cluster.wait_for(Option::is_some).await.map(|known| *known) else {
        return;
    };
    let controller = Controller::new(&context, Assigner(cluster)).watches::<Node>(|delta, api| {
        // A deletion may free a range for a node that waits.
        if !matches!(delta, Delta::Updated { .. }) {
            api.queue_sweep(Duration::ZERO);
        }
    });
    controller.run_sweeps().await;
}

fn needs_range(node: &Node) -> bool {
    node.spec.pod_cidr.as_deref().is_none_or(str::is_empty)
}

struct Assigner(PodRanges);

impl Sweeper for Assigner {
    const ACCOUNT: &'static str = "node-controller";

    async fn sweep(&self, api: &Session) -> Result<Requeue> {
        if api.cache::<Node>().matching(needs_range).is_empty() {
            return Ok(None);
        }
        // Read live: the cache may lack a range that a node has claimed, or a write that timed out.
        let (cluster, nodes) = (self.0, api.objects::<Node>("").list().await?);
        for (node, ranges) in plan(cluster, &nodes) {
            let Some(ranges) = ranges else {
                let message = format!("no range of {cluster} is free: delete Nodes that are gone");
                api.warning(node, "CIDRNotAvailable", &message);
                continue;
            };
            let annotations =
                json!({CLUSTER_CIDR_ANNOTATION: cluster.ipv4, IPV6_CIDR_ANNOTATION: cluster.ipv6});
            let spec = json!({"podCIDR": ranges[0], "podCIDRs": ranges});
            api.merge(node, json!({"metadata": {"annotations": annotations}, "spec": spec}))
                .await?;
        }
        pace(nodes.len()).await;
        Ok(None)
    }
}

/// Each Node that needs a range, with the one that it gets.
fn plan(cluster: PodRanges, nodes: &[Node]) -> Vec<(&Node, Option<Vec<IpNet>>)> {
    let mut taken = BTreeSet::<IpNet>::new();
    for node in nodes {
        let ranges = node.spec.pod_cidr.iter().chain(&node.spec.pod_cidrs);
        taken.extend(ranges.flat_map(|text| text.parse::<IpNet>()).map(|net| net.trunc()));
        let list = node.metadata.annotations.as_ref().and_then(|all| all.get(BLOCKS_ANNOTATION));
        let blocks = list
            .map_or("", String::as_str)
            .split(',')
            .take(MAX_BLOCKS)
            .flat_map(str::parse::<IpNet>);
        taken.extend(
            blocks
                .filter(|block| block.prefix_len() >= cluster.node_prefix_len)
                .map(|net| net.trunc()),
        );
    }
    // The set is ordered by address and then by length, so ranges within another follow it.
    let is_free = |range: &IpNet| {
        let mut wider = std::iter::successors(range.supernet(), IpNet::supernet);
        taken.range(*range..).next().is_none_or(|next| !range.contains(next))
            && !wider.any(|wider| taken.contains(&wider))
    };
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
