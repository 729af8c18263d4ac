//! Pods that have outlived the last process while their data directory was moved.

use std::path::Path;

use anyhow::Context;
use container_runtime::containers::leftovers::Shim;
use run_process::stop::Grace;

use crate::traces::PodNetwork;

/// Stops pods that were started under another path, so that the kubelet starts them again: their shims
/// could neither start containers nor record exits. The bridge goes with them.
pub async fn stop_moved_pods(runtime_dir: &Path) -> anyhow::Result<()> {
    let Some(network) = PodNetwork::read(runtime_dir)? else { return Ok(()) };
    let sandboxes = base::file::list(&runtime_dir.join("sandboxes"))
        .context("cannot list the sandboxes of pods")?;
    let is_moved = |shim: &Shim| {
        sandboxes.iter().any(|own| Some(&**own) == shim.sandbox.file_name())
            && !shim.sandbox.exists()
    };
    if sandboxes.is_empty() || !Shim::all().iter().any(is_moved) {
        return Ok(());
    }
    tracing::warn!("the data directory was moved while its pods ran: they are started again");
    crate::clean::stop_pods(&network, runtime_dir, Grace::from_environment()?)
        .await
        .context("cannot stop the pods from before the data directory was moved")
}
