//! Removal of a cluster's traces.

use std::path::Path;

use anyhow::{Context, anyhow, bail};
use container_runtime::containers::leftovers::{self, Leftover};
use local::sudo::SudoUser;
use local::{data_dir, files};
use network::Names;
use run_process::host::rootless;
use run_process::host::runtime::block_on;
use run_process::host::sudo_user::KubeconfigCopy;
use run_process::stop::Grace;

use super::pods::stop_pods;
use super::survey::Cluster;
use super::verdict::Verdict;
use crate::traces::PodNetwork;
use crate::traces::{kubelet_links, record};

/// Result of an attempt to remove a cluster's traces.
pub struct Removal {
    pub removed: Vec<Leftover>,
    /// Fails if something is still there.
    pub result: anyhow::Result<()>,
}

/// Removes what dead clusters have left, before a node starts. Failures are logged: they are not the node's.
pub async fn remove_dead(clusters: Vec<Cluster>) {
    for cluster in clusters.iter().filter(|cluster| cluster.verdict == Verdict::Dead) {
        let tag = cluster.names.tag();
        match remove_cluster(cluster).await {
            Ok(Removal { removed, result: Ok(()) }) => {
                tracing::info!(
                    cluster = tag,
                    "removed {} leftovers of a dead cluster",
                    removed.len()
                );
            }
            Ok(Removal { result: Err(error), .. }) | Err(error) => {
                let error = format!("{error:#}");
                tracing::warn!(cluster = tag, error, "leftovers of a dead cluster stay");
            }
        }
    }
}

/// Removes all traces of a dead cluster, and its directory if that was temporary.
pub async fn remove_cluster(cluster: &Cluster) -> anyhow::Result<Removal> {
    let runtime_dir = cluster.runtime_dir.as_deref();
    let mut removal = remove_traces(&cluster.names, runtime_dir).await?;
    if cluster.is_temporary
        && let Some(data_dir) = runtime_dir.and_then(Path::parent)
        // A start with --data-dir may have made it permanent since.
        && (data_dir::is_temporary(data_dir) || !data_dir::exists(data_dir))
    {
        removal.result = removal.result.and(remove_data(data_dir));
    }
    Ok(removal)
}

/// Removes what a cluster has in the kernel. Where its data is still there, its pods get their stop signals.
/// The caller keeps the cluster from starting meanwhile.
pub async fn remove_traces(names: &Names, runtime_dir: Option<&Path>) -> anyhow::Result<Removal> {
    let network = runtime_dir.and_then(|dir| PodNetwork::read_file(dir).transpose());
    let (network, runtime_dir) = match network {
        Some(Ok(network)) if network.names() == *names => (Some(network), runtime_dir),
        // By now the directory is another cluster's.
        Some(_) => (None, None),
        None => (None, runtime_dir),
    };
    let ended = match runtime_dir {
        Some(runtime_dir) => {
            let data_dir = files::parent(runtime_dir).to_owned();
            // By now, the running nodes of an isolated cluster may have the directory.
            if !data_dir::is_isolated(&data_dir) || data_dir::is_temporary(&data_dir) {
                base::task::spawn_blocking(move || run_isolated::sweep(&data_dir)).await?;
            }
            run_data_plane::await_orphans(runtime_dir).await;
            run_data_plane::end(runtime_dir).await
        }
        // It ends by itself when its bridge goes.
        None => Vec::new(),
    };
    let mut removal = remove_pods(names, network, runtime_dir).await?;
    if let Some(runtime_dir) = runtime_dir {
        kubelet_links::release_at_stop(files::parent(runtime_dir));
    }
    removal.removed.extend(ended.into_iter().map(Leftover::Process));
    Ok(removal)
}

