//! Paths below the kubelet's root directory.
//!
//! ```text
//! pods/<uid>/volumes/<plugin>/<volume>       pods/<uid>/containers/<name>/<attempt>   (termination log)
//! pods/<uid>/etc-hosts                       logs/pods/<namespace>_<name>_<uid>/<container>/<attempt>.log
//! pods/<uid>/evicted.json, shut-down         pods/<uid>/stop.json, run-<container>.json, post-start-<container>
//! pods/<uid>/volume-subpaths/<volume>/<container>/<index of the mount>
//! pods/<uid>/volume-links/<volume>           pods/<uid>/volumeDevices/<plugin>/<PersistentVolume>
//! seccomp/                                   (profiles of type Localhost)
//! plugins/, plugins_registry/, device-plugins/   (sockets of drivers, staged volumes)
//! ```
//!
//! A pod's directory of logs may be a link to [its place on the host](crate::logs::place).

use std::io;
use std::path::{Path, PathBuf};

use crate::pod::types::Pod;
use crate::volume::spec::Volume;

/// Begins the names of the directories of built-in components' pods, which have no worker and are never orphans.
pub(crate) const BUILT_IN_PREFIX: &str = "built-in-";

#[derive(Clone, Debug)]
pub struct Layout {
    root: PathBuf,
}

/// A pod as its files name it. Only the directory of its logs tells more than the uid.
#[derive(Debug, Default)]
pub struct PodName {
    pub namespace: String,
    pub name: String,
    pub uid: String,
}

impl Layout {
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn plugins(&self) -> PathBuf {
        self.root.join("plugins")
    }

    pub fn plugin_registry(&self) -> PathBuf {
        self.root.join("plugins_registry")
    }

    pub fn device_plugins(&self) -> PathBuf {
        self.root.join("device-plugins")
    }

    /// Has an empty file for each sandbox that a backup has paused.
    pub fn pause_note(&self) -> PathBuf {
        self.root.join("paused")
    }

    pub fn pods(&self) -> PathBuf {
        self.root.join("pods")
    }

    pub fn pod(&self, uid: &str) -> PathBuf {
        self.root.join("pods").join(uid)
    }

    pub fn volumes(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("volumes")
    }

    /// A volume's directory, or the link to an external one.
    pub fn volume(&self, uid: &str, volume: &Volume) -> PathBuf {
        if volume.is_external() {
            return self.volume_links(uid).join(&volume.name);
        }
        self.volumes(uid).join(volume.plugin()).join(&volume.name)
    }

    /// Outside of `volumes`, where backup agents expect exactly one entry for each name.
    pub fn volume_links(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("volume-links")
    }

    pub fn volume_devices(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("volumeDevices")
    }

    pub fn sub_paths(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("volume-subpaths")
    }

    /// Directory of `Localhost` seccomp profiles, as upstream's below its root directory.
    pub fn seccomp_profiles(&self) -> PathBuf {
        self.root.join("seccomp")
    }

    pub fn etc_hosts(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("etc-hosts")
    }

    pub fn eviction_record(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("evicted.json")
    }

    pub fn stop_record(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("stop.json")
    }

    pub fn run_record(&self, uid: &str, container: &str) -> PathBuf {
        self.pod(uid).join(format!("run-{container}.json"))
    }

    pub fn post_start_mark(&self, uid: &str, container: &str) -> PathBuf {
        self.pod(uid).join(format!("post-start-{container}"))
    }

    pub fn shutdown_record(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("shut-down")
    }

    pub fn termination_logs(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("containers")
    }

    pub fn termination_log(&self, uid: &str, container: &str, attempt: u32) -> PathBuf {
        self.termination_logs(uid).join(container).join(attempt.to_string())
    }

    pub fn pod_logs(&self, pod: &Pod) -> PathBuf {
        let name = format!("{}_{}_{}", pod.namespace(), pod.name(), pod.uid());
        self.logs().join(name)
    }

    pub(crate) fn logs(&self) -> PathBuf {
        self.root.join("logs").join("pods")
    }

    /// The pods that have logs, then those that have a directory: a crash can leave either. Blocking.
    pub fn pods_with_files(&self) -> io::Result<Vec<PodName>> {
        let (logs, directories) =
            (base::file::list(&self.logs())?, base::file::list(&self.pods())?);
        let with_logs = logs.iter().filter_map(|entry| {
            let (namespace, rest) = entry.to_str()?.split_once('_')?;
            let (name, uid) = rest.rsplit_once('_')?;
            let is_name = !matches!(uid, "" | "." | "..");
            is_name.then(|| PodName {
                namespace: namespace.into(),
                name: name.into(),
                uid: uid.into(),
            })
        });
        let uids = directories.into_iter().filter_map(|entry| entry.into_string().ok());
        let uids = uids.filter(|uid| !uid.starts_with(BUILT_IN_PREFIX));
        Ok(with_logs.chain(uids.map(|uid| PodName { uid, ..PodName::default() })).collect())
    }

    /// Relative to `pod_logs`.
    pub fn log(container: &str, attempt: u32) -> PathBuf {
        Path::new(container).join(format!("{attempt}.log"))
    }
}
