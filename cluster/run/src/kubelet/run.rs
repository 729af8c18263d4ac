//! Runs a node: joins the cluster, registers the node, serves the kubelet API.
//!
//! Order: flags and port are checked first; then the client certificate is obtained, with which the node
//! registers; only a registered node can request a serving certificate.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::anyhow;
use certs::PairFiles;
use ipnet::Ipv4Net;
use kube::Client;
use kubelet_lite::certificate::authority::Follower;
use kubelet_lite::certificate::{
    CertificateSpec, Joined, Paths, Rotation, Store, join, keep_binding,
};
use kubelet_lite::node::host::HostState;
use kubelet_lite::{ClusterDns, Kubelet, KubeletConfig, Nodes, RuntimeKind, eviction};
use local::address::{advertised_address, listen};
use local::node_name::{certified_name, host_name};
use run_process::built_in::Board;
use run_process::endpoint::{Endpoint, Facts};
use run_process::host::signals::{Signals, StoppedAtOnce};
use run_process::host::watch::{Addressing, HostWatch, rerun};
use run_process::inside;
use run_process::stop::RealNodes;
use run_process::stop::{Grace, PodFate, Stopper};
use run_process::supervisor::{Stage, Supervisor};
use settings::kinds::owned;
use settings::kubelet::options::Options;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::omitted::Omitted;
use super::serving::Serving;
use super::tunnels::{Tunnels, api_beyond_nat};
use crate::node::kubelet_ports::{health_listener, serve_health, with_ipv6};
use crate::node::overlay::Overlay;
use crate::node::plan::{HOLLOW_NETWORK, NodePlan, check_runtime, containers_node, runtime_kind};
use crate::node::ports::Exposure;
use crate::node::service_proxy::ProxyPorts;
use crate::node::{dns_port, loopback_api};
use crate::traces::PodNetwork;

/// Number of nodes in [`HOLLOW_NETWORK`], with 256 addresses each.
const HOLLOW_NODES: u32 = 1 << 14;

/// An agent's token, which stays in memory.
#[derive(Default)]
pub struct Joining {
    pub token: Option<String>,
    /// True if the node acts as the version of Kubernetes that its servers have.
    pub follows_version: bool,
    /// Called once the node's name is bound to this host, which then needs no token again.
    pub on_bound: Option<Arc<dyn Fn() + Send + Sync>>,
    /// k3s's folder of images, which the node follows.
    pub images: Option<crate::up::preload::ImageFolder>,
}

pub fn run(options: &Options) -> anyhow::Result<()> {
    run_joining(options, Joining::default())
}

pub fn run_joining(options: &Options, joining: Joining) -> anyhow::Result<()> {
    options.check()?;
    let mut options = options.clone();
    options.network.follow_watched_directory();
    // As upstream, 0.0.0.0 and :: leave the choice open.
    options.node_ip.take_if(|address| address.is_unspecified());
    if options.node_ip.is_none() && options.address.is_unspecified() {
        options.node_ip = options.network.interface_address()?;
    }
    let options = &options;
    check_runtime(options.containers.kind(options.runtime))?;
    run_process::host::runtime::serve(serve(options, joining))
}

