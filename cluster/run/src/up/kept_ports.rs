//! The ports that a cluster has chosen in place of 80 and 443, which it keeps so that its URLs stay the same.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use local::choice::{LocalCluster, Places};
use local::data_dir::{default_path, rootless_path, runtime_path};
use local::files;
use proxy::edge::NodePort;
use run_process::host::rootless;
use serde::{Deserialize, Serialize};

#[derive(Default, PartialEq, Deserialize, Serialize)]
pub(super) struct KeptPorts {
    /// The directory in which this was written. A copy leaves the ports to its original.
    directory: PathBuf,
    /// The ports of the last start, by the usual ports that they stand for.
    bound: BTreeMap<u16, u16>,
}

impl KeptPorts {
    /// Empty if the file is missing. A damaged one is a warning, since it costs only the choice of another port.
    pub(super) fn read(runtime_dir: &Path) -> Self {
        Self::load(runtime_dir).unwrap_or_else(|error| {
            tracing::warn!("the Ingress may get other ports than at the last start: {error:#}");
            Self::default()
        })
    }

    fn load(runtime_dir: &Path) -> anyhow::Result<Self> {
        let path = path(runtime_dir);
        if !path.try_exists().with_context(files::cannot("read", &path))? {
            return Ok(Self::default());
        }
        let kept: Self = files::read_json(&path)?;
        Ok(if files::is_same(&kept.directory, runtime_dir) { kept } else { Self::default() })
    }

    pub(super) fn substitute(&self, usual: u16) -> Option<u16> {
        self.bound.get(&usual).copied().filter(|bound| *bound != usual)
    }

    /// Records the ports of this start. A failure is a warning, since a cluster also starts on a full disk.
    pub(super) fn update(&self, runtime_dir: &Path, ports: &[NodePort]) {
        let bound = ports.iter().map(|port| (port.usual, port.bound)).collect();
        let now = Self { directory: runtime_dir.to_owned(), bound };
        let write = || -> anyhow::Result<()> {
            files::private_directory(runtime_dir)?;
            files::write(&path(runtime_dir), files::PRIVATE, &serde_json::to_vec(&now)?)
        };
        if now != *self
            && let Err(error) = write()
        {
            tracing::warn!("the next start may choose other ports for the Ingress: {error:#}");
        }
    }
}

/// Another running cluster of this user whose Ingress or Gateways have the port.
pub(super) fn holder(port: u16, own_runtime_dir: &Path) -> Option<LocalCluster> {
    let default = if rootless::is_entered() { rootless_path() } else { default_path() };
    Places::beside(&default.ok()?).ok()?.list().ok()?.into_iter().find(|cluster| {
        let runtime_dir = runtime_path(&cluster.data_dir);
        !files::is_same(&runtime_dir, own_runtime_dir)
            && cluster.is_running()
            && KeptPorts::load(&runtime_dir)
                .inspect_err(|error| {
                    tracing::warn!("another cluster may have port {port}: {error:#}")
                })
                .is_ok_and(|kept| kept.bound.values().any(|bound| *bound == port))
    })
}

fn path(runtime_dir: &Path) -> PathBuf {
    runtime_dir.join("ingress-ports.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_record_is_named_and_replaced() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path();
        assert!(KeptPorts::load(directory).is_ok(), "a missing record is no error");
        std::fs::write(path(directory), "{").unwrap();
        let error = KeptPorts::load(directory).map(drop).unwrap_err();
        assert!(error.to_string().contains("ingress-ports.json"), "{error}");
        KeptPorts::read(directory).update(directory, &[NodePort { usual: 80, bound: 8080 }]);
        assert_eq!(KeptPorts::load(directory).unwrap().substitute(80), Some(8080));
    }
}
