//! The stop of pods that have outlived their node's process.

use std::path::Path;
use std::sync::Arc;

use container_runtime::containers::leftovers::Shim;
use container_runtime::containers::{Containers, ContainersConfig};
use kubelet_lite::kubelet::Registry;
use kubelet_lite::layout::Layout;
use kubelet_lite::shutdown::Halt;
use local::data_dir::Entry;
use local::files;
use network::Names;
use run_process::stop::{Grace, Node, Stopper};

use crate::traces::PodNetwork;

/// Adopts the pods of a runtime, stops them, and removes them with their network.
pub async fn stop_pods(
    network: &PodNetwork,
    runtime_dir: &Path,
    limit: Grace,
) -> anyhow::Result<()> {
    let halt = adopt(network, runtime_dir).await?;
    Stopper::new(limit).halt_leftovers(&[Node::Own(halt.clone())]).await;
    Ok(halt.runtime.shutdown().await?)
}

/// Stops the pods of a data directory and of its further nodes, while Services and DNS still work. Removes nothing.
/// The caller has found that the cluster of `names` is this directory's, and keeps it from starting.
pub async fn halt_pods(names: &Names, runtime_dir: &Path, limit: Grace) -> anyhow::Result<()> {
    let parent = Entry::Nodes.at(files::parent(runtime_dir));
    let further = base::file::list(&parent)?.into_iter().map(|name| Node::Separate {
        directory: parent.join(&name),
        name: name.to_string_lossy().into_owned(),
    });
    let mut nodes: Vec<Node> = further.collect();
    let sandboxes = base::file::list(&runtime_dir.join("sandboxes"))?;
    let is_own = |shim: &Shim| sandboxes.iter().any(|own| Some(&**own) == shim.sandbox.file_name());
    if Shim::all().iter().any(is_own)
        && let Some(network) = PodNetwork::read(runtime_dir)?
        && network.names() == *names
    {
        nodes.push(Node::Own(adopt(&network, runtime_dir).await?));
    }
    Stopper::new(limit).halt_leftovers(&nodes).await;
    Ok(())
}

async fn adopt(network: &PodNetwork, runtime_dir: &Path) -> anyhow::Result<Arc<Halt>> {
    let config = ContainersConfig::new(
        runtime_dir,
        network.cluster_id.clone(),
        network.cluster_cidr,
        network.pod_cidr,
        std::env::current_exe()?,
    );
    // An agent's data directory is also its kubelet's.
    let data_dir = files::parent(runtime_dir);
    let nested = Layout::new(Entry::Kubelet.at(data_dir));
    let layout = if nested.pods().exists() { nested } else { Layout::new(data_dir) };
    Ok(Arc::new(Halt::new(Containers::open(config).await?, layout, Registry::default())))
}
