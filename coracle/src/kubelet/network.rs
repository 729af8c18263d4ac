//! The cluster's part in the network of a node that joins: its range, and the address of DNS.

use std::time::Duration;

use client::light::Node;
use controller_manager::CLUSTER_CIDR_ANNOTATION;
use ipnet::Ipv4Net;
use kube::api::{GetParams, ListParams, PostParams, Request};
use kube::{Api, Client};
use network::cidr::overlaps;
use pod_network::kubernetes::range_of;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::Options;
use crate::up::AssignedRanges;

/// Time for the controller manager to assign a range. One that assigns none must not keep the node out.
const RANGE_TIMEOUT: Duration = Duration::from_secs(30);
const RANGE_INTERVAL: Duration = Duration::from_millis(50);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The range of the Node, which is created if need be. A node that has pods in `kept` goes on with that
/// while the API is away, and if it has no Node and no other has that range.
pub async fn ranges(
    client: &Client,
    name: &str,
    options: &Options,
    kept: Option<Ipv4Net>,
) -> AssignedRanges {
    let mut ranges = AssignedRanges::default();
    let reason = match timeout(RANGE_TIMEOUT, ask(client, name, options, kept, &mut ranges)).await {
        Ok(Ok(())) => return ranges,
        Ok(Err(error)) => error.to_string(),
        Err(_) => "is the controller manager allocating node CIDRs?".to_owned(),
    };
    let instead =
        kept.map_or("a range that other hosts do not reach".to_owned(), |kept| kept.to_string());
    tracing::warn!("no spec.podCIDR for this node, so its pods get {instead}: {reason}");
    ranges
}

async fn ask(
    client: &Client,
    name: &str,
    options: &Options,
    kept: Option<Ipv4Net>,
    ranges: &mut AssignedRanges,
) -> kube::Result<()> {
    let nodes = Api::<Node>::all(client.clone());
    if nodes.get_opt(name).await?.is_none() {
        // Other control planes let a node read its own Node only.
        let others =
            nodes.list(&ListParams::default()).await.map(|list| list.items).unwrap_or_default();
        ranges.others = others.iter().filter_map(range_of).collect();
        let is_free = |kept: &Ipv4Net| !ranges.others.iter().any(|other| overlaps(other, kept));
        if kept.as_ref().is_some_and(is_free) {
            return Ok(());
        }
        create(client, name, options).await?;
    }
    loop {
        let node = nodes.get(name).await?;
        let annotations = node.metadata.annotations.as_ref();
        ranges.cluster = annotations.and_then(|all| all.get(CLUSTER_CIDR_ANNOTATION)?.parse().ok());
        ranges.own = range_of(&node);
        if ranges.own.is_some() {
            return Ok(());
        }
        tokio::time::sleep(RANGE_INTERVAL).await;
    }
}

/// Without a status, so that no pod comes before the kubelet runs. Taints can be set only now.
async fn create(client: &Client, name: &str, options: &Options) -> kube::Result<()> {
    let spec = json!({"taints": options.register_with_taints});
    let node =
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": spec});
    let request =
        Request::new("/api/v1/nodes").create(&PostParams::default(), node.to_string().into_bytes());
    client.request_text(request.map_err(kube::Error::BuildRequest)?).await.map(drop)
}

/// The address of the Service `kube-dns`, if this host can use it. It is remembered for a start at which
/// the API is away.
pub async fn cluster_dns(client: &Client, options: &Options) -> Option<std::net::IpAddr> {
    let path = options.root_dir.join("cluster-dns");
    let request = Request::new("/api/v1/namespaces/kube-system/services")
        .get("kube-dns", &GetParams::default());
    let service = match timeout(REQUEST_TIMEOUT, client.request::<Value>(request.ok()?)).await {
        Ok(Ok(service)) => service,
        Ok(Err(kube::Error::Api(status))) if status.code == 404 => Value::Null,
        Ok(Err(_)) | Err(_) => return textfile::read(&path).ok()?.parse().ok(),
    };
    let is_reachable =
        service["metadata"]["annotations"][dns::addon::HOST_LOCAL_ANNOTATION] != "true";
    let address =
        service["spec"]["clusterIP"].as_str().filter(|_| is_reachable).unwrap_or_default();
    if let Err(error) = certs::write_public(&path, address.as_bytes()) {
        tracing::warn!(%error, "the address of the cluster's DNS is not remembered");
    }
    address.parse().ok()
}
