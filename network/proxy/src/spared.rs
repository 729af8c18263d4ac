//! The addresses within the range of Services that stay with the host's network.

use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use kube::api::{Api, ListParams};
use network::{cidr, needed, node_netns};

use crate::views::Service;

/// Each costs up to 20 routes in the default range. Name servers and proxies come before the peers of connections.
const MAX_ADDRESSES: usize = 32;
/// The API may lack its quorum, and the node has to start all the same.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Those on which the host depends, unless they are Services: a host may well use the cluster's own DNS.
pub async fn addresses(client: &kube::Client, ranges: &[IpNet]) -> Vec<IpAddr> {
    // Without root, the node's routes are not the host's.
    if node_netns::is_separate() {
        return Vec::new();
    }
    let mut candidates = needed::all();
    candidates.retain(|one| {
        ranges.iter().any(|range| {
            range.contains(&one.address) && !cidr::is_built_in_service(*range, one.address)
        })
    });
    candidates.truncate(MAX_ADDRESSES);
    let lookups = candidates.iter().map(|one| is_service(client, one.address));
    let answers = futures::future::join_all(lookups).await;
    let mut spared = Vec::new();
    for (one, is_service) in candidates.iter().zip(answers) {
        match is_service {
            Some(true) => continue,
            Some(false) => tracing::info!(
                "this host's {one} lies in the range of Services, and keeps its route"
            ),
            None => tracing::warn!(
                "this host's {one} keeps its route, because the API does not tell whether it is a Service; if it is \
                 one, restart this node"
            ),
        }
        spared.push(one.address);
    }
    spared
}

/// `None` if the API does not answer.
async fn is_service(client: &kube::Client, address: IpAddr) -> Option<bool> {
    let services = Api::<Service>::all(client.clone());
    let selector = ListParams::default().fields(&format!("spec.clusterIP={address}"));
    let found = tokio::time::timeout(LOOKUP_TIMEOUT, services.list(&selector)).await;
    Some(!found.ok()?.ok()?.items.is_empty())
}
