//! The choice and the opening of a node's runtime.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use client::Connector;
use container_runtime::containers::{Containers, ContainersConfig};
use ipnet::Ipv4Net;
use kubelet_lite::hollow::Hollow;
use kubelet_lite::runtime::Runtime;
use kubelet_lite::{KubeletConfig, RuntimeKind};
use network::Names;
use run_process::host::rootless;
use run_process::host::watch::HostWatch;
use settings::node::network::{AssignedRanges, NetworkOptions};
use settings::node::runtime::RuntimeOptions;

use super::pod_network;
use crate::checkup;
use crate::traces::{PodNetwork, cni_files};

/// Address range of simulated pods. It is never routed, so any private range works.
pub const HOLLOW_NETWORK: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 128, 0, 0), 10);

/// Name, runtime and pod range of a node to start.
pub struct NodePlan {
    pub name: String,
    pub runtime: Arc<dyn Runtime>,
    pub pod_cidr: String,
    /// False for a node that simulates its pods.
    pub is_real: bool,
    /// The runtime again, if it is the built-in one with the built-in network.
    pub built_in: Option<Arc<Containers>>,
}

impl NodePlan {
    /// The kubelet's configuration, for [`crate::assembly::kubelet`]. `port` is that of its server.
    pub fn kubelet(
        &self,
        options: &RuntimeOptions,
        connector: Connector,
        root: PathBuf,
        host: &HostWatch,
        port: u16,
    ) -> KubeletConfig {
        let (name, address) = (self.name.clone(), host.borrow().address);
        let mut config =
            KubeletConfig::new(name, connector, self.runtime.clone(), root, address, port);
        config.policy = options.policy();
        config.confinement = run_process::inside::confinement();
        config.configures_crictl = self.configures_crictl();
        config.host = Some(host.clone());
        config.pod_cidr.clone_from(&self.pod_cidr);
        config.machine_names = &network::isolation::MACHINE_NAMES;
        config.ipv6_beside = network::interfaces::ipv6_beside;
        config
    }

    fn configures_crictl(&self) -> bool {
        let Some(runtime) = self.runtime.inspector() else { return false };
        let socket = runtime.socket();
        let data_dir = socket.parent().and_then(Path::parent);
        data_dir.is_some_and(crate::traces::kubelet_links::has_usual_places)
    }

    pub fn hollow(name: String, range: Ipv4Net) -> Self {
        let runtime = Arc::new(Hollow::new(range.network(), range.prefix_len()));
        Self { name, runtime, pod_cidr: range.to_string(), is_real: false, built_in: None }
    }
}

/// Resolves `auto`, and refuses containers on a host that cannot run them. The refusal is no usage error, so that a
/// service is started again: a module or a mount may come later.
pub fn runtime_kind(requested: RuntimeKind) -> anyhow::Result<RuntimeKind> {
    let kind = if requested == RuntimeKind::Auto { RuntimeKind::Containers } else { requested };
    if kind == RuntimeKind::Containers {
        checkup::require_containers()?;
    }
    Ok(kind)
}

/// As [`runtime_kind`], for a check before other hosts hear of this one.
pub fn check_runtime(requested: RuntimeKind) -> anyhow::Result<()> {
    // A rootless node joins nobody, and is checked once it has its network.
    if rootless::is_entered() {
        return Ok(());
    }
    runtime_kind(requested).map(drop)
}

/// A node that runs real containers, with images and sandboxes in `runtime_dir`.
pub async fn containers_node(
    kind: RuntimeKind,
    name: String,
    runtime_dir: &Path,
    assigned: &AssignedRanges,
    options: &NetworkOptions,
    runtime: &RuntimeOptions,
) -> anyhow::Result<NodePlan> {
    /// As upstream's kubelet: the kernel kills every pod before this process.
    const OOM_SCORE: i32 = -999;
    base::oom::set_score("self", OOM_SCORE);
    if base::oom::score("self") != Some(OOM_SCORE) && !network::node_netns::is_separate() {
        tracing::info!("this process keeps its oom_score_adj: lowering it needs CAP_SYS_RESOURCE");
    }
    if kind == RuntimeKind::Cri {
        return super::cri::cri_node(runtime, name, runtime_dir, assigned, options).await;
    }
    super::moved_pods::stop_moved_pods(runtime_dir).await?;
    let network = PodNetwork::claim(runtime_dir, assigned, options).await?;
    let shim = std::env::current_exe().context("cannot find this program's own file")?;
    let config = ContainersConfig::new(
        runtime_dir.to_owned(),
        network.cluster_id.clone(),
        network.cluster_cidr,
        network.pod_cidr,
        shim,
    );
    let handlers = runtime.handlers();
    let registries = runtime.registries.for_pulls(base::file::parent(runtime_dir))?;
    let config = ContainersConfig { handlers, registries, ..config };
    let names = Names::of(&config.cluster_id);
    let places = cni_files::places(&network, options);
    if places.directories.is_empty() {
        cni_files::withdraw(&names, Some(runtime_dir));
    }
    cni_files::discard_empty(&places);
    // Before the first pod. The watch of the directories tries again, and reports failures.
    cni_files::offer(&network, &places);
    let runtime = match Containers::open(ContainersConfig {
        cni: options.cni(),
        places,
        ipv6: network.ipv6,
        services: local::service::unit::of_nodes(),
        ..config
    })
    .await
    {
        Ok(runtime) => runtime,
        Err(error) => {
            pod_network::release(&names).await;
            return Err(error).context("cannot run containers");
        }
    };
    let built_in = options.cni().is_none().then(|| runtime.clone());
    Ok(NodePlan { name, runtime, pod_cidr: network.pod_cidrs(), is_real: true, built_in })
}
