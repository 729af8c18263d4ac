//! The ConfigMap `kube-public/cluster-info`, from which tools learn the API's address and authority.
//!
//! Unlike kubeadm's, it comes without a Role for anonymous clients.

use std::net::SocketAddr;
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::built_in::LABEL;
use kubelet_lite::node::host::HostState;
use kubelet_lite::rest::{self, PatchKind};
use objects::fields::text;
use run_process::host::watch::rerun;
use run_process::supervisor::Stage;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::control_plane::ControlPlane;

const LIST: &str = "/api/v1/namespaces/kube-public/configmaps";
const NAME: &str = "cluster-info";

#[derive(Clone)]
struct Publisher {
    admin: kube::Client,
    authority: PathBuf,
    port: u16,
    ready: CancellationToken,
}

/// Writes it once the cluster is ready, and whenever the host's address changes.
pub fn start(stage: &Stage, cluster: &ControlPlane, authority: PathBuf) {
    let (admin, ready) = (cluster.admin(), cluster.ready.clone());
    let with = (cluster.host.clone(), Publisher { admin, authority, port: cluster.port, ready });
    stage.part(NAME, with, |(host, publisher), stop| {
        let work =
            move |host: HostState, stop: CancellationToken| publisher.clone().run(host, stop);
        rerun(host, |host| host.address, stop, work)
    });
}

impl Publisher {
    async fn run(self, host: HostState, stop: CancellationToken) {
        let server = format!("https://{}", SocketAddr::new(host.address, self.port));
        let writing = async {
            self.ready.cancelled().await;
            if let Err(error) = self.write(&server).await {
                tracing::warn!(
                    "cannot write kube-public/{NAME}; the next start tries again: {}",
                    client::readable(&*error)
                );
            }
        };
        stop.run_until_cancelled(writing).await;
        stop.cancelled().await;
    }

    async fn write(&self, server: &str) -> anyhow::Result<()> {
        let authority = STANDARD.encode(base::textfile::read(&self.authority)?);
        let kubeconfig = format!(
            "apiVersion: v1\nclusters:\n- cluster:\n    certificate-authority-data: {authority}\n    \
             server: {server}\n  name: \"\"\nkind: Config\n"
        );
        let map = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": NAME, "labels": {LABEL: NAME},
                "annotations": {controller_manager::FOLLOWS_AUTHORITY: "true"}},
            "data": {"kubeconfig": kubeconfig},
        });
        let path = format!("{LIST}/{NAME}");
        let found = rest::optional::<Value>(&self.admin, &path).await?;
        let Some(found) = found else {
            rest::create::<Value>(&self.admin, LIST, &map).await?;
            return Ok(());
        };
        let is_ours = found["metadata"]["labels"][LABEL].is_string();
        if is_ours && text(&found, "data.kubeconfig") != kubeconfig {
            rest::patch::<Value>(&self.admin, &path, PatchKind::Merge, &map).await?;
        }
        Ok(())
    }
}
