//! A pod's use of the node's disk, measured by walking its directories.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::checkpoint::blocking;
use crate::layout::Layout;
use crate::pod::types::Pod;
use crate::runtime::host::disk::usage;
use crate::runtime::{Container, ContainerState, Runtime};

/// Bytes by name.
#[derive(Default)]
pub struct PodUsage {
    /// emptyDirs on disk.
    pub volumes: BTreeMap<String, u64>,
    /// Writable layer and logs.
    pub containers: BTreeMap<String, u64>,
    /// The hosts file and the termination logs, which containers can write.
    pub files: u64,
    /// Layers and logs of containers that have ended. They count against no limit, but an eviction frees them.
    pub ended: u64,
}

impl PodUsage {
    pub async fn measure(layout: &Layout, runtime: &dyn Runtime, pod: &Pod) -> Self {
        let walk = async |path: PathBuf| blocking(move || usage(&path)).await;
        let files = walk(layout.etc_hosts(pod.uid())).await
            + walk(layout.termination_logs(pod.uid())).await;
        let mut found = Self { files, ..Self::default() };
        for volume in &pod.spec.volumes {
            if volume.empty_dir.as_ref().is_some_and(|source| source.medium.is_empty()) {
                found
                    .volumes
                    .insert(volume.name.clone(), walk(layout.volume(pod.uid(), volume)).await);
            }
        }
        // Volumes count against their limits even while the runtime does not answer.
        let (_, containers) = runtime.pod(pod.uid()).await.unwrap_or_else(|error| {
            tracing::warn!(pod = pod.key(), %error, "containers not measured");
            Default::default()
        });
        // The attempts of a container share a directory of logs, which counts for the running one.
        let mut logs = BTreeMap::new();
        for Container { id, name, state, .. } in containers {
            if !logs.contains_key(&name) {
                logs.insert(name.clone(), walk(layout.pod_logs(pod).join(&name)).await);
            }
            let layer = runtime.writable_layer_bytes(&id).await.unwrap_or(0);
            if state == ContainerState::Running {
                found.containers.insert(name, layer);
            } else {
                found.ended += layer;
            }
        }
        for (name, bytes) in logs {
            *found.containers.get_mut(&name).unwrap_or(&mut found.ended) += bytes;
        }
        found
    }

    pub fn total(&self) -> u64 {
        self.volumes.values().chain(self.containers.values()).chain([&self.files]).sum()
    }
}
