//! A data directory as other processes see it.

pub mod claim;
mod layout;
pub mod lineage;
mod origin;
pub mod volumes;

use std::fs::{self, File, TryLockError};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Deserialize;

pub use self::claim::*;
pub use self::layout::{Entry, InBackup, OnRemoval, is_own, matches};
pub use self::origin::{is_copy, original};
use crate::files::{self, cannot};
use crate::{process, wait};

/// The default for root, and so for services.
pub const OF_ROOT: &str = "/var/lib/coracle";
pub const FORMAT: &str = Entry::Format.name();
pub const LOCK: &str = Entry::Lock.name();
pub const STORE: &str = Entry::Store.name();
pub const VOLUMES: &str = Entry::Volumes.name();
/// The start of the name of a directory with data that was set aside. A time stamp follows.
pub const REPLACED: &str = "replaced-";
pub const IMAGES: &str = "runtime/images";
pub const KUBECONFIG: &str = Entry::Kubeconfig.name();
pub const AGENT_KUBECONFIG: &str = Entry::AgentKubeconfig.name();
/// Marks the directory of a server that has founded or joined a cluster.
pub const SERVER: &str = Entry::Server.name();
pub const NODE_NAME: &str = Entry::NodeName.name();

/// Content of `run.json`.
#[derive(Deserialize)]
pub struct Running {
    pub pid: u32,
    pub apiserver: String,
    pub client: Option<String>,
}

/// `/var/lib/coracle` for root, `$XDG_DATA_HOME/coracle` otherwise.
pub fn default_path() -> anyhow::Result<PathBuf> {
    if nix::unistd::geteuid().is_root() {
        return Ok(PathBuf::from(OF_ROOT));
    }
    rootless_path()
}

/// The default of an ordinary user, also in a user namespace where that user is root.
pub fn rootless_path() -> anyhow::Result<PathBuf> {
    let base = std::env::var_os("XDG_DATA_HOME").map(PathBuf::from).or_else(|| {
        std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".local").join("share"))
    });
    let base = base.context("neither XDG_DATA_HOME nor HOME is set; name one with --data-dir")?;
    Ok(base.join("coracle"))
}

pub fn exists(path: &Path) -> bool {
    let format = fs::read_to_string(path.join(FORMAT));
    format.is_ok_and(|text| text.starts_with("coracle data directory"))
}

pub fn require(path: &Path) -> anyhow::Result<()> {
    files::names(path)?;
    ensure!(exists(path), "{} has no cluster; name its directory with --data-dir", path.display());
    Ok(())
}

pub fn is_agent(path: &Path) -> bool {
    path.join(AGENT_KUBECONFIG).exists() && !path.join(KUBECONFIG).exists()
}

/// True for the directory of `coracle server`. That of an isolated cluster may have a server's files too.
pub fn is_server(path: &Path) -> bool {
    path.join(SERVER).exists() && !is_isolated(path)
}

/// True for the roles that other hosts know by name. An only server may have agents.
pub fn may_have_peers(path: &Path) -> bool {
    is_server(path) || is_agent(path) || Entry::Witness.at(path).exists()
}

pub fn is_isolated(path: &Path) -> bool {
    crate::nodes::Roster::read(path).is_ok_and(|roster| roster.isolated.is_some())
}

/// The name that a server has kept from its first start.
pub fn server_name(path: &Path) -> Option<String> {
    is_server(path).then_some(())?;
    let state: serde_json::Value = files::read_json(&path.join(SERVER)).ok()?;
    state["name"].as_str().filter(|name| !name.is_empty()).map(str::to_owned)
}

/// The name that the directory's node has kept, whatever the host is called by now.
pub fn node_name(path: &Path) -> Option<String> {
    let name = fs::read_to_string(path.join(NODE_NAME)).ok()?;
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}

/// The pid of the cluster's process, if it runs. The end of one that is dying is awaited.
pub fn holder(path: &Path) -> Option<u32> {
    /// Time for the threads of a killed process to end.
    const DEATH_TIMEOUT: Duration = Duration::from_secs(5);

    let mut pid = None;
    let is_settled = &mut || {
        pid = lock_owner(path);
        Ok(!pid.is_some_and(process::is_dying))
    };
    // A process that takes longer still has the directory.
    wait::until("the release of the lock", DEATH_TIMEOUT, is_settled).ok();
    pid
}

fn lock_owner(path: &Path) -> Option<u32> {
    let lock = File::open(path.join(LOCK)).ok()?;
    let Err(TryLockError::WouldBlock) = lock.try_lock_shared() else { return None };
    std::io::read_to_string(lock).ok()?.trim().parse().ok()
}