async fn serve(options: &Options, joining: Joining) -> anyhow::Result<()> {
    let mut signals = Signals::install()?;
    // The node may act only under the name in its certificate, whatever the host is called by now.
    let certified = || certified_name(&Store::client(&options.paths().certificates).current()?);
    let name = options.hostname_override.clone().or_else(certified).unwrap_or_else(host_name);
    let node_ip = options.node_ip.unwrap_or_else(|| advertised_address(options.address));
    let is_fixed = options.node_ip.is_some() || !options.address.is_unspecified();
    let addressing = if is_fixed { Addressing::Fixed } else { Addressing::WithOthers };
    let host = run_process::host::watch::start(node_ip, addressing);
    let address = SocketAddr::new(options.address, options.port);
    let listener = listen(address, "--address and --port").await?;
    let supervisor = Supervisor::default();
    let tasks = supervisor.stage();
    let stopper = Stopper::new(Grace::from_environment()?);
    // An agent's; a kubelet alone has no data directory.
    let endpoint = local::data_dir::exists(&options.root_dir)
        .then(|| Endpoint::start(&options.root_dir, &supervisor, &stopper));
    if let Some(listener) =
        health_listener(options.healthz_bind_address, options.healthz_port, &options.root_dir)
            .await?
    {
        serve_health(&tasks, listener, supervisor.clone(), |_| true);
    }
    let paths = options.paths();
    let joined = tokio::select! {
        joined = join(&paths, &name, joining.token.as_deref()) => joined?,
        signal = signals.next() => return Err(anyhow!("stopped by {signal} before the node had joined")),
    };
    let omitted = tokio::select! {
        omitted = Omitted::learn(&joined.kubeconfig, options) => omitted,
        signal = signals.next() => return Err(anyhow!("stopped by {signal} before the node had started")),
    };
    // Only the node's own --no-proxy also leaves the policies to another program.
    let owns_policies = !options.no_proxy;
    let options = &omitted.apply(options.clone());
    if joining.follows_version && !inside::is_inside() {
        super::version::follow(&tasks, &joined.kubeconfig.client("kubelet")?).await;
    }
    if let Some(mut images) = joining.images {
        images.load_archives().await;
        images.start(&tasks, None);
    }
    let board = Board::new(&supervisor);
    let real = RealNodes::default();
    if let Some(endpoint) = &endpoint {
        endpoint.tell(Facts { real: real.clone(), ..Facts::default() });
    }
    let authority = Follower::new(paths.authority());
    let node = Node {
        options,
        name,
        host,
        paths,
        authority,
        board,
        real,
        owns_policies,
        on_bound: joining.on_bound,
    };
    tokio::select! {
        started = node.start(&tasks, listener, joined) => started?,
        signal = signals.next() => return Err(anyhow!("stopped by {signal} before the node had started")),
    }
    omitted.remember(&options.root_dir);
    let outcome = tokio::select! {
        signal = signals.next() => {
            tracing::info!("received {signal}: stopping");
            Ok(())
        }
        failure = supervisor.failed() => Err(failure),
    };
    let pods = stopper.decide(true, &node.real).await;
    if pods == PodFate::Kept {
        tracing::info!("pods keep running");
    } else {
        stopper.halt_process(&node.real.all(), &mut signals).await;
    }
    let stop = async {
        tasks.stop().await;
        if pods != PodFate::Kept {
            run_data_plane::end(&options.root_dir.join("runtime")).await;
        }
        if pods == PodFate::Removed {
            if let Err(error) = remove_rules(&options.root_dir.join("runtime")).await {
                tracing::warn!("rules of Services stay on this host: {error:#}");
            }
            node.real.remove_pods().await;
            let layout = kubelet_lite::layout::Layout::new(&options.root_dir);
            if let Err(error) = kubelet_lite::volume::setup::unmount_all(&layout).await {
                tracing::error!(%error, "cannot unmount all volumes of pods");
            }
            crate::traces::kubelet_links::release_at_stop(&options.root_dir);
        }
    };
    tokio::select! {
        () = stop => outcome,
        signal = signals.next() => Err(StoppedAtOnce(signal).into()),
    }
}

/// Has to precede the removal of the bridge, which tells whose the rules are. Those of an isolated node end with it.
async fn remove_rules(runtime_dir: &std::path::Path) -> anyhow::Result<()> {
    if let Some(network) = PodNetwork::read(runtime_dir)?.filter(|_| !inside::is_inside()) {
        proxy::remove_leftovers(&network.names()).await?;
    }
    Ok(())
}

struct Node<'a> {
    options: &'a Options,
    name: String,
    host: HostWatch,
    paths: Paths,
    authority: Follower,
    board: Board,
    real: RealNodes,
    owns_policies: bool,
    on_bound: Option<Arc<dyn Fn() + Send + Sync>>,
}

