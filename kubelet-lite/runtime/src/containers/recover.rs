//! Recovery at start: adopts pods that still run, reports those that have exited, and removes what was
//! never finished or has no record.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use super::client::{ShimClient, ShimError};
use super::config::OpenError;
use super::create::load_container;
use super::directory::{ContainerDirectory, SandboxDirectory, children};
use super::leftovers::Shim;
use super::pod::Pod;
use super::protocol::{Reply, Request, Status};
use super::sandbox::remove_tree;
use super::state::{Containers, now};
use super::{app_armor, cgroup};

const AT_ONCE: usize = 32;

pub(crate) async fn recover(containers: &Arc<Containers>) -> Result<(), OpenError> {
    use futures::StreamExt;
    // A failed listing must not pass for an empty one: what runs would be removed as a leftover.
    let unlisted = |path: &Path| {
        let path = path.to_owned();
        move |source| OpenError::Io { operation: "list", path, source }
    };
    let mut directories = Vec::new();
    for path in children(&containers.sandboxes()).map_err(unlisted(&containers.sandboxes()))? {
        let directory = SandboxDirectory::new(path);
        let own = match directory.path().is_dir() {
            true => directory.containers().map_err(unlisted(directory.path()))?,
            false => Vec::new(),
        };
        directories.push((directory, own));
    }
    if !directories.is_empty() && containers.rootless.is_none() {
        let _ = base::task::spawn_blocking(app_armor::renew_default).await;
    }
    if !directories.is_empty() {
        let is_own = |shim: &&Shim| shim.sandbox.starts_with(containers.sandboxes());
        Shim::all().iter().filter(is_own).for_each(Shim::resume);
    }
    if !directories.is_empty() || containers.has_former_nat() {
        futures::stream::iter(directories)
            .for_each_concurrent(AT_ONCE, |(directory, own)| {
                recover_sandbox(containers, directory, own)
            })
            .await;
        containers.restore_host_ports().await;
    }
    remove_leftovers(containers).await
}

/// Recovers one sandbox from its directory, or removes it with all its resources.
async fn recover_sandbox(
    containers: &Arc<Containers>,
    directory: SandboxDirectory,
    own: Vec<ContainerDirectory>,
) {
    let Some(record) = directory.load() else {
        // Without a record nothing was created, unless the file is damaged. Then its shim still
        // knows the processes to kill.
        discard(&directory).await;
        return;
    };
    let id = record.id.clone();
    let finished = record.ready && record.node.is_none();
    let pod = Arc::new(Pod::new(directory.clone(), record.clone()));
    let shim = match record.stopped {
        true => None,
        false => ShimClient::connect(directory.path(), containers.listener(&pod)).await.ok(),
    };
    let mut report = ShimReport::default();
    if let Some(shim) = shim {
        match shim.call(Request::List).await {
            Ok(Reply::Listed { pause, containers }) => {
                report.pause = pause;
                report.statuses = containers;
                report.shim = Some(Arc::new(shim));
            }
            other => {
                let error = other.err().unwrap_or(ShimError::UnexpectedReply);
                tracing::warn!(sandbox = %id, %error, "the pod cannot be adopted, and is stopped");
                // Nothing would ask it to quit later.
                Shim::all()
                    .iter()
                    .filter(|shim| shim.sandbox == directory.path())
                    .for_each(Shim::kill);
            }
        }
    }
    let adopted = report.shim.is_some();
    restore(&pod, &own, report);
    containers.pods().insert(id.clone(), pod.clone());
    if adopted && finished {
        tracing::info!(pod = %format!("{}/{}", record.namespace, record.name), "adopted");
        return;
    }
    // Not stopped on request: its containers stay listed with their exit codes for the kubelet, but
    // nothing of it may go on running.
    if !record.stopped
        && let Err(error) = containers.tear_down(&pod).await
    {
        tracing::warn!(sandbox = %id, %error, "leftovers of a pod could not be removed");
    }
    if !finished && let Err(error) = containers.delete(&pod).await {
        tracing::warn!(sandbox = %id, %error, "leftovers of a pod could not be removed");
    }
}

