//! Flags for the place and size of pods' logs, and the end of a node's entries there.

use std::path::{Path, PathBuf};

use clap::{ArgAction, value_parser};
use kubelet_lite::runtime::host::rotation::{LogLimits, MAX_FILES, MIN_FILES};
use local::exit::Usage;
use objects::quantity::Quantity;
use rustix::fs::{Access, access};

use crate::declaration::Declared;
use crate::kinds::Output;

const SYSTEM: &str = "/var/log";
pub const PODS: &str = "/var/log/pods";
const LINKS: &str = "/var/log/containers";
const NONE: &str = "none";

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = Nodes)]
pub struct PodLogOptions {
    /// Directory of pods' log files; `none` keeps them in the data directory [default: /var/log/pods for
    /// root, else none]
    #[arg(long, value_name = "DIR", env = "CORACLE_POD_LOGS_DIR", value_parser = directory)]
    #[setting(node_path, ignored_in_tests)]
    pod_logs_dir: Option<Output>,
    /// Directory of the links to these files, or `none` [default: /var/log/containers for root, else none]
    #[arg(long, value_name = "DIR", value_parser = directory)]
    #[setting(node_path, ignored_in_tests)]
    container_logs_dir: Option<Output>,
    /// Size at which a container's log file is rotated
    #[arg(long, value_name = "SIZE", default_value = "10Mi", value_parser = file_bytes)]
    #[setting(ignored_in_tests)]
    container_log_max_size: u64,
    /// Number of log files that a container keeps, at least 2
    #[arg(long, value_name = "N", default_value_t = LogLimits::default().files,
        value_parser = value_parser!(u16).range(i64::from(MIN_FILES)..=i64::from(MAX_FILES)))]
    #[setting(ignored_in_tests)]
    container_log_max_files: u16,
    /// Serve the files of /var/log at the kubelet's /logs/
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_value_t = true, default_missing_value = "true", action = ArgAction::Set)]
    #[setting(ignored_in_tests)]
    #[setting(protects_unless("true"))]
    enable_system_log_handler: bool,
}

pub fn directory(text: &str) -> Result<Output, String> {
    match text {
        NONE => Ok(Output(NONE.into())),
        _ => std::path::absolute(text).map(Output).map_err(|error| error.to_string()),
    }
}

/// As upstream, a negative size turns rotation off.
fn file_bytes(text: &str) -> Result<u64, &'static str> {
    let size = Quantity::parse(text).or(Err("a size such as 10Mi is expected"))?;
    Ok(u64::try_from(size.value()).unwrap_or(u64::MAX))
}

impl PodLogOptions {
    pub fn limits(&self) -> LogLimits {
        LogLimits { file_bytes: self.container_log_max_size, files: self.container_log_max_files }
    }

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
        if has_links && self.directories(rustix::process::geteuid().is_root()).0.is_none() {
            return Err(Usage("--container-logs-dir needs a --pod-logs-dir".to_owned()));
        }
        Ok(())
    }

    /// Of the files and of the links.
    pub fn directories(&self, is_root: bool) -> (Option<PathBuf>, Option<PathBuf>) {
        let pods = chosen(self.pod_logs_dir.as_deref(), is_root.then_some(PODS));
        let links = chosen(self.container_logs_dir.as_deref(), is_root.then_some(LINKS));
        let links = links.filter(|_| pods.is_some());
        (pods, links)
    }

    pub fn system_logs(&self) -> Option<PathBuf> {
        self.enable_system_log_handler.then(|| SYSTEM.into())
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
pub fn fault(directory: &Path) -> Option<String> {
    let nearest = directory.ancestors().find(|path| path.exists())?;
    let reason = match access(nearest, Access::WRITE_OK) {
        _ if !nearest.is_dir() => "it is not a directory".to_owned(),
        Err(errno) => errno.to_string(),
        Ok(()) => return None,
    };
    Some(format!("{} cannot be written ({reason})", nearest.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_of_logs_are_read() {
        let limits = |file_bytes, files| Some(LogLimits { file_bytes, files });
        for (flags, expected) in [
            (&[][..], Some(LogLimits::default())),
            (&["--container-log-max-size=1Mi", "--container-log-max-files=2"], limits(1 << 20, 2)),
            (&["--container-log-max-size=-1"], limits(u64::MAX, 5)),
            (&["--container-log-max-size=large"], None),
            (&["--container-log-max-files=1"], None),
            (&["--container-log-max-files=1001"], None),
        ] {
            let options = crate::flags::parse::<PodLogOptions>(flags).ok();
            assert_eq!(options.map(|options| options.limits()), expected, "{flags:?}");
        }
    }

    #[test]
    fn a_named_directory_must_be_usable() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let below = format!("{}/pods", file.path().display());
        let beside = format!("{}-pods/new", file.path().display());
        for (pods, links, refusal) in [
            (&*beside, NONE, None),
            (NONE, NONE, None),
            (&*below, NONE, Some("--pod-logs-dir: ")),
            (&*beside, &*below, Some("it is not a directory")),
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