impl Node<'_> {
    async fn start(
        &self,
        tasks: &Stage,
        listener: TcpListener,
        joined: Joined,
    ) -> anyhow::Result<()> {
        let client = joined.kubeconfig.client("kubelet")?;
        let plan = self.plan(&client).await?;
        let port = listener.local_addr()?.port();
        let (runs_containers, is_remote) = (plan.is_real, !inside::is_inside());
        if is_remote {
            let tunnels =
                Tunnels { kubeconfig: joined.kubeconfig.clone(), kubelet: listener.local_addr()? };
            tasks.part("tunnels", tunnels, Tunnels::run);
        }
        let loopback_port = self.options.network.loopback_api_port;
        if is_remote || loopback_port.is_some() {
            let kubeconfig = joined.kubeconfig.clone();
            loopback_api::start_on_joined_node(tasks, loopback_port, kubeconfig, client.clone());
        }
        let mut config = self.config(plan, client.clone(), port);
        // An isolated node has a developer's disk and memory, as the node of `up` has.
        if !inside::is_inside() {
            config.eviction = eviction::Policy::of_server(config.capacity.ephemeral_storage_bytes);
            // An agent has a data directory. A kubelet alone reserves no memory, as upstream's.
            if local::data_dir::exists(&self.options.root_dir) {
                config.reserve_memory();
            }
        }
        crate::assembly::kubelet(&self.options.common, &mut config);
        let logs = &self.options.containers.logs;
        let shared = inside::shared();
        if let Some(shared) = shared {
            (config.pod_logs, config.mounts) = (shared.logs.clone(), shared.mounts.clone());
        } else if runs_containers {
            let (place, note) =
                crate::traces::logs::open(logs, &self.options.root_dir.join("runtime"))?;
            config.pod_logs = place;
            note.iter().for_each(|note| tracing::warn!("{note}"));
        } else {
            logs.warn_if_named();
        }
        // A kubelet alone has no data directory, and is only at its --root-dir, as upstream's.
        let root = &self.options.root_dir;
        if runs_containers && local::data_dir::exists(root) {
            if let Some(note) = crate::traces::kubelet_links::provide(root, root) {
                tracing::warn!("{note}");
            }
            crate::node::usual_paths::add(&mut config.mounts, root);
        }
        config.registers_pod_cidr = match runs_containers {
            true => super::network::is_own(&client, &self.name, &config.pod_cidr).await,
            false => self.options.pod_cidr.is_some(),
        };
        let cluster_dns = match shared {
            // The first node routes for it.
            Some(shared) => shared.dns.clone(),
            None if runs_containers => self.join_network(tasks, &client).await?,
            None => None,
        };
        // Another cluster's DNS may know them, and a further node's loopback is not the machine's.
        if cluster_dns.is_none() || shared.is_some() {
            config.machine_names = &[];
        }
        let dns_server = cluster_dns.as_ref().map(|dns| run_data_plane::Dns {
            domain: dns.domain.clone(),
            placement: crate::node::dns_service::placement(&self.options.network),
            resolv_conf: self.options.common.resolv_conf.as_deref().map(Into::into),
            publication: None,
        });
        config.cluster_dns = self.options.common.dns(cluster_dns);
        let runtime = self.options.root_dir.join("runtime");
        if runs_containers && !self.options.no_proxy {
            crate::node::services::close_pods(client.clone(), &runtime, &self.options.proxy).await;
            let Options { metrics, address, .. } = self.options;
            let exposure = Exposure::new(metrics, *address, &self.host, &runtime);
            config.built_in = Some(Arc::new(self.board.clone()));
            let api = match inside::shared() {
                Some(shared) => Some(shared.api()),
                None if is_remote => api_beyond_nat(&joined.kubeconfig, &client, &runtime).await,
                None => None,
            };
            crate::node::services::start_on_joined_node(
                tasks,
                client.clone(),
                &self.name,
                &runtime,
                ProxyPorts { board: self.board.clone(), exposure },
                self.options.proxy.clone(),
                (dns_server, api),
            )
            .await;
        } else {
            run_data_plane::end(&runtime).await;
            if runs_containers && self.owns_policies {
                crate::node::services::start_policies_alone(
                    tasks,
                    client.clone(),
                    &self.name,
                    &runtime,
                    self.options.proxy.clone(),
                )
                .await;
            }
        }
        if runs_containers && !inside::is_inside() {
            tracing::info!("other machines reach {}", crate::node::exposure::workloads());
        }
        let listeners = with_ipv6(listener, &config.pod_cidr)?;
        let kubelet = Kubelet::new(config);
        if runs_containers {
            self.real.add(kubelet.handle());
        }
        let nodes = Nodes::new(vec![kubelet.handle()]);
        let registered = kubelet.registered();
        tasks.part("kubelet", kubelet, Kubelet::run);
        let with = (self.authority.clone(), client.clone());
        tasks.part("certificates", with, |(authority, client), stop| {
            stop.run_until_cancelled_owned(authority.run(client))
        });
        if let Some(key) = joined.host_key {
            let with = (client.clone(), self.name.clone(), key, self.on_bound.clone());
            tasks.part("certificates", with, |(client, name, key, on_bound), stop| {
                stop.run_until_cancelled_owned(async move {
                    let on_bound = move || on_bound.iter().for_each(|call| call());
                    keep_binding(client, &name, &key, &on_bound).await;
                })
            });
        }
        if joined.renews && self.options.rotate_certificates {
            let mut rotation =
                self.rotation(Store::client(&self.paths.certificates), client.clone());
            rotation.bootstrap = joined.bootstrap;
            tasks.part("certificates", (self.host.clone(), rotation), |(host, rotation), stop| {
                let work = move |_, stop| rotation.clone().run(stop, watch::Sender::new(false));
                rerun(host, |host| host.time_jumps, stop, work)
            });
        } else {
            tracing::warn!("the client certificate is not renewed automatically");
        }
        self.serve(tasks, listeners, nodes, client)?;
        tasks.job(
            "kubelet",
            (self.name.clone(), port, registered),
            async |(name, port, mut registered), stop| {
                if became_true(&stop, &mut registered).await {
                    // A closed pipe must not stop the node.
                    use std::io::Write;

                    let mut output = std::io::stdout().lock();
                    let _ = writeln!(output, "node {name} is registered, port {port}");
                    let _ = output.flush();
                    local::service::notify::ready();
                }
            },
        );
        Ok(())
    }

    fn address(&self) -> IpAddr {
        self.host.borrow().address
    }

    fn config(&self, plan: NodePlan, client: Client, port: u16) -> KubeletConfig {
        let connector: client::Connector = Arc::new(move |_identity| client.clone());
        let root = self.options.root_dir.clone();
        let mut config = plan.kubelet(&self.options.containers, connector, root, &self.host, port);
        let requested = Store::server(&self.paths.certificates).current_path();
        let requested = self.options.rotate_server_certificates.then_some(requested);
        config.certificates.server = owned(&self.options.tls_cert_file).or(requested);
        config.certificates.client = Some(Store::client(&self.paths.certificates).current_path());
        config.labels = self.options.labels();
        config.external_ips.clone_from(&self.options.network.node_external_ip);
        let volumes = match inside::shared() {
            Some(shared) => shared.volumes.clone(),
            None if inside::is_inside() => local::isolated::VOLUMES.into(),
            None => config.root_dir.join("volumes"),
        };
        config.local_volumes =
            std::path::absolute(volumes).ok().filter(|_| !self.options.no_local_volumes);
        config.taints = self.options.register_with_taints.clone();
        config
    }

    async fn plan(&self, client: &Client) -> anyhow::Result<NodePlan> {
        let Options { containers, network, .. } = self.options;
        let runtime_dir = self.options.root_dir.join("runtime");
        match runtime_kind(containers.kind(self.options.runtime))? {
            kind @ (RuntimeKind::Containers | RuntimeKind::Cri) => {
                let kept = PodNetwork::read(&runtime_dir)?.map(|kept| kept.pod_cidr);
                let spec =
                    self.options.common.cloud().first_spec(&self.options.register_with_taints);
                let assigned = match inside::shared() {
                    Some(shared) => shared.ranges(),
                    None => super::network::ranges(client, &self.name, &spec, kept).await,
                };
                let name = self.name.clone();
                dns_port::learn(client, &runtime_dir).await;
                let node =
                    containers_node(kind, name, &runtime_dir, &assigned, network, containers)
                        .await?;
                dns_port::remember(&runtime_dir);
                Ok(node)
            }
            RuntimeKind::Hollow => {
                let range = self.options.pod_cidr.unwrap_or_else(|| hollow_range(&self.name));
                Ok(NodePlan::hollow(self.name.clone(), range))
            }
            kind @ (RuntimeKind::Auto | RuntimeKind::None) => {
                Err(anyhow!("runtime {kind} is not supported here"))
            }
        }
    }

    /// Starts the network to other hosts. Returns the cluster's DNS.
    async fn join_network(
        &self,
        tasks: &Stage,
        client: &Client,
    ) -> anyhow::Result<Option<ClusterDns>> {
        let Some(own) = PodNetwork::read(&self.options.root_dir.join("runtime"))? else {
            return Ok(None);
        };
        let overlay = Overlay {
            flags: self.options.network.clone(),
            network: own.clone(),
            has_built_in_runtime: self.options.containers.kind(self.options.runtime)
                != RuntimeKind::Cri,
            client: client.clone(),
            node_name: self.name.clone(),
            host: self.host.clone(),
        };
        tasks.job("pod-network", overlay.clone(), crate::node::ignored::run);
        tasks.job("pod-network", overlay, Overlay::run);
        Ok(super::network::cluster_dns(client, &self.name, self.options, &own).await)
    }

    fn rotation(&self, store: Store, client: Client) -> Rotation {
        Rotation {
            store,
            spec: CertificateSpec::client(&self.name),
            second_address: None,
            client,
            bootstrap: None,
            switched: self.authority.switched(),
        }
    }

    /// Serves the kubelet API as soon as it has a serving certificate and the cluster's revocations.
    fn serve(
        &self,
        tasks: &Stage,
        listeners: Vec<TcpListener>,
        nodes: Nodes,
        client: Client,
    ) -> anyhow::Result<()> {
        // Only a dual-stack node has a second listener.
        let has_ipv6 = listeners.len() > 1 && inside::shared().is_none();
        let second = move |first: IpAddr| {
            network::interfaces::ipv6_beside(first).filter(|_| has_ipv6).map(IpAddr::V6)
        };
        let mut hosts = vec![self.name.clone(), self.address().to_string()];
        hosts.extend(second(self.address()).map(|address| address.to_string()));
        let serving = Serving {
            listeners,
            nodes,
            authorities: owned(&self.options.client_ca_file)
                .unwrap_or_else(|| self.paths.authority()),
            protocol: self.options.containers.hardening.tls.protocol(),
            cert_dir: self.paths.certificates.clone(),
            informed: self.authority.informed(),
            hosts,
        };
        let own = self.options.own_pair();
        if own.is_some() || !self.options.rotate_server_certificates {
            let pair = own.map_or_else(|| serving.self_signed(), Ok)?;
            tasks.vital("kubelet-listener", |stop| async move { serving.with(pair, stop).await });
            return Ok(());
        }
        let store = Store::server(&self.paths.certificates);
        let pair = PairFiles { certificate: store.current_path(), key: store.current_path() };
        let (rotation, name) = (self.rotation(store, client), self.name.clone());
        let available = watch::Sender::new(false);
        let issued = available.subscribe();
        let with = (self.host.clone(), rotation, name, available);
        tasks.part("certificates", with, move |(host, rotation, name, available), stop| {
            rerun(
                host,
                |host| *host,
                stop,
                move |host: HostState, stop| {
                    let spec = CertificateSpec::serving(&name, &[host.address]);
                    // A further node would be denied its address, which is in the pods' range.
                    let spec = inside::shared().and_then(|_| spec.fallback()).unwrap_or(spec);
                    let second_address = second(host.address);
                    Rotation { spec, second_address, ..rotation.clone() }
                        .run(stop, available.clone())
                },
            )
        });
        tasks.vital("kubelet-listener", |stop| serving.with_requested(pair, issued, stop));
        Ok(())
    }
}

/// Waits until `flag` is true. Returns false if cancelled before.
pub(super) async fn became_true(
    token: &CancellationToken,
    flag: &mut watch::Receiver<bool>,
) -> bool {
    let waited = token.run_until_cancelled(flag.wait_for(|value| *value)).await;
    matches!(waited, Some(Ok(_)))
}

/// Pod range of a simulated node, derived from its name.
fn hollow_range(node: &str) -> Ipv4Net {
    const BITS: u32 = 8;
    let mut hasher = DefaultHasher::new();
    node.hash(&mut hasher);
    let number = u32::try_from(hasher.finish() % u64::from(HOLLOW_NODES)).unwrap_or(0);
    let first = u32::from(HOLLOW_NETWORK.network()) + (number << BITS);
    Ipv4Net::new_assert(Ipv4Addr::from(first), 24)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hollow_nodes_have_ranges_of_their_own() {
        let range = hollow_range("n");
        assert_eq!(range, hollow_range("n"));
        assert_ne!(range, hollow_range("m"));
        assert!(HOLLOW_NETWORK.contains(&range));
    }
}
