//! The cgroups of pods, which CRI leaves to the kubelet, by either driver.

use std::io;
use std::path::Path;

use super::connection::{CgroupDriver, Cri};
use super::slice;
use crate::containers::cgroup::{self, all_pods};
use runtime_contract::{PodsUsage, Resources, SandboxConfig};

/// Creates the cgroup of a sandbox and returns its path; `None` if systemd is out of reach.
pub async fn create(cri: &Cri, sandbox: &SandboxConfig) -> io::Result<Option<String>> {
    let SandboxConfig { uid, attempt, .. } = sandbox;
    let resources = &cgroup::pod_limits(sandbox);
    let path = match cri.config.cgroup_driver {
        CgroupDriver::Cgroupfs => format!("{}/pod{uid}-{attempt}", cri.pods_cgroup.path()),
        CgroupDriver::Systemd if Path::new(slice::SOCKET).exists() => slice::path(uid, *attempt),
        CgroupDriver::Systemd => {
            cgroup::refuse_process_limit(resources, &format!("{} is missing", slice::SOCKET))?;
            tracing::warn!(uid, "no cgroup for the pod as a whole: {} is missing", slice::SOCKET);
            return Ok(None);
        }
    };
    let (group, limits) = (path.clone(), resources.clone());
    match slice::unit(&path) {
        Some(unit) => slice::start(unit, resources).await?,
        None => {
            let parent = cri.pods_cgroup.clone();
            let create = move || parent.provide().and_then(|()| cgroup::create(&group, &limits));
            base::task::spawn_blocking(create).await??
        }
    }
    Ok(Some(path))
}

/// Limits the parent of all pods.
pub async fn bound_all(cri: &Cri, mut limits: Resources) -> io::Result<()> {
    match cri.config.cgroup_driver {
        CgroupDriver::Cgroupfs => {
            let parent = cri.pods_cgroup.clone();
            base::task::spawn_blocking(move || parent.bound(limits)).await?
        }
        CgroupDriver::Systemd if Path::new(slice::SOCKET).exists() => {
            let postponed = all_pods::postpone_memory(slice::PARENT, &mut limits);
            slice::set_limits(slice::PARENT, &limits).await.and(postponed)
        }
        CgroupDriver::Systemd => Ok(()),
    }
}

pub fn usage_of_all(cri: &Cri) -> Option<PodsUsage> {
    match cri.config.cgroup_driver {
        CgroupDriver::Cgroupfs => cri.pods_cgroup.usage(),
        CgroupDriver::Systemd => all_pods::usage(slice::PARENT),
    }
}

pub async fn resize(path: Option<String>, limits: Resources) -> io::Result<()> {
    let Some(path) = path else { return Ok(()) };
    let Some(unit) = slice::unit(&path).map(str::to_owned) else {
        return base::task::spawn_blocking(move || cgroup::resize(&path, &limits, &[])).await?;
    };
    let checked = limits.clone();
    base::task::spawn_blocking(move || cgroup::check_usage(&path, &checked)).await??;
    slice::set_limits(&unit, &limits).await
}

pub async fn remove(path: Option<String>) -> io::Result<()> {
    let Some(path) = path else { return Ok(()) };
    match slice::unit(&path) {
        Some(unit) => slice::stop(unit).await,
        None => base::task::spawn_blocking(move || cgroup::remove(&path)).await?,
    }
}
