//! The data directories that use a directory of volumes from outside: as their disk, or by borrowing from it.
//!
//! The list only says where to look. A reader checks that a listed directory still leads there, so a cluster that was
//! deleted by hand holds nothing.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use base::file::{self, Survives};

use crate::DIRECTORY;

/// Lies among the volumes, and has one path on each line.
pub const FILE: &str = ".coracle-users";

/// The listed data directories that still exist.
pub fn listed(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let path = directory.join(FILE);
    if !path.is_file() {
        return Ok(Vec::new());
    }
    let text = base::textfile::read(&path).map_err(io::Error::other)?;
    Ok(text.lines().map(PathBuf::from).filter(|user| user.is_dir()).collect())
}

/// Idempotent.
pub fn add(directory: &Path, data_dir: &Path) -> io::Result<()> {
    let data_dir = data_dir.canonicalize()?;
    let mut users = listed(directory)?;
    if users.contains(&data_dir) {
        return Ok(());
    }
    users.push(data_dir);
    let lines: Vec<_> = users.iter().map(|user| user.to_string_lossy()).collect();
    let text = lines.join("\n") + "\n";
    file::replace(&directory.join(FILE), text.as_bytes(), file::PUBLIC, Survives::PowerLoss)
}

/// A volume that another data directory has among its own.
#[derive(Debug, PartialEq, Eq)]
pub struct Lent {
    pub path: PathBuf,
    pub user: PathBuf,
}

/// The volumes of `data_dir` that it must neither erase nor replace.
pub fn lent(data_dir: &Path) -> io::Result<Vec<Lent>> {
    let directory = data_dir.join(DIRECTORY);
    let mut lent = Vec::new();
    for user in listed(&directory)?.iter().filter(|user| !is_same(user, data_dir)) {
        for name in crate::location::names(&directory)? {
            let path = directory.join(&name);
            if is_same(&path, &user.join(DIRECTORY).join(&name)) {
                lent.push(Lent { path, user: user.clone() });
            }
        }
    }
    Ok(lent)
}

/// True if some data directory keeps its volumes in `directory`.
pub(crate) fn is_held(directory: &Path) -> io::Result<bool> {
    let mut candidates = listed(directory)?;
    let parent = file::parent(directory);
    if parent.join(crate::Origin::FILE).exists() {
        candidates.push(parent.to_owned());
    }
    Ok(candidates.iter().any(|user| is_same(&user.join(DIRECTORY), directory)))
}

/// True if both paths lead to one file or directory.
pub fn is_same(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
    identity(one).is_some_and(|one| Some(one) == identity(other))
}
