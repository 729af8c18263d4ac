//! Nodes of `coracle up`: one that runs containers, or any number that simulate pods (hollow nodes).

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::Context;
use futures::FutureExt;
use futures::future::join_all;
use kubelet_lite::layout::Layout;
use kubelet_lite::runtime::Runtime;
use kubelet_lite::{KubeletConfig, KubeletServer, RuntimeKind, volume};
use local::nodes::Roster;
use network::node_netns;
use run_isolated::Destination;
use run_isolated::published::PublishedPorts;
use run_isolated::{FurtherNodes, Surroundings};
use run_process::endpoint::PortControl;
use run_process::host::rootless;
use run_process::inside;
use run_process::stop::RealNodes;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use settings::node::network::AssignedRanges;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::announce;
use super::control_plane::ControlPlane;
use super::copy_guard::{self, Placement};
use super::copy_ports::CopyPorts;
use super::copy_takeover;
use super::directory::DataDir;
use super::further;
use super::kubelets::{Launcher, MAX_STARTING};
use super::tls::Tls;
use crate::node::dns_port;
use crate::node::kubelet_ports::{health_listener, serve_health, with_ipv6};
use crate::node::plan::{HOLLOW_NETWORK, NodePlan, containers_node, runtime_kind};
use crate::traces::{PodNetwork, kubelet_links};

const SIMULATED: &str = "pods are only simulated: no image is pulled and no container runs; `--runtime \
                         containers` runs real ones";

/// The running nodes.
pub struct Nodes {
    /// `None` unless further nodes can be added.
    pub further: Option<FurtherNodes>,
    pub real: RealNodes,
    /// The published ports, for `coracle status`.
    pub published: watch::Receiver<Vec<String>>,
    /// `None` unless a published port leads anywhere.
    pub port_control: Option<PortControl>,
    /// The names of the nodes at the start.
    names: Vec<String>,
    /// One for each name, see [`Launcher::start`].
    settled: Vec<CancellationToken>,
    /// The directories of the nodes that mount volumes.
    layouts: Vec<Layout>,
    kubelets: Stage,
    server: Stage,
    runtimes: Vec<Arc<dyn Runtime>>,
    are_real: bool,
    /// For the data plane.
    pub dns: Option<run_data_plane::Dns>,
    notes: Vec<String>,
}

impl Nodes {
    /// The kubelets wait for `volumes_claimed`, or their pods would use the volumes at a former place.
    pub async fn start(
        options: &Settings,
        copy: &CopyPorts,
        data_dir: &DataDir,
        cluster: &ControlPlane,
        listener: TcpListener,
        tls: &Tls,
        volumes_claimed: &CancellationToken,
    ) -> anyhow::Result<Self> {
        let ports = PublishedPorts::check(options, !copy.confines_node_ports(options)).await?;
        let roster = Roster::read(data_dir.path())?;
        let mut plans = plan(options, copy, data_dir, cluster).await?;
        cluster.address.settle();
        let mut keeper = None;
        if let [first] = &mut plans[..]
            && let Some(runtime) = first.built_in.clone()
        {
            let confined = if copy.is_beside_original() {
                runtime.with_all_ports_confined()
            } else {
                runtime.with_published(ports.targets_of_first.clone())
            };
            first.runtime = Arc::new(confined);
            if options.can_have_further_nodes() {
                let settled = further::settle(roster, options.nodes, data_dir, cluster).await?;
                keeper = Some((settled, runtime));
            }
        }
        let mut nodes = Self::new(options, cluster, &plans, ports.listing.clone());
        if nodes.are_real && !copy.is_beside_original() {
            nodes.take_usual_places(options.healthz_port, data_dir, cluster).await?;
        }
        let launcher = Launcher {
            confinement: copy_guard::confinement(
                copy,
                options,
                data_dir.path(),
                Placement::Machine,
            ),
            admin: cluster.admin(),
            flags: options.per_node.clone(),
            marks: options.parts.marks.clone(),
            volumes_claimed: volumes_claimed.clone(),
            turns: Arc::new(Semaphore::new(MAX_STARTING)),
            real: nodes.are_real.then(|| nodes.real.clone()),
        };
        let first =
            nodes.launch(options, data_dir, cluster, &plans, &launcher, (listener, tls)).await?;
        super::overlay::start(&nodes.kubelets, options, copy, cluster, &plans, &data_dir.runtime());
        if nodes.are_real
            && let Some(network) = PodNetwork::read(&data_dir.runtime())?
        {
            apiserver::admit_kubelets(network.cluster_cidr.into());
            let address = network::ipam::gateway(network.pod_cidr);
            ports.attach(1, Destination { address, namespace: None }, &nodes.kubelets).await?;
            nodes.notes.extend(ports.notes().await);
            let (control, orders) = PortControl::channel();
            ports.serve(orders, data_dir.path(), &nodes.kubelets);
            nodes.port_control = Some(control);
        }
        if let Some(((roster, runtime), first)) = keeper.zip(first) {
            let around = Surroundings {
                name: cluster.name.clone(),
                admin: cluster.admin(),
                supervisor: cluster.supervisor.clone(),
                serve_api: Box::new(cluster.api_server(tls)),
                network: further::first_network(data_dir)?,
                runtime,
                ports,
                logs: first.pod_logs,
                dns: first.cluster_dns,
                claimed: volumes_claimed.clone(),
            };
            let confinement = launcher.confinement.clone();
            nodes.further =
                Some(FurtherNodes::new(roster, options, data_dir.path(), around, confinement)?);
        }
        Ok(nodes)
    }

