//! Stores that their members have given up. Nothing here deletes or overwrites one.
//!
//! ```text
//!  rejoin.json      the members that the next start joins, in place of those of the flags; until the new member is ready
//!  setting-aside/   a move in progress, which the next start finishes
//!  set-aside-N/     a whole store, with its log
//! ```
//!
//! These lie inside the store's directory, because that may be a link or the root of a disk, and cannot be renamed then.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use base::file::{self, PRIVATE, Survives};
use serde::{Deserialize, Serialize};

use crate::config::{Config, InitialMember, InitialState};
use crate::data_dir::{self, HISTORY_FILES, RESERVE, WAL, io_error};
use crate::open_error::OpenError;

pub(crate) const NOTE: &str = "rejoin.json";
/// The start of the name of a store that was set aside. A number follows.
pub const PREFIX: &str = "set-aside-";
const UNFINISHED: &str = "setting-aside";

/// The peer URLs of a cluster that has a place for this member. Empty if the next start is told whom to join.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Place {
    pub own: Vec<String>,
    pub peers: Vec<Vec<String>>,
}

impl Place {
    /// A damaged note names nobody: it must not stop a member that has joined long ago.
    fn read(dir: &Path) -> io::Result<Self> {
        let bytes = file::optional(std::fs::read(dir.join(NOTE)))?;
        Ok(serde_json::from_slice(&bytes.unwrap_or_default()).unwrap_or_default())
    }
}

/// True if a start in `dir` founds no cluster, but joins the one for which a store was set aside there.
pub fn is_rejoining(dir: &Path) -> bool {
    Place::read(dir).is_ok_and(|place| !place.peers.is_empty())
}

/// The stores that were set aside in `dir`.
pub fn list(dir: &Path) -> Vec<PathBuf> {
    let is_store = |name: &str| name.strip_prefix(PREFIX).is_some_and(|n| n.parse::<u64>().is_ok());
    let names = file::list(dir).unwrap_or_default().into_iter();
    names.filter(|name| is_store(&name.to_string_lossy())).map(|name| dir.join(name)).collect()
}

/// The id of the stopped member in `dir`, if that can be read.
pub fn member_id(dir: &Path) -> Option<u64> {
    data_dir::identity_in(dir).map(|identity| identity.member_id)
}

/// Removes the note in the directory of a member that is ready. It would lead a later start to outdated peers.
pub(crate) fn forget_place(config: &Config) {
    let Some(note) = config.data_dir.as_ref().map(|dir| dir.join(NOTE)) else { return };
    if let Err(error) = file::remove(&note, Survives::ProcessCrash) {
        tracing::warn!(%error, "cannot remove {}", note.display());
    }
}

/// An unused name in `dir` for a further store.
pub fn next_path(dir: &Path) -> PathBuf {
    let mut paths = (1..).map(|number: u64| dir.join(format!("{PREFIX}{number}")));
    paths.find(|path| path.symlink_metadata().is_err()).expect("the numbers do not end")
}

/// Sets the stopped store in `dir` aside, whether it is whole or not. Returns its new directory. Blocks.
pub fn move_store(dir: &Path) -> Result<PathBuf, OpenError> {
    move_for(dir, &Place::default())
}

/// As [`move_store`], and the next start takes `place`.
pub(crate) fn move_for(dir: &Path, place: &Place) -> Result<PathBuf, OpenError> {
    let _lock = data_dir::lock(dir)?;
    begin(dir, place).and_then(|()| finish(dir)).map_err(io_error("set aside the store in", dir))
}

/// Finishes an interrupted move, and replaces the flags of a first start with the noted place.
pub(crate) fn resume(config: &mut Config) -> Result<(), OpenError> {
    let Some(dir) = config.data_dir.as_deref().filter(|dir| dir.is_dir()) else { return Ok(()) };
    if dir.join(UNFINISHED).exists() {
        let _lock = data_dir::lock(dir)?;
        let kept = finish(dir).map_err(io_error("set aside the store in", dir))?;
        tracing::warn!("this member's former store is in {}", kept.display());
    }
    let place = Place::read(dir).map_err(io_error("read", &dir.join(NOTE)))?;
    if !place.peers.is_empty() {
        let own = InitialMember { name: config.name.clone(), peer_urls: place.own };
        let unnamed = |peer_urls| InitialMember { name: String::new(), peer_urls };
        config.cluster.initial = place.peers.into_iter().map(unnamed).chain([own]).collect();
        config.cluster.state = InitialState::Existing;
    }
    Ok(())
}

/// Fails if a move would tear the store in `dir` apart.
pub fn check_movable(dir: &Path) -> io::Result<()> {
    let device = dir.metadata()?.dev();
    for path in HISTORY_FILES.map(|name| dir.join(name)) {
        let found = file::optional(path.symlink_metadata())?;
        // A file of an overlay may name the device of its layer.
        if found.is_some_and(|found| found.is_symlink() || found.is_dir() && found.dev() != device)
        {
            return Err(io::Error::other(format!(
                "{} is a link or has a disk of its own; move the store's files away yourself, and start again, \
                 a standalone member with --initial-cluster-state existing",
                path.display()
            )));
        }
    }
    Ok(())
}

fn begin(dir: &Path, place: &Place) -> io::Result<()> {
    check_movable(dir)?;
    // They hold only space, which a full disk needs for the rest.
    for name in RESERVE {
        file::remove(&dir.join(name), Survives::ProcessCrash)?;
    }
    file::replace(&dir.join(NOTE), &serde_json::to_vec(place)?, PRIVATE, Survives::PowerLoss)?;
    make_directory(&dir.join(UNFINISHED))
}

/// Can be repeated after a crash at any point.
fn finish(dir: &Path) -> io::Result<PathBuf> {
    let target = dir.join(UNFINISHED);
    for name in HISTORY_FILES {
        file::optional(file::rename(&dir.join(name), &target.join(name), Survives::PowerLoss))?;
    }
    // The log may have a disk of its own. Its directory stays there, for the next member.
    let log = target.join(WAL);
    make_directory(&log)?;
    for entry in file::optional(data_dir::entries(&dir.join(WAL)))?.into_iter().flatten() {
        let entry = entry?;
        move_file(&entry.path(), &log.join(entry.file_name()))?;
    }
    let kept = next_path(dir);
    file::rename(&target, &kept, Survives::PowerLoss)?;
    Ok(kept)
}

fn make_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    file::sync_directory(file::parent(path))
}

fn move_file(from: &Path, to: &Path) -> io::Result<()> {
    match file::rename(from, to, Survives::PowerLoss) {
        Ok(()) => file::sync_directory(file::parent(from)),
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
            let fill = |copy: &mut File| io::copy(&mut File::open(from)?, copy).map(drop);
            file::replace_with(to, PRIVATE, Survives::PowerLoss, fill)?;
            file::remove(from, Survives::PowerLoss)
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod returns_test;
