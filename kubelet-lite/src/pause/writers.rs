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
    // A pod that has a directory above the volumes is the host's own agent, which must not stand still.
    let is_inside = |used: &Path| {
        used.canonicalize().is_ok_and(|real| paths.iter().any(|path| real.starts_with(path)))
    };
    let links = layout.volume_links(uid);
    for name in base::file::list(&links)? {
        let volume =
            pod.and_then(|pod| pod.spec.volumes.iter().find(|volume| name == volume.name.as_str()));
        if pod.zip(volume).is_some_and(|(pod, volume)| !is_writable(pod, volume)) {
            continue;
        }
        // Mounts of NFS and CSI lie among the node's files, and a look at them may hang.
        let is_mount = |target: &PathBuf| {
            target.starts_with(layout.pods()) || target.starts_with(layout.plugins())
        };
        if links.join(name).read_link().is_ok_and(|target| !is_mount(&target) && is_inside(&target))
        {
            return Ok(true);
        }
    }
    let names_it = |pod: &Pod, volume: &Volume| {
        is_writable(pod, volume)
            && volume.host_path.as_ref().is_some_and(|named| is_inside(Path::new(&named.path)))
    };
    Ok(pod.is_some_and(|pod| pod.spec.volumes.iter().any(|volume| names_it(pod, volume))))
}

fn is_writable(pod: &Pod, volume: &Volume) -> bool {
    let mut mounts = pod.spec.all_containers().flat_map(|container| &container.volume_mounts);
    !volume.is_read_only() && mounts.any(|mount| mount.name == volume.name && !mount.read_only)
}