/// The addresses of a cluster that runs and is ready.
pub fn running(path: &Path) -> Option<Running> {
    let running: Running = files::read_json(&Entry::Run.at(path)).ok()?;
    (holder(path) == Some(running.pid)).then_some(running)
}

/// The port of the API at the last start, to which the cluster's kubeconfigs lead.
pub fn last_port(path: &Path) -> Option<u16> {
    let admin = crate::kubeconfig::read(&path.join(KUBECONFIG)).ok()?;
    admin["clusters"][0]["cluster"]["server"].as_str()?.parse::<http::Uri>().ok()?.port_u16()
}

/// Keeps the cluster from starting until the file is dropped.
pub fn lock(path: &Path) -> anyhow::Result<File> {
    let name = path.join(LOCK);
    ensure!(
        exists(path) || is_lock(&name),
        "{} is not a Coracle file; choose another --data-dir",
        name.display()
    );
    let file = File::options().append(true).create(true).mode(files::PRIVATE).open(&name);
    let file = file.with_context(cannot("open", &name))?;
    ensure!(
        store::lock_exclusively(&file).with_context(cannot("lock", &name))?,
        "{} is in use by another coracle; stop it first",
        path.display()
    );
    remove_stale_settings(path)?;
    // A pid left in the file would pass for the holder.
    file.set_len(0).with_context(cannot("write", &name))?;
    Ok(file)
}

/// True if the last holder of the lock was an earlier release, which does not update `settings.json`. Such a
/// release writes no empty line after its pid.
pub fn has_stale_settings(path: &Path) -> bool {
    fs::read(path.join(LOCK)).is_ok_and(|text| matches!(text[..], [.., b'0'..=b'9', b'\n']))
}

/// The file in the runtime directory that every node with containers writes, and keeps after its stop.
pub const POD_NETWORK: &str = "network.json";

/// True if the node of the data directory `path` has run containers, or if that cannot be told.
pub fn has_run_containers(path: &Path) -> bool {
    let runtime = runtime_path(path);
    [POD_NETWORK, "sandboxes"].iter().any(|name| runtime.join(name).try_exists().unwrap_or(true))
}

/// Runs a `start` that may be an earlier release's, and leaves `settings.json` only if it still holds.
pub fn start_any_release(
    path: &Path,
    start: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    remove_stale_settings(path)?;
    // At once, because that release's backup erases the evidence.
    let Err(error) = start() else { return remove_stale_settings(path) };
    // A process that never served has changed no setting.
    if let Ok(lock) = File::options().append(true).open(path.join(LOCK))
        && lock.try_lock().is_ok()
    {
        // The start's error matters more.
        let _ = lock.set_len(0);
    }
    Err(error)
}

/// For the next holder, before it overwrites that evidence.
fn remove_stale_settings(path: &Path) -> anyhow::Result<()> {
    let file = Entry::Settings.at(path);
    if has_stale_settings(path) && exists(path) && file.is_file() {
        files::remove(&file)
    } else {
        Ok(())
    }
}

/// The UID of the cluster's namespace `kube-system`. An agent has none, nor has a directory that only an earlier
/// release has run.
pub fn identity(path: &Path) -> Option<String> {
    let text = fs::read_to_string(Entry::Identity.at(path)).ok()?;
    Some(text.trim().to_owned()).filter(|uid| !uid.is_empty())
}

/// True unless the file has something other than a pid.
fn is_lock(file: &Path) -> bool {
    let is_pid = |text: Vec<u8>| text.trim_ascii().iter().all(u8::is_ascii_digit);
    !file.is_symlink() && (!file.exists() || file.is_file() && fs::read(file).is_ok_and(is_pid))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_go_only_when_an_earlier_release_serves() {
        // what the process writes into the lock, if it serves, if the settings stay
        for (pid, serves, stay) in
            [("7\n", true, false), ("7\n", false, true), ("7\n\n", true, true)]
        {
            let dir = tempfile::tempdir().unwrap();
            let (path, settings) = (dir.path(), Entry::Settings.at(dir.path()));
            fs::write(path.join(FORMAT), "coracle data directory").unwrap();
            fs::write(&settings, "{}").unwrap();
            let started = start_any_release(path, || {
                fs::write(path.join(LOCK), pid)?;
                serves.then_some(()).context("a port is taken")
            });
            assert_eq!(started.is_ok(), serves);
            assert_eq!(settings.exists(), stay, "{pid:?} {serves}");
            drop(lock(path).unwrap());
            assert_eq!(settings.exists(), stay, "after the next command: {pid:?} {serves}");
        }
    }
}
