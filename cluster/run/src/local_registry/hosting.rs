//! The ConfigMap `kube-public/local-registry-hosting` of KEP-1755, from which Tilt and others learn where to push.

use std::time::Duration;

use client::built_in::LABEL;
use kubelet_lite::rest::{self, PatchKind};
use network::isolation::MACHINE_NAMES;
use run_process::supervisor::Stage;
use serde_json::{Value, json};

const LIST: &str = "/api/v1/namespaces/kube-public/configmaps";
const NAME: &str = "local-registry-hosting";
const KEY: &str = "localRegistryHosting.v1";
/// Time that the start waits for the write. It may depend on a webhook whose pod has yet to start.
const FIRST_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Announces the registry at `port`, or withdraws that if there is none. After a failure a job goes on trying.
pub(super) async fn publish(stage: &Stage, admin: kube::Client, port: Option<u16>) {
    match tokio::time::timeout(FIRST_TIMEOUT, reconcile(&admin, port)).await {
        Ok(Ok(())) => return,
        Ok(Err(error)) => {
            tracing::warn!("kube-public/{NAME} has to wait: {}", client::readable(&error))
        }
        Err(_) => tracing::debug!("kube-public/{NAME} is not written yet"),
    }
    stage.job(NAME, (admin, port), |(admin, port), stop| {
        stop.run_until_cancelled_owned(async move {
            while let Err(error) = reconcile(&admin, port).await {
                tracing::debug!(%error, "cannot write kube-public/{NAME}");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        })
    });
}

async fn reconcile(admin: &kube::Client, port: Option<u16>) -> kube::Result<()> {
    let path = format!("{LIST}/{NAME}");
    let found = rest::optional::<Value>(admin, &path).await?;
    let is_ours = |found: &Value| found["metadata"]["labels"][LABEL].is_string();
    match (found, port.map(config_map)) {
        (None, Some(map)) => rest::create::<Value>(admin, LIST, &map).await.map(drop),
        (Some(found), None) if is_ours(&found) => rest::delete(admin, &path, &json!({})).await,
        (Some(found), Some(_)) if !is_ours(&found) => {
            tracing::warn!(
                "kube-public/{NAME} is not the cluster's own, so it stays; delete it and start again \
                 to announce the built-in registry"
            );
            Ok(())
        }
        (Some(found), Some(map)) if found["data"] != map["data"] => {
            rest::patch::<Value>(admin, &path, PatchKind::Merge, &map).await.map(drop)
        }
        _ => Ok(()),
    }
}

/// Nodes pull by the same name, so it has no `hostFromContainerRuntime`.
fn config_map(port: u16) -> Value {
    let text = format!(
        "host: \"localhost:{port}\"\nhostFromClusterNetwork: \"{}:{port}\"\n",
        MACHINE_NAMES[0]
    );
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": NAME, "labels": {LABEL: NAME}},
        "data": {KEY: text},
    })
}