async fn remove_pods(
    names: &Names,
    network: Option<PodNetwork>,
    runtime_dir: Option<&Path>,
) -> anyhow::Result<Removal> {
    if let Some(runtime_dir) = runtime_dir {
        kubelet_lite::remove_crictl_files(runtime_dir.join(kubelet_lite::runtime::CRI_SOCKET));
    }
    let found = leftovers::find(names, runtime_dir).await?;
    if found.is_empty() {
        // Rules may be there without any interface. Only root can see them; a user's end with its pods.
        if rootless::is_root()
            && let Err(error) = network::cleanup(names).await
        {
            tracing::warn!(%error, "rules of the cluster may stay on this host");
        }
        crate::traces::logs::release(names.tag(), runtime_dir);
        crate::traces::cni_files::withdraw(names, runtime_dir);
        record::remove(names.tag());
        return Ok(Removal { removed: found, result: Ok(()) });
    }
    if !rustix::process::geteuid().is_root() {
        bail!("the leftovers of cluster {} can be removed by root only", names.tag());
    }
    if let Err(error) = proxy::remove_leftovers(names).await {
        tracing::warn!(%error, "rules of Services stay on this host");
    }
    if let (Some(network), Some(runtime_dir)) = (network, runtime_dir)
        && let Err(error) = stop_pods(&network, runtime_dir, Grace::NONE).await
    {
        tracing::warn!(%error, "pods are killed, because they cannot be stopped in order");
    }
    let result = leftovers::remove(names, runtime_dir).await;
    crate::traces::logs::release(names.tag(), runtime_dir);
    crate::traces::cni_files::withdraw(names, runtime_dir);
    let left = leftovers::find(names, runtime_dir).await?;
    let removed = found.into_iter().filter(|leftover| !left.contains(leftover)).collect();
    let result = match left.first() {
        Some(first) => Err(match result {
            Err(error) => anyhow!("{first} is still there: {error}"),
            Ok(()) => anyhow!("{first} is still there"),
        }),
        None => {
            record::remove(names.tag());
            result.map_err(Into::into)
        }
    };
    Ok(Removal { removed, result })
}

/// Clusters whose runtime directory this is, or was.
pub fn tags_of(runtime_dir: &Path) -> Vec<Names> {
    let current = PodNetwork::read(runtime_dir).ok().flatten();
    let mut found: Vec<Names> = current.iter().map(PodNetwork::names).collect();
    // A copy that has never run has nothing on the host, even if a link leads it to the original's runtime directory.
    if data_dir::is_copy(files::parent(runtime_dir)) {
        found.clear();
    }
    for tag in record::tags() {
        let names = Names::of(&tag);
        // A container that shares the records has other directories under the same paths.
        let is_here = record::read(&tag).is_some_and(|record| {
            record.runtime_dir == runtime_dir
                && record.network_namespace == record::network_namespace()
        });
        if is_here && !found.contains(&names) {
            found.push(names);
        }
    }
    found
}

/// Removes a temporary cluster whose process has ended: its traces, its directory, and its kubeconfig in the
/// home directory of the user behind sudo. Goes on after a failure and returns the first.
pub fn remove_temporary(data_dir: &Path) -> anyhow::Result<()> {
    let runtime_dir = data_dir.join("runtime");
    let mut result = Ok(());
    run_isolated::sweep(data_dir);
    for names in tags_of(&runtime_dir) {
        let removal = block_on(remove_traces(&names, Some(&runtime_dir)));
        result = result.and(removal.and_then(|removal| removal.result));
    }
    result.and(remove_data(data_dir))
}

/// The whole directory goes, since it was made for this cluster. Mounts in it are detached, not entered.
fn remove_data(data_dir: &Path) -> anyhow::Result<()> {
    if let Some(user) = SudoUser::of_process() {
        KubeconfigCopy::all_of(&user, data_dir).iter().for_each(KubeconfigCopy::remove);
    }
    leftovers::remove_directory(data_dir)
        .with_context(|| format!("cannot remove {}", data_dir.display()))
}

/// Removes the entries of a cluster that has ended from the host's logs, and its record if it has left nothing.
pub async fn forget(names: &Names, runtime_dir: &Path) {
    crate::traces::logs::release(names.tag(), Some(runtime_dir));
    crate::traces::cni_files::withdraw(names, Some(runtime_dir));
    kubelet_links::release_at_stop(files::parent(runtime_dir));
    let left = leftovers::find(names, Some(runtime_dir)).await;
    if left.is_ok_and(|left| left.is_empty()) {
        record::remove(names.tag());
    }
}
