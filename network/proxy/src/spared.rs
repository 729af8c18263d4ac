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
    let mut spared = Vec::new();
    for one in candidates.into_iter().take(MAX_ADDRESSES) {
        if !is_service(client, one.address).await {
            tracing::info!("this host's {one} lies in the range of Services, and keeps its route");
            spared.push(one.address);
        }
    }
    spared
}

async fn is_service(client: &kube::Client, address: IpAddr) -> bool {
    let services = Api::<Service>::all(client.clone());
    let selector = ListParams::default().fields(&format!("spec.clusterIP={address}"));
    let found = tokio::time::timeout(LOOKUP_TIMEOUT, services.list(&selector)).await;
    matches!(found, Ok(Ok(list)) if !list.items.is_empty())
}
