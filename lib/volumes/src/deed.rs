//! Volumes on a disk that a StorageClass names, and the proof of whose they are.
//!
//! Such a disk has other files too, so each volume has a *deed* there, and the node's entry leads through it:
//!
//! ```text
//! volumes/ENTRY ──► DISK/.coracle-volumes/ENTRY/data ──► DISK/PATH
//!                                              /holder     a link to the data directory that uses it
//!                                              /found      present if the directory is older than the volume
//!                                              /released   the data while in the bin; a file if the data has stayed
//!                                              /moving     a link to the next PATH, while the data is renamed
//! ```
//!
//! PATH is the one that the class gives, or lies in [`PRIVATE`]. The deed is right where the PersistentVolume differs.
//!
//! An unmounted disk has no deeds, so its mount point never passes for a volume. Only `released` is ever deleted.

use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use base::file::{self, Survives, optional, parent, sync_directory};
use serde::{Deserialize, Serialize};

use crate::Origin;
use crate::location::names;
use crate::users::is_same;

/// The name of a disk's directory of deeds.
pub const DEEDS: &str = ".coracle-volumes";
/// A closed directory on a disk. It has the volumes whose own paths are open to other users, each under that path, and
/// those that lie [aside](crate::exchange).
pub const PRIVATE: &str = ".coracle-private";
const DATA: &str = "data";
const MOVING: &str = "moving";
const HOLDER: &str = "holder";
const FOUND: &str = "found";
const RELEASED: &str = "released";
/// The way from a deed to its disk.
const UP: &str = "../..";

/// The place of a volume on a disk. The deed need not be written yet.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Deed {
    pub disk: PathBuf,
    /// The volume's name in its node's directory of volumes.
    pub entry: String,
    /// The data's path below `disk`.
    pub path: PathBuf,
}

/// Who has made a volume's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provenance {
    Provisioned,
    /// It existed before the volume, and outlives it.
    Found,
}

impl Deed {
    /// True if neither the deed nor the data can lie outside of their places on the disk.
    pub fn is_valid(&self) -> bool {
        let is_below = |path: &Path| {
            path.file_name().is_some()
                && path.components().all(|part| matches!(part, Component::Normal(_)))
        };
        is_below(&self.path) && is_below(Path::new(&self.entry)) && !self.path.starts_with(DEEDS)
    }

    /// A move that a crash has interrupted counts as done once the data is renamed.
    pub fn read(disk: &Path, entry: &str) -> io::Result<Option<Self>> {
        let next = Self::read_link(disk, entry, MOVING)?;
        let Some(present) = Self::read_link(disk, entry, DATA)? else { return Ok(None) };
        let Some(next) = next else { return Ok(Some(present)) };
        // A move begins or ends aside. No other volume takes such a path, so only that one tells.
        let has_moved = if present.is_aside() {
            !present.data().try_exists()?
        } else {
            next.data().try_exists()?
        };
        Ok(Some(if has_moved { next } else { present }))
    }

    fn read_link(disk: &Path, entry: &str, name: &str) -> io::Result<Option<Self>> {
        let link = disk.join(DEEDS).join(entry).join(name);
        let Some(target) = optional(link.read_link())? else { return Ok(None) };
        let path = target.strip_prefix(UP).map(Path::to_owned).unwrap_or_default();
        Ok(Some(Self { disk: disk.to_owned(), entry: entry.to_owned(), path })
            .filter(Self::is_valid))
    }

    pub fn list(disk: &Path) -> io::Result<Vec<Self>> {
        let entries = names(&disk.join(DEEDS))?;
        entries.iter().filter_map(|entry| Self::read(disk, entry).transpose()).collect()
    }

