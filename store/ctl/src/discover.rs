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
    /// Tells the user that it is stopped, and how to start it. `None` if it runs or does not exist.
    pub stopped: Option<String>,
    /// True if it is kubectl's current context, and not the default cluster.
    pub is_shown: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    Keeps,
    /// The command may write.
    Writes,
    /// The command saves a snapshot.
    Saves,
    /// The command removes something, and is refused if the cluster is in doubt.
    Removes,
    /// Any command that cannot tell its choice, as under the name `etcdctl`. It stays with the default cluster while
    /// that runs, as the stock program stays with its default endpoint.
    Unannounced,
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
        if let Some(stopped) = choice.stopped {
            anyhow::bail!(stopped);
        }
        let found = self.take(&choice, global)?.with_context(|| {
            format!("no cluster runs in {}: it has no run.json", choice.data_dir.display())
        })?;
        Ok(Some(found))
    }

    /// The cluster of the environment, if it runs and one of `--endpoints` is its own.
    pub fn owner_of_endpoints(&self, global: &Global) -> Option<Found> {
        let bare = |endpoint: &str| {
            endpoint.trim().trim_start_matches("https://").replace("localhost:", "127.0.0.1:")
        };
        // Whatever is wrong with the variable does not concern another store.
        let found = self.named(global).ok()??;
        let own = bare(&found.endpoint);
        global.endpoints.iter().any(|endpoint| bare(endpoint) == own).then_some(found)
    }

    /// The cluster that lends its certificates for `--endpoints`. That of the environment need not run, since the
    /// endpoints may be another store's.
    pub fn for_certificates(&self, global: &Global) -> anyhow::Result<Option<Found>> {
        match self.clusters.named(None, None)? {
            Some(choice) if choice.stopped.is_none() => self.take(&choice, global),
            Some(_) => Ok(None),
            None => self.unnamed(global),
        }
    }

    /// Looks beside `$KUBECONFIG`, then by the binary's rule, then for any other running cluster of this
    /// user. A choice between several others is an error.
    pub fn unnamed(&self, global: &Global) -> anyhow::Result<Option<Found>> {
        let list = std::env::var_os("KUBECONFIG").unwrap_or_default();
        let kubeconfigs: Vec<PathBuf> = std::env::split_paths(&list).collect();
        // Among several files, only the current context tells which one kubectl uses.
        if kubeconfigs.len() == 1 || !self.is_speaking(global) {
            for directory in kubeconfigs.iter().filter_map(|path| path.parent()) {
                if let Some(found) = self.take(&at(directory, "beside $KUBECONFIG"), global)? {
                    return Ok(Some(found));
                }
            }
        }
        let effect = if self.is_speaking(global) { self.effect } else { Effect::Unannounced };
        let usual = self.clusters.usual(effect)?;
        if let Some(choice) = usual.as_ref().filter(|choice| choice.stopped.is_none())
            && let Some(found) = self.take(choice, global)?
        {
            return Ok(Some(found));
        }
        let is_shown = usual.as_ref().is_some_and(|choice| choice.is_shown);
        let stopped = usual.and_then(|choice| choice.stopped).filter(|_| self.is_speaking(global));
        if let Some(stopped) = stopped.as_ref().filter(|_| is_shown) {
            anyhow::bail!("{stopped}");
        }
        // Scripts stop the default cluster, and then talk to a store or a cluster that they have started elsewhere.
        match &running()[..] {
            [] => match stopped.filter(|_| !is_default_endpoint_open()) {
                Some(stopped) => Err(anyhow::Error::msg(stopped)),
                None => Ok(None),
            },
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
    Choice {
        data_dir: directory.to_owned(),
        message: Some(message),
        stopped: None,
        is_shown: false,
    }
}

fn is_default_endpoint_open() -> bool {
    std::net::TcpStream::connect(crate::connect::DEFAULT_ENDPOINT).is_ok()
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
