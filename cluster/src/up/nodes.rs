//! Nodes of `coracle up`: one that runs containers, or any number that simulate pods (hollow nodes).

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::Context;
use kubelet_lite::layout::Layout;
use kubelet_lite::runtime::Runtime;
use kubelet_lite::{Kubelet, KubeletServer, RuntimeKind, volume};
use network::node_netns;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::control_plane::ControlPlane;
use super::directory::DataDir;
use super::tls::Tls;
use super::{Options, announce};
use crate::host::rootless;
use crate::node::plan::{HOLLOW_NETWORK, NodePlan, containers_node, runtime_kind};
use crate::node::pod_network::AssignedRanges;
use crate::supervisor::Stage;

/// The running nodes.
pub struct Nodes {
    names: Vec<String>,
    layouts: Vec<Layout>,
    kubelets: Stage,
    server: Stage,
    runtimes: Vec<Arc<dyn Runtime>>,
    are_real: bool,
    /// The reason for which logs are not where shippers look.
    logs_note: Option<String>,
}

impl Nodes {
    /// The kubelets wait for `volumes_claimed`, or their pods would use the volumes at a former place.
    pub async fn start(
        options: &Options,
        data_dir: &DataDir,
        cluster: &ControlPlane,
        listener: TcpListener,
        tls: &Tls,
        volumes_claimed: &CancellationToken,
    ) -> anyhow::Result<Self> {
        let plans = plan(options, data_dir).await?;
        if node_netns::is_separate() {
            serve_pods(cluster, tls).context("cannot serve the API to pods")?;
        }
        if plans.iter().any(|plan| plan.is_real) {
            crate::node::services::close_pods(cluster.admin(), &data_dir.runtime()).await;
        }
        let (logs, logs_note) = if plans.iter().any(|plan| plan.is_real) {
            options.containers.logs.open(&data_dir.runtime())?
        } else {
            options.containers.logs.warn_if_named();
            Default::default()
        };
        let port = listener.local_addr()?.port();
        let kubelets = cluster.supervisor.stage();
        let (mut handles, mut layouts) = (Vec::new(), Vec::new());
        for plan in &plans {
            let root = match plans.len() {
                1 => data_dir.kubelet(),
                _ => data_dir.kubelet().join(&plan.name),
            };
            let mut config = plan.kubelet(cluster.connector.clone(), root, &cluster.host, port);
            config.cluster_dns = super::cluster_dns::start(&kubelets, options, cluster, plan).await;
            options.parts.kubelet.apply(&mut config);
            config.local_volumes = options.local_volumes(data_dir).map(|own| own.directory);
            if plan.is_real {
                config.built_in = Some(Arc::new(cluster.board.clone()));
            }
            config.taints.clone_from(&options.host.taints);
            config.policy = options.containers.policy();
            config.pod_logs = logs.clone();
            config.certificates.server = Some(data_dir.pki().join("kubelet-server.crt"));
            let kubelet = Kubelet::new(config);
            let handle = kubelet.handle();
            layouts.push(handle.layout.clone());
            handles.push(handle);
            let with = (kubelet, volumes_claimed.clone());
            kubelets.part("kubelet", with, |(kubelet, claimed), stop| async move {
                if stop.run_until_cancelled(claimed.cancelled()).await.is_some() {
                    kubelet.run(stop).await;
                }
            });
        }
        super::overlay::start(&kubelets, options, cluster, &plans, &data_dir.runtime());
        let server = cluster.supervisor.stage();
        if !plans.is_empty() {
            let nodes = kubelet_lite::Nodes::new(handles);
            server.vital("kubelet-listener", |stop| {
                KubeletServer::serve(listener, tls.kubelet.clone(), nodes, stop)
            });
        }
        let are_real = plans.iter().any(|plan| plan.is_real);
        let (names, runtimes) = plans.into_iter().map(|plan| (plan.name, plan.runtime)).unzip();
        Ok(Self { names, layouts, kubelets, server, runtimes, are_real, logs_note })
    }

    pub fn names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// True if pods are simulated although no flag asked for it: this host cannot run containers.
    pub fn fall_back_to_simulation(&self, options: &Options) -> bool {
        let is_automatic = options.runtime == RuntimeKind::Auto && options.nodes == 1;
        is_automatic && !self.are_real
    }