    /// The deed to which a link in `volumes` or in its bin leads. `None` for any other entry, and for a deed that another
    /// data directory holds. Fails if the disk is away.
    pub fn behind(volumes: &Path, link: &Path) -> io::Result<Option<Self>> {
        let Some(DeedLink { disk, entry }) = DeedLink::read(volumes, link) else { return Ok(None) };
        let Some(deed) = Self::read(&disk, &entry)? else {
            return Err(io::Error::other(format!(
                "{} does not have the volume; mount that disk, or remove the link {} if it is gone for good",
                disk.display(),
                link.display()
            )));
        };
        Ok(deed.rival(volumes)?.is_none().then_some(deed))
    }

    pub fn directory(&self) -> PathBuf {
        self.disk.join(DEEDS).join(&self.entry)
    }

    pub fn data(&self) -> PathBuf {
        self.disk.join(&self.path)
    }

    /// The path that the class has given, also if the data lies in [`PRIVATE`].
    pub fn public_path(&self) -> &Path {
        self.path.strip_prefix(PRIVATE).unwrap_or(&self.path)
    }

    /// The same place within [`PRIVATE`].
    pub fn in_private(&self) -> Self {
        Self { path: Path::new(PRIVATE).join(self.public_path()), ..self.clone() }
    }

    /// True if the data waits for its claim, at a path that is no class's.
    pub fn is_aside(&self) -> bool {
        self.public_path().starts_with(crate::exchange::ASIDE)
    }

    pub fn released(&self) -> PathBuf {
        self.directory().join(RELEASED)
    }

    pub fn is_released(&self) -> bool {
        self.released().exists()
    }

    pub fn provenance(&self) -> io::Result<Provenance> {
        let is_found = self.directory().join(FOUND).try_exists()?;
        Ok(if is_found { Provenance::Found } else { Provenance::Provisioned })
    }

    pub(crate) fn holder(&self) -> PathBuf {
        self.directory().join(HOLDER)
    }

    /// The data directory that holds the deed and still exists, unless it is that of `volumes`.
    pub fn rival(&self, volumes: &Path) -> io::Result<Option<PathBuf>> {
        let Some(holder) = optional(self.holder().read_link())? else { return Ok(None) };
        // Deeds within the directory of volumes are copied and moved with it.
        if is_same(&holder, parent(volumes)) || is_same(&self.disk, volumes) {
            return Ok(None);
        }
        Ok(holder.join(Origin::FILE).try_exists()?.then_some(holder))
    }

    /// The other unreleased volumes of the disk whose data is this one's, lies in it or contains it.
    pub fn overlapping(&self) -> io::Result<Vec<Self>> {
        let mut all = Self::list(&self.disk)?;
        all.retain(|other| {
            let theirs = other.public_path();
            let overlaps =
                theirs.starts_with(self.public_path()) || self.public_path().starts_with(theirs);
            overlaps && other.entry != self.entry && !other.is_released()
        });
        Ok(all)
    }

    /// Refuses a path that leads through a link, which a pod of a former volume may have made.
    pub fn require_no_links(&self) -> io::Result<()> {
        self.require_no_links_in(&self.path)
    }

    /// The same for the parents of the class's path. That path itself may be the link to [`PRIVATE`].
    pub fn require_no_links_above(&self) -> io::Result<()> {
        self.require_no_links_in(self.public_path().parent().unwrap_or(Path::new("")))
    }

    fn require_no_links_in(&self, path: &Path) -> io::Result<()> {
        let parts = path.ancestors().filter(|part| part.file_name().is_some());
        match parts.map(|part| self.disk.join(part)).find(|path| path.is_symlink()) {
            Some(link) => Err(io::Error::other(format!(
                "{} is a link; name its target in nodePath instead",
                link.display()
            ))),
            None => Ok(()),
        }
    }