    fn new(
        options: &Settings,
        cluster: &ControlPlane,
        plans: &[NodePlan],
        published: watch::Receiver<Vec<String>>,
    ) -> Self {
        let are_real = plans.iter().any(|plan| plan.is_real);
        let note = if are_real {
            rootless::is_entered().then(announce::rootless_note)
        } else {
            (!plans.is_empty()).then(|| SIMULATED.to_owned())
        };
        Self {
            names: plans.iter().map(|plan| plan.name.clone()).collect(),
            settled: Vec::new(),
            further: None,
            published,
            port_control: None,
            real: RealNodes::default(),
            layouts: Vec::new(),
            kubelets: cluster.supervisor.stage(),
            server: cluster.supervisor.stage(),
            runtimes: plans.iter().map(|plan| plan.runtime.clone()).collect(),
            are_real,
            dns: None,
            notes: note.into_iter().chain(unused_range_note(options, plans)).collect(),
        }
    }

    /// Takes upstream's directory and health port, if this is the node that may have them.
    async fn take_usual_places(
        &mut self,
        health_port: Option<u16>,
        data_dir: &DataDir,
        cluster: &ControlPlane,
    ) -> anyhow::Result<()> {
        self.notes.extend(kubelet_links::provide(data_dir.path(), &data_dir.kubelet()));
        if let Some(listener) =
            health_listener(Ipv4Addr::LOCALHOST.into(), health_port, data_dir.path()).await?
        {
            serve_health(&self.server, listener, cluster.supervisor.clone(), |part| {
                part == "kubelet"
            });
        }
        Ok(())
    }

    /// Starts the kubelets of `plans` behind one listener. Returns the configuration of the first.
    async fn launch(
        &mut self,
        options: &Settings,
        data_dir: &DataDir,
        cluster: &ControlPlane,
        plans: &[NodePlan],
        launcher: &Launcher,
        (listener, tls): (TcpListener, &Tls),
    ) -> anyhow::Result<Option<KubeletConfig>> {
        if node_netns::is_separate() {
            serve_pods(cluster, tls).context("cannot serve the API to pods")?;
        }
        let (logs, logs_note) = if self.are_real {
            crate::node::services::close_pods(
                cluster.admin(),
                &data_dir.runtime(),
                &options.services.proxy,
            )
            .await;
            crate::traces::logs::open(&options.containers.logs, &data_dir.runtime())?
        } else {
            options.containers.logs.warn_if_named();
            Default::default()
        };
        self.notes.extend(logs_note);
        let port = listener.local_addr()?.port();
        let (mut handles, mut first) = (Vec::new(), None);
        for (number, plan) in (1..).zip(plans) {
            let root = match plans.len() {
                1 => data_dir.kubelet(),
                _ => data_dir.kubelet().join(&plan.name),
            };
            let mut config = plan.kubelet(
                &options.containers,
                cluster.connector.clone(),
                root,
                &cluster.host,
                port,
            );
            (config.cluster_dns, self.dns) =
                super::cluster_dns::plan(options, cluster, plan).await.unzip();
            if options.host.is_server && !inside::is_inside() {
                let disk = config.capacity.ephemeral_storage_bytes;
                config.eviction = kubelet_lite::eviction::Policy::of_server(disk);
                config.reserve_memory();
            }
            crate::assembly::kubelet(&options.parts.kubelet, &mut config);
            config.local_volumes = options.local_volumes(data_dir.path()).map(|own| own.directory);
            config.former_volumes = Some(local::data_dir::Entry::Volumes.at(data_dir.path()));
            if plan.is_real {
                config.built_in = Some(Arc::new(cluster.board.clone()));
                config.is_alone = has_usual_grace(options).then(|| cluster.store.is_only_server());
            }
            config.pod_logs = logs.clone();
            if number == 1 {
                config.external_ips.clone_from(&options.network.node_external_ip);
            }
            config.certificates.server = Some(data_dir.pki().join("kubelet-server.crt"));
            if first.is_none() {
                first = Some(config.clone());
            }
            let (handle, settled) = launcher.start(&self.kubelets, number, config);
            self.settled.push(settled);
            self.layouts.extend(plan.is_real.then(|| handle.layout.clone()));
            handles.push(handle);
        }
        if let Some(plan) = plans.first() {
            let nodes = kubelet_lite::Nodes::new(handles);
            let address = listener.local_addr()?;
            let mut for_pods = network::reach::PodAccess::default();
            if plan.is_real && network::reach::is_closed() {
                apiserver::dial_kubelet_at(&plan.name, address.ip());
                for_pods = network::reach::open_to_pods(address)
                    .context("cannot open the kubelet's port to the pods")?;
            }
            let listeners =
                with_ipv6(listener, &plan.pod_cidr)?.into_iter().chain(for_pods.listeners);
            let relayed = for_pods.relayed;
            self.server.vital("kubelet-listener", |stop| {
                let servers = join_all(listeners.map(|listener| {
                    KubeletServer::serve(listener, tls.kubelet.clone(), nodes.clone(), stop.clone())
                }));
                servers.map(move |_| drop(relayed))
            });
        }
        Ok(first)
    }

