//! The layouts of earlier releases. Up to 0.2.0, the store's files lie directly in the data directory.
//!
//! ```text
//!  each file ─► member.moving/coracle/ ─► the folder is renamed to `member`
//! ```
//!
//! 0.3.0 has left links where the files were, which a start removes. If 0.2.0 has run through these links after a
//! rollback, it may have put a file of its own in the place of one, which is then the newer file.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use base::file::Survives;

use super::{FolderError, MEMBER, MemberFolder, STORE, create, paths_in, rename, unused_name};
use crate::data_dir::{self, io_error};
use crate::open_error::OpenError;
use crate::snapshot::make_private;

pub(super) const MOVING: &str = "member.moving";

/// True for a link that 0.3.0 has made into `member`, also if its target is gone.
pub(super) fn is_link(path: &Path) -> bool {
    let inside = Path::new(MEMBER).join(STORE).join(path.file_name().unwrap_or_default());
    path.read_link().is_ok_and(|target| target == inside)
}

fn links(folder: &MemberFolder) -> Result<Vec<PathBuf>, OpenError> {
    let mut paths = paths_in(&folder.data_dir)?;
    paths.retain(|path| is_link(path));
    paths.sort();
    Ok(paths)
}

/// Refuses links without their store. They may be all that a backup has saved, and the member would start empty.
pub(super) fn refuse_links(folder: &MemberFolder) -> Result<(), FolderError> {
    let links = links(folder)?;
    if links.is_empty() {
        return Ok(());
    }
    Err(FolderError::OnlyLinks { dir: folder.data_dir.clone(), links })
}

pub(super) fn remove_links(folder: &MemberFolder) -> Result<(), OpenError> {
    for link in links(folder)? {
        base::file::remove(&link, Survives::PowerLoss).map_err(io_error("remove", &link))?;
    }
    Ok(())
}

/// True if `--wal-dir` names the place that the log had before it moved into `member`.
pub(super) fn is_moved_wal(folder: &MemberFolder, wal: &Path) -> bool {
    let former = folder.data_dir.join("wal");
    let resolved = |path: &Path| {
        let path = std::path::absolute(path).ok()?;
        Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
    };
    resolved(wal) == resolved(&former) && !former.exists() && folder.store().join("wal").exists()
}

/// The store's files directly in the data directory. The identity comes first, so that no release
/// starts with a part of them, and the lock last, so that it holds while the others move.
fn files(folder: &MemberFolder) -> Result<Vec<PathBuf>, OpenError> {
    let mut paths = paths_in(&folder.data_dir)?;
    // `--wal-dir` may name the folder `wal` here, to which the store then links.
    let is_in_use = |path: &Path| {
        let inside = folder.store().join(path.file_name().unwrap_or_default());
        inside.is_symlink() && inside.canonicalize().ok() == path.canonicalize().ok()
    };
    paths.retain(|path| data_dir::is_own_file(path) && !is_link(path) && !is_in_use(path));
    paths.sort_by_key(|path| (!path.ends_with("member.json"), path.ends_with("LOCK")));
    Ok(paths)
}

/// True if the data directory has a store in the former layout, or one that is being moved.
pub(super) fn is_present(folder: &MemberFolder) -> bool {
    let has = |name: &str| {
        let path = folder.data_dir.join(name);
        path.symlink_metadata().is_ok() && !is_link(&path)
    };
    let snapshots = data_dir::snapshots_in(&folder.data_dir);
    // A home directory on Ubuntu has a `snap` too, with only folders in it.
    let has_files =
        || paths_in(&snapshots).map_or(true, |paths| paths.iter().any(|path| path.is_file()));
    let has_store = ["member.json", "wal.synced", data_dir::RESTORING].into_iter().any(has)
        || has("snap") && (has("wal") || has_files());
    has(MOVING) || has_store && !is_link(&snapshots)
}