    /// Refuses a disk that has no deeds although entries of `volumes` lead there.
    pub fn require_mounted(&self, volumes: &Path) -> io::Result<()> {
        let deeds = self.disk.join(DEEDS);
        // Isolated nodes have no origin. They share their entries, but each may have another disk at that path.
        if deeds.try_exists()? || Origin::read(parent(volumes))?.is_none() {
            return Ok(());
        }
        let leads_here = |name: &String| {
            DeedLink::read(volumes, &volumes.join(name)).is_some_and(|it| it.disk == self.disk)
        };
        if !names(volumes)?.iter().any(leads_here) {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "{} lacks the volumes that it had; mount that disk, or create the directory {} on a new one",
            self.disk.display(),
            deeds.display()
        )))
    }

    /// Writes the deed for the node of `volumes`, and makes the parents of the data. The link `data` completes it.
    pub fn write(&self, volumes: &Path, provenance: Provenance) -> io::Result<()> {
        self.require_no_links()?;
        create_private(parent(&self.data()))?;
        create_private(&self.directory())?;
        if provenance == Provenance::Found {
            create_marker(&self.directory().join(FOUND))?;
        }
        set_link(&self.holder(), &parent(volumes).canonicalize()?)?;
        set_link(&self.directory().join(DATA), &Path::new(UP).join(&self.path))
    }

    /// Makes the node of `volumes` the holder, and gives it the entry. Idempotent.
    pub fn link(&self, volumes: &Path) -> io::Result<()> {
        create_private(volumes)?;
        set_link(&self.holder(), &parent(volumes).canonicalize()?)?;
        if self.directory().join(MOVING).is_symlink() {
            let _lock = lock(&self.disk)?;
            self.finish_move()?;
        }
        let is_among_volumes = is_same(&self.disk, volumes);
        // Otherwise the entry is that link.
        if !is_among_volumes || self.public_path() != Path::new(&self.entry) {
            crate::access::add_public_link(self);
        }
        let disk = if is_among_volumes { Path::new("") } else { self.disk.as_path() };
        set_link(&volumes.join(&self.entry), &disk.join(DEEDS).join(&self.entry).join(DATA))
    }

    /// The link by which the path of a restored PersistentVolume, an entry of the disk, leads to its files.
    fn disk_entry(&self) -> (PathBuf, PathBuf) {
        (self.disk.join(&self.entry), Path::new(DEEDS).join(&self.entry).join(DATA))
    }

    /// Gives the disk a link that has the entry's name, and follows the data. Only people and scripts use it.
    pub fn add_disk_entry(&self) {
        let (link, target) = self.disk_entry();
        let _ = symlink(target, link);
    }

    /// Must not precede the move of the node's own entry, which is the same link if the disk is the directory of volumes.
    pub fn remove_disk_entry(&self) {
        let (link, target) = self.disk_entry();
        if link.read_link().is_ok_and(|present| present == target) {
            let _ = fs::remove_file(link);
        }
    }

    /// Renames the data to the path of `next`, for all deeds that name it. One of the two paths lies aside, and the
    /// caller holds the disk's [`lock`].
    pub(crate) fn move_to(&self, next: &Self) -> io::Result<()> {
        next.require_no_links()?;
        if next.data().try_exists()? {
            return Err(io::Error::other(format!("{} has other files", next.data().display())));
        }
        create_private(parent(&next.data()))?;
        let mut all = self.overlapping()?;
        all.retain(|other| other.path == self.path);
        all.push(self.clone());
        for deed in &all {
            deed.finish_move()?;
            set_link(&deed.directory().join(MOVING), &Path::new(UP).join(&next.path))?;
        }
        crate::access::remove_public_link(self)?;
        let renamed = rename(&self.data(), &next.data());
        all.iter().try_for_each(Self::finish_move)?;
        renamed.map(|()| crate::access::add_public_link(next))
    }

    /// Completes a move whose data is renamed, and forgets any other. The caller holds the disk's [`lock`].
    fn finish_move(&self) -> io::Result<()> {
        let Some(next) = Self::read_link(&self.disk, &self.entry, MOVING)? else { return Ok(()) };
        let intent = self.directory().join(MOVING);
        if Self::read(&self.disk, &self.entry)? == Some(next) {
            return rename(&intent, &self.directory().join(DATA));
        }
        file::remove(&intent, Survives::PowerLoss)
    }

    /// Frees the data's path for another claim. Data that was found, or that another volume uses, stays. Idempotent.
    pub fn release(&self) -> io::Result<()> {
        let _lock = lock(&self.disk)?;
        self.finish_move()?;
        // An exchange may have given the path that the caller has read to another volume.
        Self::read(&self.disk, &self.entry)?.as_ref().unwrap_or(self).release_present()
    }

    fn release_present(&self) -> io::Result<()> {
        if self.is_released() {
            return Ok(());
        }
        let is_own = self.provenance()? == Provenance::Provisioned
            && self.overlapping()?.is_empty()
            && self.require_no_links().is_ok();
        if is_own && self.data().try_exists()? {
            crate::access::remove_public_link(self)?;
            return rename(&self.data(), &self.released());
        }
        create_marker(&self.released())
    }

    /// Takes a release back. Fails while the path is another volume's. Idempotent.
    pub fn reinstate(&self) -> io::Result<()> {
        if !self.released().is_dir() {
            return file::remove(&self.released(), Survives::PowerLoss);
        }
        let data = self.data();
        if data.try_exists()? {
            return Err(io::Error::other(format!(
                "{} is taken; the volume returns when that directory has gone",
                data.display()
            )));
        }
        self.require_no_links()?;
        // A volume of another namespace may have come to lie around that path.
        let others = self.overlapping()?;
        if let Some(other) = others.iter().find(|other| other.public_path() != self.public_path()) {
            return Err(io::Error::other(format!(
                "the volume {} uses {}; this one returns when that has gone",
                other.entry,
                other.data().display()
            )));
        }
        create_private(parent(&data))?;
        rename(&self.released(), &data)?;
        crate::access::add_public_link(self);
        Ok(())
    }
}

