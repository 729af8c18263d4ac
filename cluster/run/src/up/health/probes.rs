//! A server's probes of the other nodes: their kubelets, their pod networks and their clocks.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Context;
use axum::http::Request;
use certs::cluster::validity_of_pem;
use futures::future::join_all;
use jiff::Timestamp;
use kubelet_lite::server::pod_network::reaches;
use local::health::{FailedOrder, NodeProbe, Probes};
use local::kubernetes::{elements, text};
use proxy::https::acme;
use serde_json::Value;
use tokio::time::timeout;

use super::files::certificate;
use super::pairs::{self, Peer};

const MAX_NODES: usize = 100;
/// Time for the list of nodes, and again for each of two probes. It allows for one lost packet.
const TIMEOUT: Duration = Duration::from_millis(1500);
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
const NETWORK: &str = "the network between nodes";

pub async fn run(admin: &kube::Client, own: &str) -> Probes {
    let mut probes = Probes { from: own.to_owned(), ..Probes::default() };
    let (probed, orders) = tokio::join!(probe_nodes(admin, &mut probes), failed_orders(admin));
    if let Err(error) = probed {
        probes.skipped.insert(NETWORK.to_owned(), format!("{error:#}"));
    }
    match orders {
        Ok(orders) => probes.failed_orders = orders,
        Err(error) => {
            probes.skipped.insert("certificates by ACME".to_owned(), format!("{error:#}"));
        }
    }
    probes
}

async fn probe_nodes(admin: &kube::Client, probes: &mut Probes) -> anyhow::Result<()> {
    let list = get(admin, format!("/api/v1/nodes?limit={MAX_NODES}")).await?;
    let real = elements(&list["items"]).iter().filter(|node| is_ready_and_real(node));
    let (own, others): (Vec<&Value>, Vec<&Value>) =
        real.partition(|node| text(node, "/metadata/name") == probes.from);
    let source = own.first().and_then(|node| gateway(node));
    let mut pending = Vec::new();
    let mut peers = Vec::new();
    for node in &others {
        if let Some(gateway) = gateway(node) {
            peers.push(Peer { name: text(node, "/metadata/name").to_owned(), gateway });
        }
        pending.push(confirmed_probe(admin, node, source));
    }
    let (nodes, outcomes) = tokio::join!(join_all(pending), pairs::probe(admin, &peers));
    probes.nodes = nodes;
    pairs::record(probes, &peers, outcomes);
    if !others.is_empty() && !text(&list, "/metadata/continue").is_empty() {
        anyhow::bail!("only the first {MAX_NODES} nodes are probed");
    }
    let is_partial = probes.nodes.iter().any(|node| node.reaches_pods.is_none());
    if is_partial && own.len() + others.len() > 1 {
        anyhow::bail!(
            "it is probed only where server and node are on the built-in network between hosts"
        );
    }
    Ok(())
}

fn condition<'a>(node: &'a Value, kind: &str) -> Option<&'a Value> {
    elements(&node["status"]["conditions"]).iter().find(|condition| condition["type"] == kind)
}

fn is_ready_and_real(node: &Value) -> bool {
    let runtime = text(node, "/status/nodeInfo/containerRuntimeVersion");
    runtime.contains("://")
        && !runtime.starts_with("hollow:")
        && condition(node, "Ready").is_some_and(|ready| ready["status"] == "True")
}

/// The node's own address among its pods. Only the built-in network writes the condition.
fn gateway(node: &Value) -> Option<Ipv4Addr> {
    condition(node, "PodNetworkProblem").and(first_pod_address(node))
}

fn first_pod_address(node: &Value) -> Option<Ipv4Addr> {
    Some(network::ipam::gateway(text(node, "/spec/podCIDR").parse().ok()?))
}

/// True for a further node of `up`, whose kubelet is reached over the pod network.
fn is_among_pods(node: &Value) -> bool {
    let mut addresses = elements(&node["status"]["addresses"]).iter();
    first_pod_address(node)
        .is_some_and(|own| addresses.any(|one| text(one, "/address").parse() == Ok(own)))
}

/// A busy host may miss one probe, so only a second failure counts.
async fn confirmed_probe(
    admin: &kube::Client,
    node: &Value,
    source: Option<Ipv4Addr>,
) -> NodeProbe {
    let first = probe(admin, node, source).await;
    if first.kubelet_fault.is_none() && first.reaches_pods != Some(false) {
        return first;
    }
    probe(admin, node, source).await
}

async fn probe(admin: &kube::Client, node: &Value, source: Option<Ipv4Addr>) -> NodeProbe {
    let name = text(node, "/metadata/name");
    let (kubelet, lease, reaches_pods) = tokio::join!(
        get(admin, format!("/api/v1/nodes/{name}/proxy/certificates")),
        get(admin, format!("{LEASES}/{name}")),
        async { reaches(source?, gateway(node)?).await },
    );
    let mut probe = NodeProbe {
        name: name.to_owned(),
        reaches_pods,
        clock_ahead_seconds: lease.ok().and_then(|lease| clock_ahead(&lease)),
        ..NodeProbe::default()
    };
    match kubelet {
        Ok(answer) => {
            let own = elements(&answer["own"]).iter();
            let own = own.filter_map(|pem| validity_of_pem(pem.as_str()?).ok());
            probe.certificates = own.map(|validity| certificate("kubelet", validity)).collect();
        }
        // Other kubelets have no such route.
        Err(error) if matches!(error.downcast_ref(), Some(kube::Error::Api(status)) if status.code < 500) =>
            {}
        Err(error) => probe.kubelet_fault = Some(client::readable(&*error)),
    }
    if is_among_pods(node) {
        probe.reaches_pods = Some(probe.kubelet_fault.is_none());
    }
    probe
}

/// The last renewal of a Lease has two times: by the node's clock, and by that of the server that took it.
fn clock_ahead(lease: &Value) -> Option<i64> {
    let second = |time: &str| time.parse::<Timestamp>().ok().map(Timestamp::as_second);
    let mut writers = elements(&lease["metadata"]["managedFields"]).iter();
    let renewal = writers.find(|writer| writer["fieldsV1"]["f:spec"]["f:renewTime"].is_object())?;
    Some(second(text(lease, "/spec/renewTime"))? - second(text(renewal, "/time"))?)
}

async fn failed_orders(admin: &kube::Client) -> anyhow::Result<Vec<FailedOrder>> {
    let records = send(admin, acme::FailedOrder::list_request()?).await?;
    let failed = elements(&records["items"]).iter().filter_map(|record| {
        let order = acme::FailedOrder::from_secret(record.clone(), Timestamp::now())?;
        let secret = text(record, "/metadata/name").to_owned();
        Some(FailedOrder { host: order.host, cause: order.cause, secret })
    });
    Ok(failed.collect())
}

async fn get(admin: &kube::Client, path: String) -> anyhow::Result<Value> {
    send(admin, Request::get(path).body(Vec::new())?).await
}

async fn send(admin: &kube::Client, request: Request<Vec<u8>>) -> anyhow::Result<Value> {
    let answer = timeout(TIMEOUT, admin.request_text(request)).await;
    Ok(serde_json::from_str(&answer.ok().context("no answer in time")??)?)
}
