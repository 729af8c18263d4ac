//! The pod network between two other nodes, which their kubelets probe for the server.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Context;
use axum::http::Request;
use futures::future::join_all;
use kubelet_lite::server::pod_network::MAX_TARGETS;
use local::health::Probes;
use tokio::time::timeout;

/// Time for a kubelet's two probes and its answer.
const TIMEOUT: Duration = Duration::from_millis(3600);

pub(super) struct Peer {
    pub name: String,
    pub gateway: Ipv4Addr,
}

/// The names of the nodes that one node does not reach.
type Outcome = anyhow::Result<Vec<String>>;

/// Returns an outcome for each of `peers`.
pub(super) async fn probe(admin: &kube::Client, peers: &[Peer]) -> Vec<Outcome> {
    let mut pending = Vec::new();
    for (index, peer) in peers.iter().enumerate() {
        let targets = targets(index, peers.len()).map(|other| &peers[other]).collect();
        pending.push(ask(admin, peer, targets));
    }
    join_all(pending).await
}

/// Adds the outcomes to the server's own probes.
pub(super) fn record(probes: &mut Probes, peers: &[Peer], outcomes: Vec<Outcome>) {
    for (peer, outcome) in peers.iter().zip(outcomes) {
        let Some(node) = probes.nodes.iter_mut().find(|node| node.name == peer.name) else {
            continue;
        };
        match outcome {
            Ok(unreached) => node.unreached = unreached,
            // The silent kubelet is a problem of its own.
            Err(_) if node.kubelet_fault.is_some() => {}
            Err(error) => {
                probes.skipped.insert(
                    format!("the network from {} to other nodes", peer.name),
                    client::readable(&*error),
                );
            }
        }
    }
    if peers.len() / 2 > MAX_TARGETS {
        probes.skipped.insert(
            "the network between all pairs of nodes".to_owned(),
            format!("each node probes only {MAX_TARGETS} others"),
        );
    }
}

/// The nodes that follow in a ring. A probe needs both directions, so half of the ring covers all pairs.
fn targets(index: usize, count: usize) -> impl Iterator<Item = usize> {
    (1..=MAX_TARGETS.min(count / 2)).map(move |step| (index + step) % count)
}

async fn ask(admin: &kube::Client, peer: &Peer, targets: Vec<&Peer>) -> Outcome {
    if targets.is_empty() {
        return Ok(Vec::new());
    }
    let addresses: Vec<String> = targets.iter().map(|target| target.gateway.to_string()).collect();
    let path = format!(
        "/api/v1/nodes/{}/proxy/podNetwork/{}/{}",
        peer.name,
        peer.gateway,
        addresses.join(",")
    );
    let request = Request::get(path).body(Vec::new())?;
    let answer = match timeout(TIMEOUT, admin.request_text(request))
        .await
        .ok()
        .context("no answer in time")?
    {
        Err(kube::Error::Api(status)) if status.code == 404 => {
            anyhow::bail!("its kubelet is upstream's, or that of Coracle 0.1.0")
        }
        answer => answer?,
    };
    let results: Vec<Option<bool>> = serde_json::from_str(&answer)?;
    anyhow::ensure!(
        results.len() == targets.len() && !results.contains(&None),
        "its kubelet has no address in the pods' network"
    );
    let failed = targets.iter().zip(results).filter(|(_, result)| *result == Some(false));
    Ok(failed.map(|(target, _)| target.name.clone()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_pairs_are_probed_or_the_survey_says_otherwise() {
        for count in 1..30 {
            let asks = |one: usize, other: usize| targets(one, count).any(|it| it == other);
            let is_whole =
                (0..count).all(|one| (0..one).all(|other| asks(one, other) || asks(other, one)));
            let peers: Vec<_> = (0..count)
                .map(|number| Peer { name: number.to_string(), gateway: Ipv4Addr::LOCALHOST })
                .collect();
            let mut probes = Probes::default();
            record(&mut probes, &peers, Vec::new());
            assert_eq!(probes.skipped.is_empty(), is_whole, "{count}");
        }
    }
}