    pub fn run_containers(&self) -> bool {
        self.are_real
    }

    /// Remarks about real containers that differ from the usual ones.
    pub fn notes(&self) -> Vec<String> {
        let rootless =
            (self.run_containers() && rootless::is_entered()).then(announce::rootless_note);
        rootless.into_iter().chain(self.logs_note.clone()).collect()
    }

    /// Stops the kubelets and leaves the pods to the next start.
    pub async fn detach(&self) {
        self.kubelets.stop().await;
        self.server.stop().await;
    }

    /// Stops kubelets first, so that none restarts what its runtime ends; unmounts volumes last.
    pub async fn stop(self) {
        self.detach().await;
        for runtime in self.runtimes {
            if let Err(error) = runtime.shutdown().await {
                tracing::error!(%error, "cannot stop all pods");
            }
        }
        if let Err(error) = node_netns::remove() {
            tracing::error!(%error, "cannot remove the network of the pods");
        }
        for layout in self.layouts {
            if let Err(error) = volume::setup::unmount_all(&layout).await {
                tracing::error!(%error, "cannot unmount all volumes of pods");
            }
        }
    }
}

/// The API's listener in the network of pods without root, to which the Service `kubernetes` leads there.
fn serve_pods(cluster: &ControlPlane, tls: &Tls) -> anyhow::Result<()> {
    let listener = node_netns::listen((Ipv4Addr::UNSPECIFIED, cluster.port).into())?;
    cluster.serve_on(listener, tls);
    Ok(())
}

async fn plan(options: &Options, data_dir: &DataDir) -> anyhow::Result<Vec<NodePlan>> {
    let requested = match options.containers.kind(options.runtime) {
        // Only one node of a host can run real containers.
        RuntimeKind::Auto if options.nodes > 1 => RuntimeKind::Hollow,
        kind => kind,
    };
    if rootless::is_entered() {
        node_netns::separate(&rootless::network_directory(&data_dir.runtime()))
            .context("cannot create the network of the pods")?;
        apiserver::set_dialer(|host, port| Box::pin(node_netns::connect(host, port)));
    }
    let name = options.host.name.clone();
    match runtime_kind(requested)? {
        RuntimeKind::None => Ok(Vec::new()),
        kind @ (RuntimeKind::Containers | RuntimeKind::Cri) => {
            // The first node of its cluster has no others to respect.
            let ranges = AssignedRanges { cluster: options.pod_ranges(), ..Default::default() };
            let ranges = options.host.ranges.clone().unwrap_or(ranges);
            let (directory, Options { containers, network, .. }) = (data_dir.runtime(), options);
            Ok(vec![match kind {
                RuntimeKind::Cri => containers.cri_node(name, &directory, &ranges, network).await?,
                _ => containers_node(name, &directory, &ranges, network, containers).await?,
            }])
        }
        RuntimeKind::Hollow => {
            Ok(match options.host.ranges.as_ref().and_then(|ranges| ranges.own) {
                Some(range) => vec![NodePlan::hollow(name, range)],
                None => hollow_nodes(&name, options.nodes),
            })
        }
        kind @ RuntimeKind::Auto => {
            anyhow::bail!("runtime {kind} is not supported here")
        }
    }
}

fn hollow_nodes(host: &str, count: u32) -> Vec<NodePlan> {
    let ranges = HOLLOW_NETWORK.subnets(24).into_iter().flatten();
    (0..count)
        .zip(ranges)
        .map(|(number, range)| {
            let name = if count == 1 { host.to_owned() } else { format!("hollow-{}", number + 1) };
            NodePlan::hollow(name, range)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hollow_nodes_have_names_and_ranges_of_their_own() {
        let plans = hollow_nodes("host", 5000);
        assert_eq!(plans.len(), 5000);
        let ranges: std::collections::HashSet<_> =
            plans.iter().map(|plan| plan.pod_cidr.as_str()).collect();
        assert_eq!(ranges.len(), 5000);
        assert_eq!(plans[0].name, "hollow-1");
    }
}
