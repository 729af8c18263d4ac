//! The time between a node's start and its first rules, in which its kubelet starts pods already.

use std::path::PathBuf;
use std::time::Duration;

use base::file::{self, Survives};
use base::task::BoxFuture;
use kube::api::{Api, ListParams};
use tokio::time::timeout;

use super::dns::Dns;
use super::rules::{Chain, Direction};
use super::table;
use super::views::Policy;
use crate::{Embedding, program};

/// Time for the API's answer, after which the node goes by what it knew last.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Closes all addresses of this node's pods if the cluster has a policy, until [`super::run`] writes the
/// rules. A table of the former process stays as it is. To be awaited before the kubelet starts.
pub fn close_ahead(client: kube::Client, cluster: &Embedding) -> BoxFuture<'_, ()> {
    Box::pin(close_if_needed(client, cluster))
}

async fn close_if_needed(client: kube::Client, cluster: &Embedding) {
    let (api, first) = (Api::<Policy>::all(client), ListParams::default().limit(1));
    let has_policies = match timeout(ANSWER_TIMEOUT, api.list(&first)).await {
        Ok(Ok(found)) => !found.items.is_empty(),
        // A stock control plane leaves policies to other programs.
        Ok(Err(kube::Error::Api(status))) if matches!(status.code, 403 | 404) => false,
        Ok(Err(_)) | Err(_) => marker(cluster).exists(),
    };
    if !has_policies {
        return;
    }
    let chains = Direction::ALL.map(|direction| Chain::closed(direction, cluster.node_ranges()));
    let (names, content) = (cluster.names.clone(), table::content(&chains, &Dns::default()));
    let close = move || match table::exists(&names) {
        true => Ok(()),
        false => table::write(&names, content, None).map(drop),
    };
    if let Err(error) = program::on_node(close).await {
        tracing::warn!(%error, "pods start before their network policies");
    }
}

/// Notes whether the cluster has policies, for a start without the API.
pub(super) fn remember(cluster: &Embedding, has_policies: bool) {
    let path = marker(cluster);
    let noted = match (has_policies, path.exists()) {
        (true, false) => file::replace(&path, b"", file::PUBLIC, Survives::PowerLoss).err(),
        (false, true) => std::fs::remove_file(&path).err(),
        (true, true) | (false, false) => None,
    };
    if let Some(error) = noted {
        tracing::warn!(%error, "cannot update {}", path.display());
    }
}

fn marker(cluster: &Embedding) -> PathBuf {
    cluster.directory.join("has-network-policies")
}