    /// True once the Nodes have what this start gives them.
    pub fn are_settled(&self) -> bool {
        self.settled.iter().all(CancellationToken::is_cancelled)
    }

    pub fn names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    pub fn are_hollow(&self) -> bool {
        !self.are_real && !self.names.is_empty()
    }

    pub fn run_containers(&self) -> bool {
        self.are_real
    }

    /// Remarks about nodes that differ from the usual ones.
    pub fn notes(&self) -> Vec<String> {
        self.notes.clone()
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

/// Another grace period, or that of a separate controller manager, may count on upstream's heartbeat.
fn has_usual_grace(options: &Settings) -> bool {
    !options.parts.no_controller_manager
        && options.parts.controllers.node_monitor_grace_period.is_none()
}

/// A note and no refusal, because the range still serves the nodes that join.
fn unused_range_note(options: &Settings, plans: &[NodePlan]) -> Option<String> {
    let has_own_ranges = options.host.ranges.is_none() && plans.iter().any(|plan| !plan.is_real);
    (has_own_ranges && options.parts.controllers.cluster_cidr.is_some()).then(|| {
        format!(
            "--cluster-cidr and --node-cidr-mask-size have no effect on these simulated nodes: each \
             has a /24 of {HOLLOW_NETWORK}; for more pods than that holds, raise --nodes"
        )
    })
}

/// The API's listener in the network of pods without root, to which the Service `kubernetes` leads there.
fn serve_pods(cluster: &ControlPlane, tls: &Tls) -> anyhow::Result<()> {
    let listener = node_netns::listen((Ipv4Addr::UNSPECIFIED, cluster.port).into())?;
    cluster.serve_on(listener, tls);
    Ok(())
}

async fn plan(
    options: &Settings,
    copy: &CopyPorts,
    data_dir: &DataDir,
    cluster: &ControlPlane,
) -> anyhow::Result<Vec<NodePlan>> {
    if rootless::is_entered() {
        node_netns::separate(&rootless::network_directory(&data_dir.runtime()))
            .context("cannot create the network of the pods")?;
        apiserver::set_dialer(|host, port| Box::pin(node_netns::connect(host, port)));
    }
    let name = options.host.name.clone();
    match runtime_kind(options.containers.kind(options.runtime))? {
        RuntimeKind::None => Ok(Vec::new()),
        kind @ (RuntimeKind::Containers | RuntimeKind::Cri) => {
            // The first node of its cluster has no others to respect.
            let ranges = AssignedRanges {
                cluster: options.parts.controllers.pod_ranges(),
                ..Default::default()
            };
            let mut ranges = options.host.ranges.clone().unwrap_or(ranges);
            ranges.reserved = copy_guard::reserved_ranges(copy, &options.record);
            ranges.home = copy_guard::home_range(copy);
            if !copy.is_beside_original() && options.host.ranges.is_none() {
                ranges.takeover = copy_takeover::ranges(cluster.admin(), &name, data_dir).await?;
            }
            let (directory, Settings { containers, network, .. }) = (data_dir.runtime(), options);
            dns_port::learn(&cluster.admin(), &directory).await;
            let node =
                containers_node(kind, name, &directory, &ranges, network, containers).await?;
            dns_port::remember(&directory);
            Ok(vec![node])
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
