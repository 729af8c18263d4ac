//! The place of pods' logs, and the end of a node's entries there.

use std::path::Path;

use kubelet_lite::layout::Layout;
use kubelet_lite::logs::place::LogPlace;
use run_process::host::rootless;
use settings::node::logs::{PODS, PodLogOptions, fault};

use super::pod_network::PodNetwork;

/// The place for a node, and a note if it is not the one that was meant. Creates the directories: a
/// shipper may start before all other pods, and mount them.
pub fn open(
    options: &PodLogOptions,
    runtime_dir: &Path,
) -> anyhow::Result<(LogPlace, Option<String>)> {
    let Some(network) = PodNetwork::read(runtime_dir)? else {
        return Ok((LogPlace::default(), None));
    };
    let mut place = LogPlace::of(network.names().tag());
    let (pods, links) = options.directories(rootless::is_root());
    if let Some(fault) = pods.as_deref().and_then(prepare) {
        let note = format!(
            "pods' logs stay in the data directory, because {fault}; --pod-logs-dir names another place"
        );
        return Ok((place, Some(note)));
    }
    place.pods = pods;
    let note = links.as_deref().and_then(prepare).map(|fault| {
        format!(
            "containers get no links to their logs, because {fault}; --container-logs-dir names another place"
        )
    });
    place.links = links.filter(|_| note.is_none());
    Ok((place, note))
}

/// Creates a directory, or returns the reason for which it cannot be used.
fn prepare(directory: &Path) -> Option<String> {
    fault(directory).or_else(|| {
        let error = std::fs::create_dir_all(directory).err()?;
        Some(format!("{} cannot be created ({error})", directory.display()))
    })
}

/// Removes the entries of a node whose pods have all stopped from the host's directories of logs. If its data
/// directory stays, the logs move there. Blocking; failures are logged.
pub fn release(tag: &str, runtime_dir: Option<&Path>) {
    let place = LogPlace::of(tag);
    let mut result = Ok(());
    if let Some(data_dir) = runtime_dir.and_then(Path::parent) {
        // The kubelet's directory of `up` and `server`, and that of an agent or a kubelet.
        let own = [data_dir.join("kubelet"), data_dir.to_owned()].map(|root| (place.clone(), root));
        let parent = data_dir.join(local::nodes::DIRECTORY);
        let listed = base::file::list(&parent);
        let of_further = Vec::from_iter(
            listed
                .iter()
                .flatten()
                .map(|name| (place.for_further_node(&name.to_string_lossy()), parent.join(name))),
        );
        result = listed.map(drop);
        for (place, root) in own.into_iter().chain(of_further) {
            let layout = Layout::new(root);
            result = result.and(match local::data_dir::is_temporary(data_dir) {
                true => place.discard(&layout),
                false => place.withdraw(&layout),
            });
        }
    }
    // Only root has entries there, and others may not list it.
    if fault(Path::new(PODS)).is_none() {
        result = result.and(place.sweep(Path::new(PODS)));
    }
    if let Err(error) = result {
        tracing::warn!(%error, "logs of stopped pods stay on this host");
    }
}
