//! The data directory: ownership marker, lock and layout.

use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use base::file::{self, Survives};
use certs::cluster::{LeafSpec, Place};
use rustix::fs::{FlockOperation, flock};

use super::{FORMAT, LOCK, default_path};
use crate::reserve;

const LAYOUT: &str = "coracle data directory, layout 1\n";
/// File that marks the directory of an agent.
pub const BOOTSTRAP_KUBECONFIG: &str = "bootstrap.kubeconfig";
/// File that marks a directory which is removed with its cluster.
pub const TEMPORARY_FILE: &str = "temporary";
/// Entries allowed before the first start: the lock of a process that was killed early, a restored store,
/// imported images, authorities of the user's own, and `lost+found` of a file system.
const BEFORE_FIRST_START: [&str; 6] =
    [LOCK, "store", "runtime", "pki", "admin.kubeconfig", "lost+found"];

/// Creates the data directory `path` if it is missing, marks it, and returns its lock.
pub fn claim(path: &Path) -> anyhow::Result<File> {
    prepare(path)?;
    let lock = hold(path)?;
    check_format(path)?;
    Ok(lock)
}

/// True if the data directory `path` is to be removed with its cluster.
pub fn is_temporary(path: &Path) -> bool {
    path.join(TEMPORARY_FILE).exists()
}

/// Result of an attempt to lock a data directory without waiting.
pub enum DataDirLock {
    Taken(File),
    Held,
    /// There is no such directory.
    Missing,
}

impl DataDirLock {
    pub fn attempt(path: &Path) -> Self {
        match File::open(path.join(LOCK)) {
            Ok(file) if flock(&file, FlockOperation::NonBlockingLockExclusive).is_ok() => {
                Self::Taken(file)
            }
            Ok(_) => Self::Held,
            Err(_) => Self::Missing,
        }
    }
}

/// Directory of the store in the data directory `path`.
pub fn store_path(path: &Path) -> PathBuf {
    path.join("store")
}

/// Directory of images and sandboxes in the data directory `path`.
pub fn runtime_path(path: &Path) -> PathBuf {
    path.join("runtime")
}

/// Directory of the images in the data directory `path`.
pub fn images_path(path: &Path) -> PathBuf {
    runtime_path(path).join("images")
}

/// The directory of `--data-dir`, or else the default one.
pub fn or_default(given: Option<PathBuf>) -> anyhow::Result<PathBuf> {
    given.map_or_else(default_path, Ok)
}

fn prepare(path: &Path) -> anyhow::Result<()> {
    let Err(error) = fs::DirBuilder::new().recursive(true).mode(0o700).create(path) else {
        return Ok(());
    };
    let is_denied = error.kind() == ErrorKind::PermissionDenied;
    let advice = if is_denied { "; choose another with --data-dir" } else { "" };
    Err(error).with_context(|| format!("cannot create data directory {}{advice}", path.display()))
}

/// Takes the lock, or reports the process that holds it. The kernel releases it when the process ends.
pub fn hold(path: &Path) -> anyhow::Result<File> {
    let foreign = foreign_entry(path)?;
    if let Some(entry) = foreign {
        bail!(
            "{} is no data directory of Coracle: it contains {entry:?}; choose an empty directory \
             with --data-dir",
            path.display()
        );
    }
    let lock_path = path.join(LOCK);
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(&lock_path)
        .with_context(|| format!("cannot open {}", lock_path.display()))?;
    let is_free = store::lock_exclusively(&file)
        .with_context(|| format!("cannot lock {}", lock_path.display()))?;
    if !is_free {
        let mut holder = String::new();
        // The pid is only for the message.
        let _ = file.read_to_string(&mut holder);
        bail!(
            "data directory {} is in use by another coracle (pid {}); stop it, or choose another \
             with --data-dir",
            path.display(),
            holder.trim()
        );
    }
    let written = reserve::spend_on(path, || {
        file.set_len(0)
            .and_then(|()| file.rewind())
            .and_then(|()| writeln!(file, "{}", std::process::id()))
            .with_context(|| format!("cannot write {}", lock_path.display()))
    });
    match written {
        // The lock holds without the pid.
        Err(error) if reserve::is_disk_full(&error) => tracing::warn!("{error:#}"),
        written => written?,
    }
    Ok(file)
}

/// The first unexpected entry of a directory without the ownership marker.
fn foreign_entry(path: &Path) -> anyhow::Result<Option<String>> {
    if path.join(FORMAT).exists() {
        return Ok(None);
    }
    let names = file::list(path)
        .with_context(|| format!("cannot read data directory {}", path.display()))?;
    for name in names {
        let name = name.to_string_lossy().into_owned();
        if !BEFORE_FIRST_START.contains(&name.as_str()) && !is_kubeconfig(&name) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// True for files that `certs init` and `certs generate-csr` write beside `pki`.
fn is_kubeconfig(name: &str) -> bool {
    let kubeconfig = name.strip_suffix(".csr").unwrap_or(name);
    LeafSpec::named(kubeconfig).is_some_and(|spec| matches!(spec.place, Place::Kubeconfig(_)))
}

fn check_format(path: &Path) -> anyhow::Result<()> {
    let format_path = path.join(FORMAT);
    match fs::read_to_string(&format_path) {
        Ok(format) if format == LAYOUT => Ok(()),
        Ok(format) => bail!(
            "data directory {} has a layout that this version does not know ({:?}); use the \
             version of coracle that made it",
            path.display(),
            format.trim()
        ),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            fs::set_permissions(path, fs::Permissions::from_mode(0o700))
                .and_then(|()| {
                    file::replace(
                        &format_path,
                        LAYOUT.as_bytes(),
                        file::PUBLIC,
                        Survives::PowerLoss,
                    )
                })
                .with_context(|| format!("cannot write {}", format_path.display()))
        }
        Err(error) => Err(error).with_context(|| format!("cannot read {}", format_path.display())),
    }
}
