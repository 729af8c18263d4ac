//! Runs a node: joins the cluster, registers the node, serves the kubelet API.
//!
//! Order: flags and port are checked first; then the client certificate is obtained, with which the node
//! registers; only a registered node can request a serving certificate.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context, anyhow};
use certs::PairFiles;
use client::https::Kubeconfig;
use ipnet::Ipv4Net;
use kube::Client;
use kubelet_lite::certificate::{
    CertificateSpec, Joined, Paths, Rotation, Store, follow_authority, join,
};
use kubelet_lite::node::host::HostState;
use kubelet_lite::runtime::hollow::Hollow;
use kubelet_lite::{Kubelet, KubeletConfig, Nodes, RuntimeKind};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::Options;
use super::serving::{self, Serving};
use crate::up::host_watch::{self, Addressing, HostWatch, rerun};
use crate::up::{
    Group, NodePlan, Overlay, PodNetwork, Signals, advertised_address, certified_name,
    containers_node, host_name, runtime_kind,
};

/// Time for remaining tasks to end at exit.
const SHUTDOWN_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(1);

/// Address range of simulated pods. It is never routed.
const HOLLOW_NETWORK: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 128, 0, 0), 10);
/// Number of nodes in that range, with 256 addresses each.
const HOLLOW_NODES: u32 = 1 << 14;

pub fn run(options: &Options) -> anyhow::Result<()> {
    options.check()?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("cannot start the async runtime")?;
    let result = runtime.block_on(serve(options));
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    result
}

async fn serve(options: &Options) -> anyhow::Result<()> {
    let mut signals = Signals::install()?;
    // The node may act only under the name in its certificate, whatever the host is called by now.
    let certified = || certified_name(&Store::client(&options.paths().certificates).current()?);
    let name = options.hostname_override.clone().or_else(certified).unwrap_or_else(host_name);
    let node_ip = options.node_ip.unwrap_or_else(|| advertised_address(options.address));
    let is_fixed = options.node_ip.is_some() || !options.address.is_unspecified();
    let addressing = if is_fixed { Addressing::Fixed } else { Addressing::WithOthers };
    let host = host_watch::start(node_ip, addressing);
    let address = SocketAddr::new(options.address, options.port);
    let listener = TcpListener::bind(address).await.map_err(|error| {
        anyhow!("cannot listen on {address}: {error}; choose with --address and --port")
    })?;
    let tasks = Group::default();
    serving::health(&tasks, SocketAddr::new(options.healthz_bind_address, options.healthz_port))
        .await?;
    if let Some(path) = options.pod_manifest_path.as_ref().filter(|path| !path.exists()) {
        tracing::warn!("no static pods until {} exists", path.display());
    }
    let paths = options.paths();
    let joined = tokio::select! {
        joined = join(&paths, &name) => joined?,
        signal = signals.next() => return Err(anyhow!("stopped by {signal} before the node had joined")),
    };
    let node = Node { options, name, host, paths };
    tokio::select! {
        started = node.start(&tasks, listener, joined) => started?,
        signal = signals.next() => return Err(anyhow!("stopped by {signal} before the node had started")),
    }
    let signal = signals.next().await;
    tracing::info!("received {signal}: stopping; pods keep running");
    tokio::select! {
        () = tasks.stop() => Ok(()),
        signal = signals.next() => Err(anyhow!("stopped at once by a second {signal}")),
    }
}

struct Node<'a> {
    options: &'a Options,
    name: String,
    host: HostWatch,
    paths: Paths,
}

