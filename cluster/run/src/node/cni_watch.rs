//! `--cni-watch-dir`: the directory shows the network in use, and a plug-in's file there takes its place.

use std::path::Path;
use std::time::Duration;

use base::file::{PUBLIC, Survives};
use serde_json::json;
use settings::node::network::plug_in_configuration;

use crate::traces::PodNetwork;

/// The last by name, as a runtime takes the first.
pub const FILE: &str = "99-coracle.conflist";
/// A file has to be there for two looks, so that its writer has finished.
const INTERVAL: Duration = Duration::from_secs(2);

/// Returns only if the process cannot be started again. A plug-in's file that goes changes nothing until the next
/// start: add-ons remove theirs during their own restarts.
pub async fn follow(directory: &Path, network: &PodNetwork, uses_plug_in: bool) {
    let own = directory.join(FILE);
    if uses_plug_in {
        let _ = std::fs::remove_file(own);
        return std::future::pending().await;
    }
    // A CRI runtime has been given such a file already.
    if network::cni::configurations(directory)
        .all(|path| !path.to_string_lossy().contains("-coracle-"))
        && let Err(error) = show(&own, network)
    {
        tracing::warn!(%error, "{} does not show the pod network", directory.display());
    }
    let mut seen = None;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let found = plug_in_configuration(directory);
        if let Some(path) = found.as_ref().filter(|_| found == seen) {
            tracing::warn!("{} replaces the built-in pod network; starting again", path.display());
            return tracing::error!("{:#}", run_process::host::shell::start_again());
        }
        seen = found;
    }
}

fn show(file: &Path, network: &PodNetwork) -> std::io::Result<()> {
    let plugin =
        json!({"type": "coracle", "bridge": network.names().bridge(), "subnet": network.pod_cidr});
    let list = json!({"cniVersion": "0.4.0", "name": "coracle", "plugins": [plugin]});
    std::fs::create_dir_all(base::file::parent(file))?;
    base::file::replace(file, format!("{list:#}\n").as_bytes(), PUBLIC, Survives::ProcessCrash)
}
