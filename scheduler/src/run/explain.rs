//! A scheduling cycle of one pod on the live cluster, with all its reasons and without writes.

use std::sync::Arc;

use base::clock::Clock;
use base::task::BoxFuture;
use client::light::Pod;
use kube::Client;
use tokio_util::sync::CancellationToken;

use super::sources::Sources;
use crate::cluster::{Cluster, Labels, PodInfo};
use crate::configuration::ProfileSettings;
use crate::framework::Profile;
use crate::verdict::{Verdict, verdicts};

/// The verdict on each node, best first. A pod that has its node is judged as if it were new.
/// Waits for as long as the cluster cannot be listed.
pub fn explain(
    client: Client,
    settings: &[ProfileSettings],
    pod: Pod,
) -> BoxFuture<'_, Result<Vec<Verdict>, String>> {
    Box::pin(judge_nodes(client, settings, pod))
}

async fn judge_nodes(
    client: Client,
    settings: &[ProfileSettings],
    mut pod: Pod,
) -> Result<Vec<Verdict>, String> {
    let token = CancellationToken::new();
    let _guard = token.clone().drop_guard();
    let sources = Sources::start(&client, &Clock::default(), &token);
    let profiles = sources.profiles(Profile::default_plugins(), settings);
    if !profiles.serves(&pod) {
        let name = pod.spec.scheduler_name.as_deref().unwrap_or_default();
        return Err(format!(
            "there is no profile for its scheduler {name:?}; give that scheduler's --config"
        ));
    }
    sources.synced().await;
    let mut cluster = Cluster::default();
    for node in sources.nodes.list() {
        cluster.set_node(node);
    }
    for namespace in sources.namespaces.list() {
        let meta = &namespace.metadata;
        cluster.set_namespace(
            meta.name.as_deref().unwrap_or_default(),
            Labels::of(meta.labels.as_ref()),
        );
    }
    for other in sources.pods.list().into_iter().filter(|other| !other.is_finished()) {
        if let Some(node) = &other.spec.node_name
            && other.metadata.uid != pod.metadata.uid
        {
            cluster.set_pod(Arc::new(PodInfo::of_assigned(&other)), node);
        } else if let Some(node) = other.status.nominated_node_name.as_deref() {
            cluster.nominations.insert(Arc::new(PodInfo::of(&other)), node.into());
        }
    }
    pod.spec.node_name = None;
    let pod = PodInfo::of(&pod);
    sources.demand.start_for(&pod).await;
    cluster.owners = sources.demand.owners.clone();
    Ok(verdicts(profiles.of(&pod), &cluster, &pod))
}
