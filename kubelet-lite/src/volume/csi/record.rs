//! The record of one pod's use of one volume. Paths are upstream's, on which some drivers rely.

use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::checkpoint::{self, Error, blocking, entries};
use crate::layout::Layout;
use crate::volume::directory::is_mounted;

const PLUGIN: &str = "volumes/kubernetes.io~csi";
const FILE: &str = "vol_data.json";
/// Staged volumes and published devices, below the kubelet's directory.
pub const SHARED_MOUNTS: &str = "plugins/kubernetes.io/csi";

/// The furthest step that may have had an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Progress {
    Wanted,
    Staging,
    Staged,
    Publishing,
    /// By a driver that only writes files.
    Published,
    Mounted,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    pub pod_uid: String,
    /// Name of the PersistentVolume, or of the inline volume.
    #[serde(rename = "specVolID")]
    pub name: String,
    pub driver_name: String,
    pub volume_handle: String,
    pub is_block: bool,
    pub needs_attachment: bool,
    pub needs_staging: bool,
    pub progress: Progress,
}

impl Record {
    /// The volume's name in a node's status.
    pub fn unique_name(&self) -> String {
        format!("kubernetes.io/csi/{}^{}", self.driver_name, self.volume_handle)
    }

    /// This and the other paths are relative to the kubelet's directory.
    pub fn directory(&self) -> PathBuf {
        Path::new("pods").join(&self.pod_uid).join(PLUGIN).join(&self.name)
    }

    pub fn target(&self) -> PathBuf {
        match self.is_block {
            true => format!("{SHARED_MOUNTS}/volumeDevices/publish/{}/{}", self.name, self.pod_uid)
                .into(),
            false => self.directory().join("mount"),
        }
    }

    pub fn staging(&self) -> Option<PathBuf> {
        let below = match self.is_block {
            true => format!("volumeDevices/staging/{}", self.name),
            false => format!("{}/{}/globalmount", self.driver_name, digest(&[&self.volume_handle])),
        };
        self.needs_staging.then(|| Path::new(SHARED_MOUNTS).join(below))
    }

    /// False also if the mount has gone, as it has after a restart of the host.
    pub fn is_published(&self, layout: &Layout) -> bool {
        self.progress == Progress::Published
            || self.progress == Progress::Mounted && is_mounted(&layout.root().join(self.target()))
    }

    pub fn file(&self, layout: &Layout) -> PathBuf {
        layout.root().join(self.directory()).join(FILE)
    }

    pub async fn save(&mut self, layout: &Layout, progress: Progress) -> Result<(), Error> {
        self.progress = progress;
        checkpoint::write(self.file(layout), self).await
    }

    /// The other users of the same staged volume.
    pub async fn siblings(&self, layout: &Layout) -> Result<Vec<Self>, Error> {
        let mut all = of_node(layout).await?;
        all.retain(|other| {
            other.staging() == self.staging() && other.directory() != self.directory()
        });
        Ok(all)
    }
}

/// The records in a pod's directory. Blocking.
pub fn of_pod(directory: &Path) -> Result<Vec<Record>, Error> {
    let volumes = entries(&directory.join(PLUGIN))?;
    volumes.iter().filter_map(|volume| checkpoint::read(&volume.join(FILE)).transpose()).collect()
}

/// Fails if one cannot be read: its volume must not be taken for unused.
pub async fn of_node(layout: &Layout) -> Result<Vec<Record>, Error> {
    let pods = layout.pods();
    let read = move || {
        let all: Result<Vec<_>, _> = entries(&pods)?.iter().map(|pod| of_pod(pod)).collect();
        all.map(|all| all.concat())
    };
    blocking(read).await
}

pub fn digest(parts: &[&str]) -> String {
    HEXLOWER.encode(&Sha256::digest(parts.concat()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[tokio::test]
    async fn a_failed_listing_is_not_taken_for_a_node_without_volumes() {
        let root = tempfile::tempdir().unwrap();
        let layout = Layout::new(root.path());
        assert!(of_node(&layout).await.unwrap().is_empty());
        fs::create_dir_all(layout.volumes("u")).unwrap();
        fs::write(layout.pod("stray file"), "").unwrap();
        assert!(of_node(&layout).await.unwrap().is_empty());
        // A link to itself cannot be listed even by root.
        let volumes = layout.pod("u").join(PLUGIN);
        std::os::unix::fs::symlink(&volumes, &volumes).unwrap();
        let error = of_node(&layout).await.unwrap_err().to_string();
        assert!(error.starts_with(volumes.to_str().unwrap()), "{error}");
    }
}
