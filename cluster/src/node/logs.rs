//! Flags for the place of pods' logs, and the end of a node's entries there.

use std::path::{Path, PathBuf};

use clap::ArgAction;
use kubelet_lite::layout::Layout;
use kubelet_lite::logs::place::LogPlace;
use rustix::fs::{Access, access};

use super::pod_network::PodNetwork;
use crate::exit::Usage;
use crate::host::rootless;

const SYSTEM: &str = "/var/log";
const PODS: &str = "/var/log/pods";
const LINKS: &str = "/var/log/containers";
const NONE: &str = "none";

#[derive(Clone, Debug, clap::Args)]
pub struct PodLogOptions {
    /// Directory of pods' log files; `none` keeps them in the data directory [default: /var/log/pods for
    /// root, else none]
    #[arg(long, value_name = "DIR", env = "CORACLE_POD_LOGS_DIR", value_parser = directory)]
    pod_logs_dir: Option<PathBuf>,
    /// Directory of the links to these files, or `none` [default: /var/log/containers for root, else none]
    #[arg(long, value_name = "DIR", value_parser = directory)]
    container_logs_dir: Option<PathBuf>,
    /// Serve the files of /var/log at the kubelet's /logs/
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_value_t = true, default_missing_value = "true", action = ArgAction::Set)]
    enable_system_log_handler: bool,
}

fn directory(text: &str) -> Result<PathBuf, String> {
    match text {
        NONE => Ok(NONE.into()),
        _ => std::path::absolute(text).map_err(|error| error.to_string()),
    }
}

impl PodLogOptions {
    /// Refuses a directory that is named and cannot be used.
    pub fn check(&self) -> Result<(), Usage> {
        for (flag, given) in
            [("pod-logs-dir", &self.pod_logs_dir), ("container-logs-dir", &self.container_logs_dir)]
        {
            if let Some(path) = chosen(given.as_deref(), None)
                && let Some(fault) = fault(&path)
            {
                return Err(Usage(format!("--{flag}: {fault}: name another directory, or none")));
            }
        }
        let has_links = chosen(self.container_logs_dir.as_deref(), None).is_some();
        if has_links && self.directories().0.is_none() {
            return Err(Usage("--container-logs-dir needs a --pod-logs-dir".to_owned()));
        }
        Ok(())
    }

    /// Of the files and of the links.
    fn directories(&self) -> (Option<PathBuf>, Option<PathBuf>) {
        let is_root = rustix::process::geteuid().is_root() && !rootless::is_entered();
        let pods = chosen(self.pod_logs_dir.as_deref(), is_root.then_some(PODS));
        let links = chosen(self.container_logs_dir.as_deref(), is_root.then_some(LINKS));
        let links = links.filter(|_| pods.is_some());
        (pods, links)
    }

    pub fn system_logs(&self) -> Option<PathBuf> {
        self.enable_system_log_handler.then(|| SYSTEM.into())
    }

    /// The place for a node, and a note if it is not the one that was meant. Creates the directories: a
    /// shipper may start before all other pods, and mount them.
    pub fn open(&self, runtime_dir: &Path) -> anyhow::Result<(LogPlace, Option<String>)> {
        let Some(network) = PodNetwork::read(runtime_dir)? else {
            return Ok((LogPlace::default(), None));
        };
        let mut place = LogPlace::of(network.names().tag());
        let (pods, links) = self.directories();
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

    /// Logs a warning if a directory is named for a node whose pods write no files.
    pub fn warn_if_named(&self) {
        if chosen(self.pod_logs_dir.as_deref(), None).is_some() {
            tracing::warn!("--pod-logs-dir has no effect: simulated pods write no log files");
        }
    }
}

fn chosen(given: Option<&Path>, default: Option<&str>) -> Option<PathBuf> {
    given.or(default.map(Path::new)).filter(|path| *path != Path::new(NONE)).map(Path::to_owned)
}

/// The reason for which this process could not create a directory or write in it.
fn fault(directory: &Path) -> Option<String> {
    let nearest = directory.ancestors().find(|path| path.exists())?;
    let reason = match access(nearest, Access::WRITE_OK) {
        _ if !nearest.is_dir() => "it is no directory".to_owned(),
        Err(errno) => errno.to_string(),
        Ok(()) => return None,
    };
    Some(format!("{} cannot be written ({reason})", nearest.display()))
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
        let parent = data_dir.join(lifecycle::nodes::DIRECTORY);
        let listed = base::file::list(&parent);
        let of_neighbours = Vec::from_iter(
            listed
                .iter()
                .flatten()
                .map(|name| (place.for_neighbour(&name.to_string_lossy()), parent.join(name))),
        );
        result = listed.map(drop);
        for (place, root) in own.into_iter().chain(of_neighbours) {
            let layout = Layout::new(root);
            result = result.and(match crate::data_dir::is_temporary(data_dir) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_directory_must_be_usable() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let below = format!("{}/pods", file.path().display());
        let beside = format!("{}-pods/new", file.path().display());
        for (pods, links, refusal) in [
            (&*beside, NONE, None),
            (NONE, NONE, None),
            (&*below, NONE, Some("--pod-logs-dir: ")),
            (&*beside, &*below, Some("it is no directory")),
            (NONE, &*beside, Some("needs a --pod-logs-dir")),
        ] {
            let flags = ["--pod-logs-dir", pods, "--container-logs-dir", links];
            let options: PodLogOptions = crate::flags::parse(&flags).expect("accepted");
            match (options.check(), refusal) {
                (Err(Usage(message)), Some(part)) => assert!(message.contains(part), "{message}"),
                (result, _) => assert!(result.is_ok() && refusal.is_none(), "{flags:?}"),
            }
        }
    }
}
