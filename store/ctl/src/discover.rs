//! Discovery of this host's running cluster through its `run.json`.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use base::order::Order;
use serde::Deserialize;

use crate::Usage;
use crate::arguments::{Global, ProgramName};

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

/// The binary's rule for which cluster a command means.
pub trait Clusters {
    /// The cluster that the flags name, or else the environment.
    fn named(&self, name: Option<&str>, path: Option<&Path>) -> anyhow::Result<Option<Choice>>;
    /// The cluster for a command that names none. It need not run.
    fn usual(&self, effect: Effect) -> anyhow::Result<Option<Choice>>;
}

pub struct Choice {
    pub data_dir: PathBuf,
    /// Tells the user which cluster is taken, and why. `None` if there is only one.
    pub message: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    Keeps,
    /// The command removes something, and is refused if the cluster is in doubt.
    Removes,
}

/// The search of one command.
pub struct Finder<'a> {
    pub clusters: &'a dyn Clusters,
    pub called: ProgramName,
    pub effect: Effect,
}

impl Finder<'_> {
    /// The cluster of the flags or the environment. It is an error if that does not run.
    pub fn named(&self, global: &Global) -> anyhow::Result<Option<Found>> {
        let (name, path) = (global.cluster_name.as_deref(), global.cluster_dir.as_deref());
        let Some(choice) = self.clusters.named(name, path)? else { return Ok(None) };
        let found = self.take(&choice, global)?.with_context(|| {
            format!("no cluster runs in {}: it has no run.json", choice.data_dir.display())
        })?;
        Ok(Some(found))
    }

    /// Looks beside `$KUBECONFIG`, then by the binary's rule, then for any other running cluster of this
    /// user. A choice between several others is an error.
    pub fn unnamed(&self, global: &Global) -> anyhow::Result<Option<Found>> {
        let kubeconfigs = std::env::var_os("KUBECONFIG").unwrap_or_default();
        for path in std::env::split_paths(&kubeconfigs) {
            let Some(directory) = path.parent() else { continue };
            if let Some(found) = self.take(&at(directory, "beside $KUBECONFIG"), global)? {
                return Ok(Some(found));
            }
        }
        let effect = if self.is_speaking(global) { self.effect } else { Effect::Keeps };
        if let Some(choice) = self.clusters.usual(effect)?
            && let Some(found) = self.take(&choice, global)?
        {
            return Ok(Some(found));
        }
        match &running()[..] {
            [] => Ok(None),
            [directory] => self.take(&at(directory, "the only one that runs"), global),
            several => Err(ambiguous(several).into()),
        }
    }

    fn take(&self, choice: &Choice, global: &Global) -> anyhow::Result<Option<Found>> {
        let found = read(&choice.data_dir)?;
        if found.is_some()
            && self.is_speaking(global)
            && let Some(message) = &choice.message
        {
            eprintln!("{message}");
        }
        Ok(found)
    }

    /// The stock programs say nothing, and with `--endpoints` a cluster only lends its certificates.
    fn is_speaking(&self, global: &Global) -> bool {
        self.called == ProgramName::Ctl && global.endpoints.is_empty()
    }
}

fn at(directory: &Path, reason: &str) -> Choice {
    let message = format!("using the cluster in {} ({reason})", directory.display());
    Choice { data_dir: directory.to_owned(), message: Some(message) }
}

fn ambiguous(directories: &[PathBuf]) -> Usage {
    let list: Vec<String> = directories.iter().map(|path| path.display().to_string()).collect();
    Usage(format!(
        "several clusters run on this host; choose one with --cluster-name or --cluster-dir: {}",
        list.join(", ")
    ))
}

/// Data directories of running clusters, as far as this user may see them: each is locked by its process,
/// which therefore has the lock file open.
fn running() -> Vec<PathBuf> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut found: Vec<PathBuf> =
        processes.filter_map(|process| data_dir_of(&process.path())).collect();
    found.order();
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