/// The target of an entry that leads to a deed.
pub struct DeedLink {
    pub disk: PathBuf,
    entry: String,
}

impl DeedLink {
    /// Does not touch the disk. A relative target begins in `volumes`, also while the link is in the bin.
    pub fn read(volumes: &Path, link: &Path) -> Option<Self> {
        let target = volumes.join(link.read_link().ok().filter(|target| target.ends_with(DATA))?);
        let deed = target.parent()?;
        let disk = deed.parent().filter(|deeds| deeds.ends_with(DEEDS))?.parent()?;
        Some(Self { disk: disk.to_owned(), entry: deed.file_name()?.to_str()?.to_owned() })
    }
}

/// Keeps the moves and releases of a disk's volumes apart. Several processes may use a disk.
pub(crate) fn lock(disk: &Path) -> io::Result<fs::File> {
    let deeds = fs::File::open(disk.join(DEEDS))?;
    deeds.lock()?;
    Ok(deeds)
}

/// Creates a directory and its parents so that they survive a power loss.
pub(crate) fn create_private(path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path.ancestors().take_while(|part| !part.exists()).collect();
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    missing.into_iter().try_for_each(|made| sync_directory(parent(made)))
}

fn create_marker(path: &Path) -> io::Result<()> {
    file::replace(path, b"", file::PRIVATE, Survives::PowerLoss)
}

