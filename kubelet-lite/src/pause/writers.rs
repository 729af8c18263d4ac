//! The pods that can write to some volumes. All calls block.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::MappedFiles;
use crate::kubelet::NodeHandle;
use crate::layout::Layout;
use crate::pod::handle::Handle;
use crate::pod::types::Pod;
use crate::runtime::SandboxState;
use crate::runtime::host::processes::PodProcesses;
use crate::volume::spec::Volume;

pub struct Writers(pub(super) Vec<Writer>);

pub(super) struct Writer {
    pub sandbox_id: String,
    pub processes: PodProcesses,
    /// `None` until a node that has just started has listed its pods.
    pub handle: Option<Arc<Handle>>,
}

impl Writers {
    /// `paths` are the real paths of the volumes.
    pub fn find(node: &NodeHandle, paths: &[PathBuf]) -> io::Result<Self> {
        let tasks = tokio::runtime::Handle::current();
        let mut writers = Vec::new();
        for sandbox in
            tasks.block_on(node.runtime.list_pod_sandboxes()).map_err(io::Error::other)?
        {
            let handle = node.pods.get(&sandbox.uid);
            let pod = handle.as_ref().map(|handle| handle.pod());
            if sandbox.state != SandboxState::Ready
                || !writes_to(&node.layout, &sandbox.uid, pod.as_deref(), paths)?
            {
                continue;
            }
            let processes =
                tasks.block_on(node.runtime.processes(&sandbox.id)).map_err(io::Error::other)?;
            writers.extend(processes.map(|processes| Writer {
                sandbox_id: sandbox.id,
                processes,
                handle,
            }));
        }
        Ok(Self(writers))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn mapped_files(&self) -> MappedFiles {
        MappedFiles::read(self.0.iter().map(|writer| &writer.processes))
    }
}

fn writes_to(layout: &Layout, uid: &str, pod: Option<&Pod>, paths: &[PathBuf]) -> io::Result<bool> {
    let links = layout.volume_links(uid);
    for name in base::file::list(&links)? {
        let volume =
            pod.and_then(|pod| pod.spec.volumes.iter().find(|volume| name == volume.name.as_str()));
        if pod.zip(volume).is_some_and(|(pod, volume)| !is_writable(pod, volume)) {
            continue;
        }
        // Mounts of NFS and CSI lie among the node's files, and a look at them may hang.
        let target =
            links.join(name).read_link().ok().filter(|target| !target.starts_with(layout.root()));
        if let Some(target) = target.and_then(|target| target.canonicalize().ok())
            && paths.iter().any(|path| target.starts_with(path) || path.starts_with(&target))
        {
            return Ok(true);
        }
    }
    // A pod that has a directory above the volumes is the host's own agent, which must not stand still.
    let is_inside = |pod: &Pod, volume: &Volume| {
        let named = volume.host_path.as_ref().filter(|_| is_writable(pod, volume));
        let real = named.and_then(|named| Path::new(&named.path).canonicalize().ok());
        real.is_some_and(|real| paths.iter().any(|path| real.starts_with(path)))
    };
    Ok(pod.is_some_and(|pod| pod.spec.volumes.iter().any(|volume| is_inside(pod, volume))))
}

fn is_writable(pod: &Pod, volume: &Volume) -> bool {
    let mut mounts = pod.spec.all_containers().flat_map(|container| &container.volume_mounts);
    !volume.is_read_only() && mounts.any(|mount| mount.name == volume.name && !mount.read_only)
}