/// Moves the store into `member`. Returns false if it has to stay where it is.
pub(super) fn move_in(folder: &MemberFolder) -> Result<bool, OpenError> {
    let (dir, member) = (&folder.data_dir, folder.member());
    let moving = dir.join(MOVING);
    // The start will tell what is wrong with it.
    if !moving.exists() && !data_dir::DataDir::is_known(dir) {
        return Ok(false);
    }
    let _lock = data_dir::lock(dir)?;
    if !moving.exists() {
        if !member.exists() {
            tracing::warn!(
                "{} has no `member`, but the files of a whole store, which are kept",
                dir.display()
            );
        }
        if let Err(error) = check_movable(folder).and_then(|()| create(&moving)) {
            let _ = std::fs::remove_dir_all(&moving);
            tracing::warn!(
                %error,
                "the data stays beside `member` in {}, so removing or copying `member` has no effect",
                dir.display()
            );
            return Ok(false);
        }
    }
    create(&moving).map_err(io_error("create", &moving))?;
    for file in files(folder)? {
        move_file(&file, &moving.join(STORE))?;
    }
    let removed = if member.is_dir() {
        std::fs::remove_dir_all(&member)
    } else {
        std::fs::remove_file(&member)
    };
    base::file::optional(removed).map_err(io_error("remove", &member))?;
    rename(&moving, &member)?;
    tracing::info!("the member's data has moved into {}", member.display());
    Ok(true)
}

/// Fails if a file is a mount point, or a relative link, which would lead elsewhere afterwards.
fn check_movable(folder: &MemberFolder) -> io::Result<()> {
    let probe = folder.data_dir.join(".probe");
    let device = folder.data_dir.metadata()?.dev();
    let member = Some(folder.member()).filter(|member| member.exists());
    for file in files(folder).map_err(io::Error::other)?.into_iter().chain(member) {
        let is_relative = file.read_link().is_ok_and(|target| target.is_relative());
        // A bind mount has the same device. Linux refuses to link across it before it looks at the type.
        let linked = std::fs::hard_link(&file, &probe);
        let _ = std::fs::remove_file(&probe);
        let is_mount = file.symlink_metadata()?.dev() != device
            || linked.is_err_and(|error| error.kind() == io::ErrorKind::CrossesDevices);
        if is_relative || is_mount {
            return Err(io::Error::other(format!("{} cannot be moved", file.display())));
        }
    }
    Ok(())
}

/// Settles files and links of earlier releases that lie beside a store in `member`.
pub(super) fn reconcile(folder: &MemberFolder) -> Result<(), FolderError> {
    if is_present(folder) {
        let identity = |dir: &Path| std::fs::read(data_dir::member_in(dir)).ok();
        if identity(&folder.data_dir) == identity(&folder.store()) {
            return Err(FolderError::Twice { dir: folder.data_dir.clone() });
        }
        set_aside(folder)?;
    }
    if links(folder)?.is_empty() {
        return Ok(());
    }
    // An earlier release may still run here.
    let _lock = data_dir::lock(&folder.store())?;
    let newer = files(folder)?;
    let has_own_lock = newer.iter().any(|file| file.ends_with("LOCK"));
    let _own_lock = has_own_lock.then(|| data_dir::lock(&folder.data_dir)).transpose()?;
    for file in newer {
        // It is disposable. Any other folder that both have stops the start.
        if file.ends_with("sled") {
            let older = folder.store().join("sled");
            base::file::optional(std::fs::remove_dir_all(&older))
                .map_err(io_error("remove", &older))?;
        }
        move_file(&file, &folder.store())?;
    }
    Ok(remove_links(folder)?)
}

/// Keeps a store of the former layout whose `member` a script has replaced.
pub(super) fn set_aside(folder: &MemberFolder) -> Result<(), OpenError> {
    if !is_present(folder) {
        return Ok(());
    }
    let _lock = data_dir::lock(&folder.data_dir)?;
    let kept = unused_name(&folder.data_dir, "member.replaced");
    make_private(&kept).map_err(io_error("create", &kept))?;
    // While `snap` is there, a crash leaves the rest to be set aside too.
    let mut files = files(folder)?;
    files.sort_by_key(|file| file.ends_with("snap"));
    for file in files {
        move_file(&file, &kept)?;
    }
    tracing::warn!("`member` was replaced; the data from before is kept in {}", kept.display());
    Ok(())
}

fn move_file(file: &Path, into: &Path) -> Result<(), OpenError> {
    rename(file, &into.join(file.file_name().unwrap_or_default()))
}
