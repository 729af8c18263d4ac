//! Discovery of this host's running cluster through its `run.json`.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use serde::Deserialize;

use crate::{Host, Usage};

/// Data directory of clusters that root started.
const ROOT_DATA_DIR: &str = "/var/lib/coracle";

/// The fields of `run.json` that a client of the store needs.
#[derive(Debug, Deserialize)]
struct RunFile {
    pid: u32,
    client: Option<String>,
}

/// Endpoint and PKI directory of a running cluster.
#[derive(Debug)]
pub struct Found {
    pub endpoint: String,
    pub pki: PathBuf,
}

/// Looks in the named directory, else beside `$KUBECONFIG`, in the default data directory, and for any other
/// running cluster of this user.
///
/// A named directory without a running cluster is an error, and so is a choice between several others.
pub fn find(named: Option<&Path>, host: &Host<'_>) -> anyhow::Result<Option<Found>> {
    if let Some(directory) = named {
        let found = read(directory)?;
        return found.map(Some).with_context(|| {
            format!("no cluster runs in {}: it has no run.json", directory.display())
        });
    }
    let kubeconfigs = std::env::var_os("KUBECONFIG").unwrap_or_default();
    let beside: Vec<PathBuf> = std::env::split_paths(&kubeconfigs)
        .filter_map(|path| path.parent().map(Path::to_owned))
        .collect();
    for directory in beside.into_iter().chain(host.default_data_dir.clone()) {
        if let Some(found) = read(&directory)? {
            return Ok(Some(found));
        }
    }
    match &running()[..] {
        [] => Ok(None),
        [directory] => read(directory),
        several => Err(ambiguous(several).into()),
    }
}

fn ambiguous(directories: &[PathBuf]) -> Usage {
    let list: Vec<String> = directories.iter().map(|path| path.display().to_string()).collect();
    Usage(format!(
        "several clusters run on this host; choose one with --cluster-dir: {}",
        list.join(", ")
    ))
}

/// Data directories of running clusters, as far as this user may see them: each is locked by its process,
/// which therefore has the lock file open.
fn running() -> Vec<PathBuf> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut found: Vec<PathBuf> =
        processes.filter_map(|process| data_dir_of(&process.path())).collect();
    found.sort();
    found
}

fn data_dir_of(process: &Path) -> Option<PathBuf> {
    let pid: u32 = process.file_name()?.to_str()?.parse().ok()?;
    let program = fs::read_link(process.join("exe")).ok()?;
    // The name ends with ` (deleted)` if the binary has been replaced.
    if !program.file_name()?.to_str()?.starts_with("coracle") {
        return None;
    }
    let files = fs::read_dir(process.join("fd")).ok()?.flatten();
    let locks = files
        .filter_map(|file| fs::read_link(file.path()).ok())
        .filter(|path| path.ends_with("lock"));
    let mut directories = locks.filter_map(|lock| lock.parent().map(Path::to_owned));
    directories
        .find(|directory| parse(directory).is_ok_and(|run| run.is_some_and(|run| run.pid == pid)))
}

/// True if root may run a cluster in its default directory, which this user cannot look into.
pub fn may_be_unreadable() -> bool {
    let run_file = fs::metadata(Path::new(ROOT_DATA_DIR).join("run.json"));
    run_file.is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

fn read(directory: &Path) -> anyhow::Result<Option<Found>> {
    let Some(run) = parse(directory)? else { return Ok(None) };
    let Some(endpoint) = run.client else {
        return Err(Usage(format!(
            "the cluster in {} does not listen for etcd clients; start it without \
             --no-etcd-listener",
            directory.display()
        ))
        .into());
    };
    Ok(Some(Found { endpoint, pki: directory.join("pki") }))
}

fn parse(directory: &Path) -> anyhow::Result<Option<RunFile>> {
    let path = directory.join("run.json");
    let text = base::file::optional(fs::read(&path))
        .with_context(|| format!("cannot read {}", path.display()))?;
    let Some(text) = text else { return Ok(None) };
    let run = serde_json::from_slice(&text)
        .with_context(|| format!("{} is not what `coracle up` writes", path.display()))?;
    Ok(Some(run))
}