impl Node<'_> {
    async fn start(
        &self,
        tasks: &Group,
        listener: TcpListener,
        joined: Joined,
    ) -> anyhow::Result<()> {
        let client = joined.kubeconfig.client("kubelet")?;
        let plan = self.plan(&client).await?;
        let port = listener.local_addr()?.port();
        let runs_containers = !plan.runtime.pretends();
        let mut config = self.config(plan, client.clone(), port);
        self.options.resources.apply(&mut config);
        config.registers_pod_cidr = match runs_containers {
            true => super::network::is_own(&client, &self.name, &config.pod_cidr).await,
            false => self.options.pod_cidr.is_some(),
        };
        config.cluster_dns = self.options.dns(match runs_containers {
            true => self.join_network(tasks, &client).await?,
            false => None,
        });
        if runs_containers && !self.options.no_proxy {
            let runtime = self.options.root_dir.join("runtime");
            crate::up::services::start_on_joined_node(tasks, client.clone(), &self.name, &runtime);
        }
        let kubelet = Kubelet::new(config);
        let nodes = Nodes::new(vec![kubelet.handle()]);
        let mut registered = kubelet.registered();
        tasks.spawn(kubelet.run(tasks.token()));
        self.follow_authority(tasks, client.clone());
        if joined.renews && self.options.rotate_certificates {
            let rotation =
                self.rotation(Store::client(&self.paths.certificates), client.clone())?;
            let work = move |_, stop| rotation.clone().run(stop, watch::Sender::new(false));
            tasks.spawn(rerun(self.host.clone(), |host| host.time_jumps, tasks.token(), work));
        } else {
            tracing::warn!("the client certificate is not renewed automatically");
        }
        self.serve(tasks, listener, nodes, client)?;
        let (name, token) = (self.name.clone(), tasks.token());
        tasks.spawn(async move {
            if became_true(&token, &mut registered).await {
                // A closed pipe must not stop the node.
                use std::io::Write;
                let mut output = std::io::stdout().lock();
                let _ = writeln!(output, "node {name} is registered, port {port}");
                let _ = output.flush();
            }
        });
        Ok(())
    }

    fn address(&self) -> IpAddr {
        self.host.borrow().address
    }

    fn config(&self, plan: NodePlan, client: Client, port: u16) -> KubeletConfig {
        let connector: client::Connector = Arc::new(move |_identity| client.clone());
        let root = self.options.root_dir.clone();
        let name = self.name.clone();
        let mut config =
            KubeletConfig::new(name, connector, plan.runtime, root, self.address(), port);
        config.host = Some(self.host.clone());
        config.pod_cidr = plan.pod_cidr;
        config.policy = self.options.containers.policy();
        config.resolv_conf = self.options.resolv_conf.clone();
        config.static_pod_path = self.options.pod_manifest_path.clone();
        config.labels = self.options.labels();
        config.taints = self.options.register_with_taints.clone();
        if let Some(pods) = self.options.max_pods {
            config.capacity.pods = pods;
        }
        config
    }

    async fn plan(&self, client: &Client) -> anyhow::Result<NodePlan> {
        let Options { containers, network, .. } = self.options;
        match runtime_kind(containers.kind(self.options.runtime))? {
            kind @ (RuntimeKind::Containers | RuntimeKind::Cri) => {
                let runtime_dir = self.options.root_dir.join("runtime");
                let kept = PodNetwork::read(&runtime_dir)?.map(|kept| kept.pod_cidr);
                let assigned = super::network::ranges(
                    client,
                    &self.name,
                    &self.options.register_with_taints,
                    kept,
                )
                .await;
                if kind == RuntimeKind::Cri {
                    return containers.cri_node(&runtime_dir, &assigned, network).await;
                }
                containers_node(&runtime_dir, &assigned, network, containers).await
            }
            RuntimeKind::Hollow => {
                let range = self.options.pod_cidr.unwrap_or_else(|| hollow_range(&self.name));
                Ok(NodePlan {
                    name: self.name.clone(),
                    runtime: Arc::new(Hollow::new(range.network(), range.prefix_len())),
                    pod_cidr: range.to_string(),
                })
            }
            kind @ (RuntimeKind::Auto | RuntimeKind::None) => {
                Err(anyhow!("runtime {kind} is not supported here"))
            }
        }
    }

    /// Starts the network to other hosts. Returns the address of the cluster's DNS.
    async fn join_network(&self, tasks: &Group, client: &Client) -> anyhow::Result<Option<IpAddr>> {
        let Some(own) = PodNetwork::read(&self.options.root_dir.join("runtime"))? else {
            return Ok(None);
        };
        let parts = (self.options.network.clone(), own.clone(), client.clone(), self.name.clone());
        let work = move |host: HostState, stop| {
            let (flags, own, client, name) = parts.clone();
            async move {
                if let Some(overlay) = Overlay::of(&flags, &own, host.address) {
                    overlay.run(client, name, stop).await;
                }
            }
        };
        tasks.spawn(rerun(self.host.clone(), |host| host.address, tasks.token(), work));
        Ok(super::network::cluster_dns(client, &self.name, self.options, &own).await)
    }

    fn follow_authority(&self, tasks: &Group, client: Client) {
        let (path, token) = (self.paths.authority(), tasks.token());
        tasks.spawn(async move {
            token.run_until_cancelled(follow_authority(client, &path)).await;
        });
    }

    fn rotation(&self, store: Store, client: Client) -> anyhow::Result<Rotation> {
        let bootstrap = match &self.options.bootstrap_kubeconfig {
            Some(path) if path.exists() => Some(Kubeconfig::read(path)?.client("kubelet")?),
            Some(_) | None => None,
        };
        let (spec, clock) =
            (CertificateSpec::client(&self.name), kubelet_lite::pod::time::system_clock());
        Ok(Rotation { store, spec, client, bootstrap, clock })
    }

    /// Serves the kubelet API as soon as there is a serving certificate.
    fn serve(
        &self,
        tasks: &Group,
        listener: TcpListener,
        nodes: Nodes,
        client: Client,
    ) -> anyhow::Result<()> {
        let serving = Serving {
            listener,
            nodes,
            authorities: self
                .options
                .client_ca_file
                .clone()
                .unwrap_or_else(|| self.paths.authority()),
            cert_dir: self.paths.certificates.clone(),
            hosts: [self.name.clone(), self.address().to_string()],
        };
        let (token, own) = (tasks.token(), self.options.own_pair());
        if own.is_some() || !self.options.rotate_server_certificates {
            tasks.spawn(serving.with(own.map_or_else(|| serving.self_signed(), Ok)?, token)?);
            return Ok(());
        }
        let store = Store::server(&self.paths.certificates);
        let pair = PairFiles { certificate: store.current_path(), key: store.current_path() };
        let (rotation, name) = (self.rotation(store, client)?, self.name.clone());
        let available = watch::Sender::new(false);
        let issued = available.subscribe();
        let work = move |host: HostState, stop| {
            let spec = CertificateSpec::serving(&name, &[host.address]);
            Rotation { spec, bootstrap: None, ..rotation.clone() }.run(stop, available.clone())
        };
        tasks.spawn(rerun(self.host.clone(), |host| *host, token.clone(), work));
        tasks.spawn(async move {
            if let Err(error) = serving.with_requested(pair, issued, token).await {
                tracing::error!(
                    "cannot serve the kubelet API, so `kubectl logs` fails for this node: {error:#}"
                );
            }
        });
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
