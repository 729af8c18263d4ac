//! Readiness of the cluster: the default namespace accepts pods and all nodes are Ready.

use std::time::{Duration, Instant};

use anyhow::Context;
use base::stall::{Stalled, pause, unless_stalled};
use client::light::{Node, ServiceAccount};
use kube::Api;
use run_admin::node_objects::node_is_ready;
use settings::cluster::Settings;

use super::control_plane::ControlPlane;
use super::nodes::Nodes;

/// Time without work, for each node after the one before it: a start may take as long as it makes progress.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until the default namespace accepts pods and every node is Ready, or until the store is read-only
/// and neither can change.
pub async fn wait(options: &Settings, cluster: &ControlPlane, nodes: &Nodes) -> anyhow::Result<()> {
    // Both depend on controllers, which can only connect once the cluster is announced.
    if options.parts.no_controller_manager {
        return Ok(());
    }
    let client = cluster.admin();
    let accounts: Api<ServiceAccount> = Api::namespaced(client.clone(), "default");
    let api_nodes: Api<Node> = Api::all(client);
    let has_account = || async {
        nodes.are_settled() && matches!(accounts.get_opt("default").await, Ok(Some(_)))
    };
    for name in nodes.names() {
        let is_ready =
            || async { api_nodes.get(name).await.is_ok_and(|node| node_is_ready(&node)) };
        until(cluster, is_ready)
            .await
            .with_context(|| format!("node {name} was not ready; see the log for the cause"))?;
    }
    until(cluster, has_account)
        .await
        .context("the cluster was not ready; see the log for the cause")
}

async fn until<F: Future<Output = bool>>(
    cluster: &ControlPlane,
    holds: impl Fn() -> F,
) -> Result<(), Stalled> {
    let wait = async {
        let begun = Instant::now();
        while !cluster.store.is_read_only() && !holds().await {
            pause(begun).await;
        }
    };
    unless_stalled(TIMEOUT, wait).await
}