/// A shim's report about its pod.
#[derive(Default)]
struct ShimReport {
    shim: Option<Arc<ShimClient>>,
    pause: Option<i32>,
    statuses: Vec<Status>,
}

/// Sets the pod's state from its files and, with precedence, from the shim's report.
fn restore(pod: &Pod, own: &[ContainerDirectory], report: ShimReport) {
    let entries: Vec<_> = own.iter().filter_map(load_container).collect();
    pod.update(|state| {
        for entry in entries {
            state.containers.insert(entry.record.id.clone(), entry);
        }
        for status in report.statuses {
            if let Some(entry) = state.containers.get_mut(&status.container) {
                entry.status = status;
            }
        }
        state.pause = report.pause;
        state.shim = report.shim;
        if state.shim.is_none() {
            let time = now();
            state.containers.values_mut().for_each(|entry| entry.lose(time));
        }
    });
    // Exits that were inferred are saved, so that the next runtime reports the same.
    let lost: Vec<(ContainerDirectory, Status)> = {
        let state = pod.state();
        let lost = state.containers.values().filter(|entry| entry.lost);
        lost.map(|entry| (pod.directory.container(&entry.record.id), entry.status.clone()))
            .collect()
    };
    for (directory, status) in lost {
        if let Err(error) = directory.save_status(&status) {
            tracing::warn!(container = status.container, %error, "exit of a container not recorded");
        }
    }
}

async fn discard(directory: &SandboxDirectory) {
    let ignore = Box::new(|_| ());
    if let Ok(shim) = ShimClient::connect(directory.path(), ignore).await {
        let _ = shim.call(Request::Quit).await;
    }
    if let Err(error) = remove_tree(directory.path()) {
        tracing::warn!(directory = %directory.path().display(), %error, "cannot be removed");
    }
}

/// Removes resources with this cluster's name that belong to no pod.
async fn remove_leftovers(containers: &Arc<Containers>) -> Result<(), OpenError> {
    let (mut cgroups, mut namespaces, mut links) =
        (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let (mut holders, mut users) = (BTreeMap::new(), BTreeSet::new());
    for pod in containers.all_pods() {
        let state = pod.state();
        let record = &state.record;
        users.extend(state.containers.keys().cloned());
        if !state.is_ready() {
            continue;
        }
        cgroups.insert(record.cgroup.clone());
        if let Some(network) = &record.network {
            if network.cni.is_none() {
                holders.insert(network.address, record.id.clone());
            }
            namespaces.insert(network.netns.clone());
            links.insert(network.veth.clone());
        }
    }
    // A full disk must not stop the start: the addresses are right in memory.
    if let Err(error) = containers.ipam().restore(holders) {
        tracing::warn!(%error, "addresses of pods not recorded");
    }
    containers.store.retain_users(|user| users.contains(user))?;
    let mut found = network::leftovers(&containers.names).await?;
    for names in [&mut found.links, &mut found.namespaces] {
        names.retain(|name| !network::further_node::is_own(name));
    }
    let bridge = containers.names.bridge();
    for link in found.links.iter().filter(|link| **link != bridge && !links.contains(*link)) {
        network::delete_link(link).await?;
    }
    for name in found.namespaces.iter().filter(|name| !namespaces.contains(*name)) {
        network::netns::delete(name)?;
    }
    let parent = containers.pods_cgroup.clone();
    let swept = base::task::spawn_blocking(move || {
        for group in parent.groups() {
            let paths = cgroup::children(group).into_iter().map(|name| format!("{group}/{name}"));
            for stray in paths.filter(|path| !cgroups.contains(path)) {
                if let Err(error) = cgroup::remove(&stray) {
                    tracing::warn!(cgroup = stray, %error, "cannot be removed");
                }
            }
        }
        parent.remove_former();
    });
    let _ = swept.await;
    Ok(())
}
