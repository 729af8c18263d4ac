//! The connection to a driver's node service.

use std::path::{Path, PathBuf};
use std::time::Duration;

use prost::Message;

use super::messages::{NodeCapabilities, NodeInfo};
use crate::pod::shared::Shared;
use crate::runtime::grpc::{Client, Status};
use crate::volume::Fault;
use crate::volume::node_mounts::NodeMounts;

/// As upstream; a call may format a disk.
const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone, Copy)]
pub enum Capability {
    Stage = 1,
    Expand = 3,
    SingleNodeMultiWriter = 5,
    MountGroup = 6,
}

pub struct Driver {
    client: Client,
    pub(super) info: NodeInfo,
    capabilities: NodeCapabilities,
    /// The kubelet's directory under the name by which the driver knows it.
    root: PathBuf,
}

impl Driver {
    /// `endpoint` is the socket's path as the driver has named it.
    pub async fn connect(
        shared: &Shared,
        client: Client,
        endpoint: &Path,
        versions: &[String],
    ) -> Result<Self, String> {
        let layout = &shared.layout;
        if !versions.iter().any(|version| version.trim_start_matches('v').starts_with("1.")) {
            return Err(format!("none of the CSI versions {versions:?} is supported, only 1.x"));
        }
        let failed = |error: Status| {
            format!("{error} (the kubelet's directory is {})", layout.root().display())
        };
        let info = client.unary("/csi.v1.Node/NodeGetInfo", &(), TIMEOUT).await.map_err(failed)?;
        let capabilities = client.unary("/csi.v1.Node/NodeGetCapabilities", &(), TIMEOUT).await;
        let root = alias(layout.root(), endpoint, &shared.config.mounts).to_owned();
        Ok(Self { client, info, capabilities: capabilities.map_err(failed)?, root })
    }

    pub(super) fn can(&self, wanted: Capability) -> bool {
        self.capabilities.capabilities.iter().any(|one| one.rpc == Some(wanted as i32))
    }

    /// A path below the kubelet's directory, for a request.
    pub(super) fn path(&self, relative: &Path) -> String {
        self.root.join(relative).to_string_lossy().into_owned()
    }

    pub(super) async fn call(
        &self,
        method: &'static str,
        request: &impl Message,
    ) -> Result<(), Fault> {
        let answer = self.client.unary(&format!("/csi.v1.Node/{method}"), request, TIMEOUT).await;
        // The events about these two name the step themselves.
        let step = (!matches!(method, "NodePublishVolume" | "NodeExpandVolume")).then_some(method);
        answer.map_err(|status| Fault::Driver { step, status })
    }
}

/// The name of `root` in a driver's endpoint. Its pod has the directory under that name, which is usually
/// /var/lib/kubelet.
fn alias<'a>(root: &'a Path, endpoint: &'a Path, mounts: &NodeMounts) -> &'a Path {
    let Ok(real) = root.canonicalize() else { return root };
    let is_root = |path: &&Path| mounts.on_host(path).canonicalize().is_ok_and(|path| path == real);
    endpoint.ancestors().find(is_root).unwrap_or(root)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::node_mounts::NodeMount;

    #[test]
    fn a_driver_hears_the_name_that_it_uses() {
        let directory = tempfile::tempdir().expect("a directory");
        let (root, link) = (directory.path(), directory.path().join("link"));
        std::os::unix::fs::symlink(root, &link).expect("a link");
        let usual = Path::new("/var/lib/kubelet");
        let mount = NodeMount { host_path: root.into(), node_path: usual.into(), read_only: false };
        let mounts = NodeMounts(vec![mount]);
        assert_eq!(alias(root, &link.join("plugins/d/csi.sock"), &mounts), link);
        assert_eq!(alias(root, &usual.join("plugins/d/csi.sock"), &mounts), usual);
        assert_eq!(alias(root, Path::new("/elsewhere/csi.sock"), &mounts), root);
    }
}
