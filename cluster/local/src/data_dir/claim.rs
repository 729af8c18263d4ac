//! The data directory: ownership marker, lock and layout.

use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use rustix::fs::{FlockOperation, flock};

use super::{Entry, FORMAT, IMAGES, LOCK, OnRemoval, default_path, is_lock, origin};
use crate::{files, reserve};

const LAYOUT: &str = "coracle data directory, layout 1\n";
/// First line of `format` during a removal.
pub const HALF_REMOVED: &str = "coracle data directory, half removed\n";
/// File that marks the directory of an agent.
pub const BOOTSTRAP_KUBECONFIG: &str = Entry::Bootstrap.name();
/// Start of the name of a directory that is removed with its cluster.
pub const TEMPORARY_PREFIX: &str = "coracle-";
/// A restored store, imported images, and the files of `certs init` and `certs generate-csr`.
const BEFORE_FIRST_START: [Entry; 10] = [
    Entry::Store,
    Entry::Runtime,
    Entry::Pki,
    Entry::Kubeconfig,
    Entry::AdminConf,
    Entry::SuperAdminConf,
    Entry::KubeletConf,
    Entry::ControllerManagerConf,
    Entry::SchedulerConf,
    Entry::Request,
];

/// The entries of `runtime/images`.
const IMAGE_STORE: [&str; 7] =
    ["blobs", "downloads", "index.json", "layers", "linked", "lock", "tmp"];

/// Creates the data directory `path` if it is missing, marks it, and returns its lock. A directory that is
/// refused stays as it is.
pub fn claim(path: &Path) -> anyhow::Result<File> {
    prepare(path)?;
    // The second look is for a process that has claimed it meanwhile.
    if !is_marked(path)?
        && let Some(name) = foreign_entry(path)?
        && !is_marked(path)?
    {
        bail!(
            "{} is not a Coracle data directory: it contains {name:?}; move that away, or choose an \
             empty directory with --data-dir",
            path.display()
        );
    }
    origin::refuse_second_member(path)?;
    let lock = hold(path)?;
    mark(path)?;
    // A cluster has to start on a full disk too.
    if let Err(error) = origin::record(path) {
        tracing::warn!("{error:#}");
    }
    Ok(lock)
}

/// Makes a directory a data directory, whatever it contains. Idempotent.
pub fn mark(path: &Path) -> anyhow::Result<()> {
    if is_marked(path)? {
        return Ok(());
    }
    fs::set_permissions(path, fs::Permissions::from_mode(0o700))
        .with_context(files::cannot("write", path))?;
    files::write(&path.join(FORMAT), base::file::PUBLIC, LAYOUT.as_bytes())
}

/// True if the data directory `path` is to be removed with its cluster. A user may have a file of the
/// marker's name, so the directory's own name has to fit too.
pub fn is_temporary(path: &Path) -> bool {
    let random = path.file_name().and_then(|name| name.to_str()?.strip_prefix(TEMPORARY_PREFIX));
    let marker = Entry::Temporary.at(path).symlink_metadata();
    random.is_some() && marker.is_ok_and(|marker| marker.is_file() && marker.len() == 0)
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

/// The file in the directory `store` that tells the history of a gap.
pub fn replaced_mark(store: &Path) -> PathBuf {
    store.join("replaced")
}

/// Notes that the stopped store in the directory `store` may lack changes that its cluster has had.
pub fn mark_replaced(store: &Path) -> anyhow::Result<()> {
    crate::files::write(&replaced_mark(store), crate::files::PRIVATE, b"")
}

/// Directory of the store in the data directory `path`.
pub fn store_path(path: &Path) -> PathBuf {
    Entry::Store.at(path)
}

/// Directory of images and sandboxes in the data directory `path`.
pub fn runtime_path(path: &Path) -> PathBuf {
    Entry::Runtime.at(path)
}

/// Directory of the images in the data directory `path`.
pub fn images_path(path: &Path) -> PathBuf {
    runtime_path(path).join("images")
}

/// The directory of `--data-dir`, or else the default one.
pub fn or_default(given: Option<PathBuf>) -> anyhow::Result<PathBuf> {
    if let Some(path) = given {
        return Ok(path);
    }
    crate::choice::confinement::refuse_default("--data-dir")?;
    default_path()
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
    super::remove_stale_settings(path)?;
    // In one write, and with the empty line that `has_stale_settings` looks for.
    let pid = format!("{}\n\n", std::process::id());
    let written = reserve::spend_on(path, || {
        file.set_len(0)
            .and_then(|()| file.rewind())
            .and_then(|()| file.write_all(pid.as_bytes()))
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
pub fn foreign_entry(path: &Path) -> anyhow::Result<Option<String>> {
    let is_expected = |name: &String| {
        is_harmless(path, name)
            || name == Entry::Volumes.name() && super::volumes::are_kept(path)
            || Entry::named(name).is_some_and(|entry| BEFORE_FIRST_START.contains(&entry))
    };
    match files::names(path)?.into_iter().find(|name| !is_expected(name)) {
        Some(name) => Ok(Some(name)),
        None => foreign_entry_in_trees(path),
    }
}

/// A removal deletes `runtime` and `store` with all their content, and a project may have directories of these names.
fn foreign_entry_in_trees(path: &Path) -> anyhow::Result<Option<String>> {
    let mut trees: Vec<(&str, &[&str])> = vec![
        (Entry::Runtime.name(), &["images", "shared-images", "builder"]),
        (IMAGES, &IMAGE_STORE),
    ];
    if !store::Embedded::exists_in(&store_path(path)) {
        trees.push((Entry::Store.name(), &[]));
    }
    for (tree, expected) in trees {
        // A removal follows no link.
        if Path::new(tree)
            .ancestors()
            .any(|way| way != Path::new("") && path.join(way).is_symlink())
        {
            continue;
        }
        let is_foreign = |name: &String| {
            !expected.contains(&name.as_str()) && name != Entry::LostAndFound.name()
        };
        if let Some(name) = files::names(&path.join(tree))?.into_iter().find(is_foreign) {
            return Ok(Some(format!("{tree}/{name}")));
        }
    }
    Ok(None)
}

/// True for an entry that is in no new cluster's way: one that a removal keeps for the next, a disk for
/// volumes, or the lock of a process that was killed early.
pub fn is_harmless(directory: &Path, name: &str) -> bool {
    let path = directory.join(name);
    let is_kept =
        |name: &str| Entry::named(name).is_some_and(|entry| entry.on_removal() == OnRemoval::Keep);
    match Entry::named(name) {
        Some(Entry::Lock) => is_lock(&path),
        Some(Entry::Volumes) if path.is_symlink() => true,
        Some(Entry::Kubelet | Entry::Volumes) => {
            files::names(&path).is_ok_and(|all| all.iter().all(|name| is_kept(name)))
        }
        _ => is_kept(name),
    }
}

/// Refuses every marker but that of this layout.
fn is_marked(path: &Path) -> anyhow::Result<bool> {
    let (file, shown) = (path.join(FORMAT), path.display());
    match files::optional(fs::read_to_string(&file)).with_context(files::cannot("read", &file))? {
        None => Ok(false),
        Some(format) if format == LAYOUT => Ok(true),
        Some(format) if format.starts_with(HALF_REMOVED) => {
            bail!(
                "the removal of {shown} was interrupted; run `coracle rm` or `coracle reset` for it again"
            )
        }
        Some(format) => bail!(
            "data directory {shown} has a layout that this version does not know ({:?}); use the \
             version of coracle that created it, or choose another --data-dir",
            format.lines().next().unwrap_or_default()
        ),
    }
}
