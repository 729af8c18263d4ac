//! Duties that follow from the roster: DNS endpoints, local volumes, the list of the other servers.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use base::stall::StallLimit;
use controller_manager::LocalVolumes;
use run::up::control_plane::ControlPlane;
use run_process::leading::Work;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::roster::{Record, Roster};
use crate::state::State;

const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Time without work in which the kubelet has to register its Node.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Default)]
pub struct Duties {
    pub dns_replicas: watch::Sender<Vec<(String, Ipv4Addr)>>,
    /// True on the server that provisions local volumes. For a moment, or on a full store, several may: their work is
    /// named by the claim, so they do the same.
    pub provisions: watch::Sender<bool>,
    /// Names of the other servers that serve.
    pub others: watch::Sender<Vec<String>>,
    /// The API's addresses outside of the NAT of the servers that serve.
    pub externals: watch::Sender<Vec<SocketAddr>>,
    /// Cancelled when this server's record is deleted.
    pub removed: CancellationToken,
}

impl Duties {
    pub async fn run(
        self,
        own: String,
        roster: Roster,
        mut serving: watch::Receiver<Vec<SocketAddr>>,
        data_dir: PathBuf,
    ) {
        loop {
            let following = async {
                let mut changes = roster.watch().await?;
                loop {
                    let records = roster.list().await?;
                    let others = self.assign(&own, &records, &serving.borrow_and_update());
                    State::update(&data_dir, |state| state.others = others)?;
                    tokio::select! {
                        change = changes.items.recv() => drop(change.context("the watch has ended")?),
                        changed = serving.changed() => changed?,
                    }
                }
            };
            let Err(error): anyhow::Result<std::convert::Infallible> = following.await;
            tracing::warn!("cannot follow the list of servers: {error:#}");
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Returns the URLs of the other servers.
    fn assign(&self, own: &str, records: &[Record], serving: &[SocketAddr]) -> Vec<String> {
        if records.iter().all(|record| record.name != own) {
            self.removed.cancel();
        }
        let live = records.iter().filter(|record| serving.contains(&record.address));
        let replicas = live.clone().filter_map(|record| Some((record.name.clone(), record.dns?)));
        self.dns_replicas.send_replace(replicas.collect());
        let externals = live.clone().flat_map(|record| {
            record.external.iter().map(|ip| SocketAddr::new(*ip, record.address.port()))
        });
        self.externals.send_replace(externals.filter(|one| !serving.contains(one)).collect());
        self.others.send_replace(
            live.map(|record| record.name.clone()).filter(|name| name != own).collect(),
        );
        let provisioner = chosen_provisioner(records, serving);
        self.provisions.send_replace(provisioner.is_some_and(|record| record.name == own));
        records.iter().filter(|record| record.name != own).map(Record::url).collect()
    }
}

/// The oldest server that serves, and if possible one with volumes of its own. Any other leaves them to the agents.
fn chosen_provisioner<'r>(records: &'r [Record], serving: &[SocketAddr]) -> Option<&'r Record> {
    records.iter().min_by_key(|record| (!serving.contains(&record.address), !record.has_volumes))
}

/// The provisioner of local volumes, without the other controllers.
pub fn provisioner(cluster: &ControlPlane, volumes: LocalVolumes) -> anyhow::Result<Work> {
    let disabled =
        controller_manager::unselected(&["local-path".to_owned()]).map_err(anyhow::Error::msg)?;
    let (connector, admin) = (cluster.connector.clone(), cluster.admin());
    Ok(Arc::new(move |stop| {
        let mut config = controller_manager::Config::new(connector.clone());
        (config.local_volumes, config.disabled) = (Some(volumes.clone()), disabled.clone());
        let class = run::up::workloads::install_class(volumes.clone(), admin.clone(), stop.clone());
        Box::pin(async move { _ = tokio::join!(class, controller_manager::run(config, stop)) })
    }))
}

/// Labels this server's Node as soon as it exists. A kubelet may not give itself a role.
pub async fn label_node(
    admin: kube::Client,
    name: &str,
    labels: &[(String, String)],
) -> anyhow::Result<()> {
    // k3s gives the role the value `true`, which the selectors of a moved cluster have too.
    let present =
        kubelet_lite::rest::get::<serde_json::Value>(&admin, &format!("/api/v1/nodes/{name}"))
            .await;
    let present = present.unwrap_or_default();
    let missing = labels.iter().filter(|(key, _)| present["metadata"]["labels"][key].is_null());
    let labels: serde_json::Value = missing.cloned().collect();
    // An agent that had this name has no way back to it.
    let metadata =
        serde_json::json!({"labels": labels, "annotations": {certs::node::HOST_KEY: null}});
    let patch = kube::api::Patch::Merge(serde_json::json!({"metadata": metadata}));
    let nodes = kube::api::Request::new("/api/v1/nodes");
    let mut limit = StallLimit::new(std::process::id(), REGISTRATION_TIMEOUT);
    let begun = Instant::now();
    loop {
        match admin.request_text(nodes.patch(name, &Default::default(), &patch)?).await {
            Err(kube::Error::Api(status))
                if !matches!(status.code, 422 | 507) && limit.check().is_ok() =>
            {
                base::stall::pause(begun).await;
            }
            patched => {
                return patched
                    .map(drop)
                    .context("cannot give the Node its role and --node-labels");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_server_provisions_while_the_oldest_is_down() -> anyhow::Result<()> {
        let address = |port| SocketAddr::from(([192, 0, 2, 1], port));
        let cluster_cidr: controller_manager::PodRanges =
            "10.244.0.0/16".parse().map_err(anyhow::Error::msg)?;
        let records = [(1, false), (2, true), (3, true)].map(|(port, has_volumes)| Record {
            name: port.to_string(),
            address: address(port),
            external: Vec::new(),
            cluster_cidr,
            vip: None,
            dns: None,
            has_volumes,
            reports_keys: true,
            reads_bin_pages: true,
            copy: None,
        });
        for (serving, expected) in [(&[1, 2, 3][..], "2"), (&[1, 3], "3"), (&[1], "1"), (&[], "2")]
        {
            let serving = Vec::from_iter(serving.iter().copied().map(address));
            assert_eq!(chosen_provisioner(&records, &serving).map(|it| &*it.name), Some(expected));
        }
        Ok(())
    }
}
