//! The creation and the removal of the Deployments.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::objects::{self, Deployment};
use super::server::{Server, until, write};
use crate::api::Client;

/// Deployments that start at a time, so that the load is the same at each size, and only lasts longer.
const STARTING: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Returns once all pods are ready.
pub async fn create(server: &Server, deployments: &Arc<[Deployment]>) -> anyhow::Result<()> {
    let mut client = server.connect().await?;
    for name in objects::namespaces(deployments) {
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        write(&mut client, "POST", "/api/v1/namespaces", &namespace).await?;
    }
    let (next, mut workers) = (Arc::new(AtomicUsize::new(0)), JoinSet::new());
    for _ in 0..STARTING {
        let (server, deployments, next) = (server.clone(), deployments.clone(), next.clone());
        workers.spawn(async move {
            let mut client = server.connect().await?;
            while let Some(deployment) = deployments.get(next.fetch_add(1, Ordering::Relaxed)) {
                start(&mut client, deployment).await?;
            }
            anyhow::Ok(())
        });
    }
    while let Some(ended) = workers.join_next().await {
        ended??;
    }
    Ok(())
}

/// Returns once its pods are ready.
pub async fn start(client: &mut Client, deployment: &Deployment) -> anyhow::Result<()> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Object {
        status: Status,
    }
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Status {
        ready_replicas: usize,
    }
    let Deployment { namespace, replicas, .. } = deployment;
    if deployment.has_service {
        let path = format!("/api/v1/namespaces/{namespace}/services");
        write(client, "POST", &path, &deployment.service()).await?;
    }
    write(client, "POST", &objects::deployments_path(namespace), &deployment.object()).await?;
    let is_ready = |object: Object| object.status.ready_replicas >= *replicas;
    until(client, &deployment.path(), POLL_INTERVAL, is_ready).await
}

/// Returns once no pod is left. Namespaces, Services and Events stay.
pub async fn remove(server: &Server, deployments: &[Deployment]) -> anyhow::Result<()> {
    let mut client = server.connect().await?;
    for namespace in objects::namespaces(deployments) {
        write(&mut client, "DELETE", &objects::deployments_path(namespace), &json!({})).await?;
        let path = format!("{}?limit=1", objects::pods_path(namespace));
        until(&mut client, &path, POLL_INTERVAL, |list: Value| list["items"][0].is_null()).await?;
    }
    Ok(())
}