fn set_link(link: &Path, target: &Path) -> io::Result<()> {
    match optional(link.read_link())? {
        Some(present) if present == target => return Ok(()),
        Some(_) => optional(fs::remove_file(link)).map(drop)?,
        None => {}
    }
    match symlink(target, link) {
        // Another pod of the volume was quicker.
        Err(_) if link.read_link().is_ok_and(|present| present == target) => Ok(()),
        linked => linked.and_then(|()| sync_directory(parent(link))),
    }
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    file::rename(from, to, Survives::PowerLoss)?;
    sync_directory(parent(from))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn provision(root: &Path, entry: &str, provenance: Provenance) -> io::Result<Deed> {
        let deed = Deed { disk: root.join("disk"), entry: entry.into(), path: "shop/db".into() };
        Origin::default().write(root)?;
        deed.write(&root.join("volumes"), provenance)?;
        deed.link(&root.join("volumes"))?;
        fs::create_dir_all(deed.data().join(entry))?;
        Ok(deed)
    }

    #[test]
    fn a_release_takes_only_data_that_is_the_volumes_alone() -> io::Result<()> {
        for (provenance, is_shared, stays) in [
            (Provenance::Provisioned, false, false),
            (Provenance::Provisioned, true, true),
            (Provenance::Found, false, true),
        ] {
            let root = tempfile::tempdir()?;
            let deed = provision(root.path(), "pvc-a", provenance)?;
            if is_shared {
                provision(root.path(), "pvc-b", Provenance::Found)?;
            }
            deed.release()?;
            assert_eq!(deed.data().exists(), stays, "{provenance:?} {is_shared}");
            deed.reinstate()?;
            assert!(root.path().join("volumes/pvc-a/pvc-a").exists() && !deed.is_released());
        }
        Ok(())
    }

    #[test]
    fn a_released_volume_leaves_its_successor_alone() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let first = provision(root.path(), "pvc-a", Provenance::Provisioned)?;
        first.release()?;
        let second = provision(root.path(), "pvc-b", Provenance::Provisioned)?;
        first.release()?;
        assert!(first.reinstate().is_err() && second.data().join("pvc-b").exists());
        second.release()?;
        first.reinstate()
    }

    #[test]
    fn a_released_volume_does_not_return_into_another() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let first = provision(root.path(), "pvc-a", Provenance::Provisioned)?;
        first.release()?;
        let around = Deed { entry: "pvc-b".into(), path: "shop".into(), ..first.clone() };
        around.write(&root.path().join("volumes"), Provenance::Provisioned)?;
        assert!(first.reinstate().is_err());
        around.release()?;
        first.reinstate()
    }

    #[test]
    fn a_crash_in_a_move_leaves_the_volume_with_its_files() -> io::Result<()> {
        for (is_leaving, is_renamed) in [(true, false), (true, true), (false, false), (false, true)]
        {
            let root = tempfile::tempdir()?;
            let home = provision(root.path(), "pvc-a", Provenance::Provisioned)?;
            let aside = crate::exchange::aside(&home)?;
            let (from, to) = if is_leaving { (&home, &aside) } else { (&aside, &home) };
            if !is_leaving {
                home.move_to(&aside)?;
            }
            set_link(&from.directory().join(MOVING), &Path::new(UP).join(&to.path))?;
            create_private(parent(&to.data()))?;
            if is_renamed {
                fs::rename(from.data(), to.data())?;
            }
            // Another volume takes the path if it is free.
            fs::create_dir_all(home.data())?;
            let found = Deed::read(&home.disk, "pvc-a")?.expect("the deed is written");
            assert_eq!(&found, if is_renamed { to } else { from });
            found.link(&root.path().join("volumes"))?;
            assert!(root.path().join("volumes/pvc-a/pvc-a").exists(), "{is_leaving} {is_renamed}");
        }
        Ok(())
    }

    #[test]
    fn neither_a_copy_nor_an_empty_mount_point_has_the_deed() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let deed = provision(root.path(), "pvc-a", Provenance::Provisioned)?;
        let volumes = root.path().join("volumes");
        let link = volumes.join("pvc-a");
        assert_eq!(Deed::behind(&volumes, &link)?.as_ref(), Some(&deed));
        assert_eq!(Deed::behind(&root.path().join("copy/volumes"), &link)?, None);
        fs::rename(&deed.disk, root.path().join("away"))?;
        fs::create_dir_all(deed.data())?;
        assert!(Deed::behind(&volumes, &link).is_err() && deed.require_mounted(&volumes).is_err());
        Ok(())
    }
}
