//! The volumes of a whole restore that go back to the disks which their classes name.
//!
//! Each is unpacked on its own disk, beside a new deed, and both take part in the exchange. A disk's missing directory is
//! created, as the provisioner would do. A disk that another data directory uses is not touched: such a volume becomes
//! an ordinary entry of the restored directory.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::Context;
use kubelet_lite::runtime::host::tree;
use kubelet_lite::volume::directory::is_mounted;
use local::data_dir::volumes::{DEEDS, Deed, access, mounts};
use local::data_dir::{self, Entry, VOLUMES};
use local::files;

use super::exchange::{Entries, Move};
use super::staging::STAGING;
use crate::backup::manifest::{DATA, Manifest};

#[derive(Default)]
pub struct NamedDisks {
    /// The volumes that get the backup's files.
    filled: Vec<Deed>,
    /// All that the backup has on named disks.
    saved: Vec<Deed>,
    /// For each volume that stays on its disk, the root into which it is unpacked, if it is.
    pub roots: BTreeMap<String, Option<PathBuf>>,
    /// The disks whose directories [`Self::begin`] creates.
    new_disks: BTreeSet<PathBuf>,
    notes: Vec<String>,
}

fn root(deed: &Deed) -> PathBuf {
    deed.disk.join(DEEDS).join(format!("{STAGING}-{}", deed.entry))
}

/// The deed and the data, arranged as on the disk.
fn staged(deed: &Deed) -> Deed {
    Deed { disk: root(deed).join("disk"), ..deed.clone() }
}

fn is_in_use(deed: &Deed) -> anyhow::Result<bool> {
    Ok(Deed::read(&deed.disk, &deed.entry)?.as_ref() == Some(deed) && !deed.is_released())
}

/// The unreleased volumes at, in or around the path of `deed`, with that volume itself if it lies there.
fn occupants(deed: &Deed) -> anyhow::Result<Vec<Deed>> {
    let mut all = deed.overlapping()?;
    let own = Deed::read(&deed.disk, &deed.entry)?;
    all.extend(own.filter(|own| own.public_path() == deed.public_path() && !own.is_released()));
    Ok(all)
}

/// True if nothing is at `path`, or an empty directory that can go aside.
fn is_vacant(path: &Path) -> bool {
    !path.exists() || files::names(path).is_ok_and(|names| names.is_empty()) && !is_mounted(path)
}

/// The reason for which the missing directory of a disk is not created.
fn obstacle_to_creation(disk: &Path, data_dir: &Path) -> Option<String> {
    if data_dir.canonicalize().is_ok_and(|real| disk.starts_with(real)) {
        return Some("that place lies in the data directory".to_owned());
    }
    if mounts::needs_mount(disk) {
        return Some(format!(
            "no disk is mounted for {}; to use that place, mount or create it, and repeat the restore with --force",
            disk.display()
        ));
    }
    let is_writable = |directory: &Path| {
        directory.is_dir() && rustix::fs::access(directory, rustix::fs::Access::WRITE_OK).is_ok()
    };
    let can_create = disk.is_absolute() && mounts::nearest_existing(disk).is_some_and(is_writable);
    (!can_create).then(|| format!("this user cannot create {}", disk.display()))
}

/// The reason for which the cluster in `data_dir` cannot have the place of `deed`.
fn obstacle(deed: &Deed, manifest: &Manifest, data_dir: &Path) -> anyhow::Result<Option<String>> {
    let source = &manifest.data_dir;
    let volumes = Entry::Volumes.at(data_dir);
    if data_dir::exists(source) && !files::is_same(source, data_dir) {
        return Ok(Some(format!("{} uses that place", source.display())));
    }
    if deed.disk.starts_with(source) {
        return Ok(Some("that place lies in the data directory".to_owned()));
    }
    deed.require_mounted(&volumes)?;
    mounts::require_listed(&deed.disk)?;
    if !deed.disk.is_dir() {
        return Ok(obstacle_to_creation(&deed.disk, data_dir));
    }
    if deed.path == deed.public_path() && access::has_public_link(&deed.in_private()) {
        // The link goes aside as the files would.
        deed.require_no_links_above()?;
    } else {
        deed.require_no_links()?;
    }
    let others = occupants(deed)?;
    for user in others.iter().chain([deed]) {
        if let Some(rival) = user.rival(&volumes)? {
            return Ok(Some(format!("{} uses that place", rival.display())));
        }
    }
    let is_foreign = !is_vacant(&deed.data()) && others.is_empty();
    Ok(is_foreign.then(|| "that place has other files".to_owned()))
}

impl NamedDisks {
    /// Decides the place of each volume. Changes nothing.
    pub fn plan(manifest: &Manifest, data_dir: &Path) -> anyhow::Result<Self> {
        let mut plan = Self { saved: manifest.named_disks.clone(), ..Self::default() };
        for deed in manifest.named_disks.iter().filter(|deed| deed.is_valid()) {
            let data = deed.data();
            if let Some(obstacle) = obstacle(deed, manifest, data_dir)? {
                plan.notes.push(format!(
                    "the backup's files of {} go to {}, because {obstacle}",
                    data.display(),
                    Entry::Volumes.at(data_dir).join(&deed.entry).display()
                ));
            } else if !data_dir::exists(data_dir)
                && is_in_use(deed)?
                && data.is_dir()
                && !is_vacant(&data)
            {
                plan.notes.push(format!(
                    "{} keeps its files, which may be newer than the backup's; to get those, repeat the restore \
                     with --force",
                    data.display()
                ));
                plan.roots.insert(deed.entry.clone(), None);
            } else {
                if !deed.disk.is_dir() && plan.new_disks.insert(deed.disk.clone()) {
                    plan.notes.push(format!(
                        "{} is created for its volumes; if a disk belongs there, mount it, and repeat the restore \
                         with --force",
                        deed.disk.display()
                    ));
                }
                // Volumes that share a directory need its files once.
                let is_first = plan.filled.iter().all(|other| other.data() != data);
                plan.roots.insert(deed.entry.clone(), is_first.then(|| root(deed)));
                plan.filled.push(deed.clone());
            }
        }
        Ok(plan)
    }

    /// Comes before the unpacking.
    pub fn begin(&self) -> anyhow::Result<()> {
        self.notes.iter().for_each(|note| eprintln!("note: {note}"));
        self.clear()?;
        self.filled.iter().try_for_each(|deed| files::private_directory(&root(deed)))
    }

    /// Comes after the unpacking. `volumes` is the directory of volumes as the cluster's nodes see it.
    pub fn arrange(&self, volumes: &Path) -> anyhow::Result<()> {
        for deed in &self.filled {
            access::close_parent(files::parent(&deed.data()));
            let new = staged(deed);
            new.write(volumes, deed.provenance()?)
                .with_context(files::cannot("write", &new.directory()))?;
            let unpacked = root(deed).join(DATA).join(VOLUMES).join(&deed.entry);
            if unpacked.exists() {
                files::rename(&unpacked, &new.data())?;
            }
        }
        Ok(())
    }

    /// The deeds and files of later volumes at the path of `deed`, by their names on the disk. If they stayed, the restored
    /// volume would never reach the bin, and the next claim of that path would get old files.
    fn superseded(&self, deed: &Deed) -> anyhow::Result<Vec<String>> {
        let saved = || self.saved.iter().filter(|saved| saved.disk == deed.disk);
        let mut names = Vec::new();
        for other in occupants(deed)? {
            if saved().all(|saved| saved.entry != other.entry) {
                names.push(format!("{DEEDS}/{}", other.entry));
            }
            if other.public_path() == deed.public_path()
                && saved().all(|saved| saved.path != other.path)
            {
                names.push(other.path.display().to_string());
            }
        }
        Ok(names)
    }

    pub fn moves(&self, data_dir: &Path) -> anyhow::Result<Vec<Move>> {
        let mut moves = Vec::new();
        let mut superseded = BTreeSet::new();
        for deed in &self.filled {
            // A rehearsal creates no directory.
            if self.new_disks.contains(&deed.disk) && !deed.disk.exists() {
                continue;
            }
            let new = staged(deed);
            let mut names = vec![format!("{DEEDS}/{}", deed.entry)];
            names.extend(new.data().exists().then(|| deed.path.display().to_string()));
            // Volumes that share a directory have the same successors.
            let later = self.superseded(deed)?.into_iter();
            names.extend(later.filter(|name| superseded.insert(deed.disk.join(name))));
            let entries = Entries::survey(data_dir, Some(&deed.disk), names)?;
            moves.push(Move { from: new.disk, entries });
        }
        Ok(moves)
    }

    pub fn clear(&self) -> anyhow::Result<()> {
        for path in self.filled.iter().map(root) {
            files::optional(tree::remove(&path)).with_context(files::cannot("remove", &path))?;
        }
        Ok(())
    }
}

/// Another data directory that holds a deed among these entries of an exchange.
pub fn rival(entries: &Entries, data_dir: &Path) -> anyhow::Result<Option<PathBuf>> {
    let Some(disk) = &entries.disk else { return Ok(None) };
    let prefix = format!("{DEEDS}/");
    for entry in entries.names().filter_map(|name| name.strip_prefix(&prefix)) {
        // The deed of an isolated node does not name its data directory.
        let mut holder =
            data_dir::lineage::read(data_dir).into_iter().find(|it| data_dir::exists(it));
        if let Some(deed) = Deed::read(disk, entry)?.filter(|_| !data_dir::is_isolated(data_dir)) {
            holder = deed.rival(&Entry::Volumes.at(data_dir))?;
        }
        if holder.is_some() {
            return Ok(holder);
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::restore::exchange::{self, Cause};

    #[test]
    fn a_volume_returns_to_its_path_unless_that_has_other_files() -> anyhow::Result<()> {
        // A directory that the host has, and what the path has afterwards.
        for (existing, expected) in [
            ("other", "saved"),
            ("srv/disk", "saved"),
            ("srv/disk/shop/db", "saved"),
            ("srv/disk/shop/db/photos", "photos"),
        ] {
            let directory = tempfile::tempdir()?;
            let data_dir = directory.path().join("data");
            fs::create_dir_all(&data_dir)?;
            fs::create_dir_all(directory.path().join(existing))?;
            let disk = directory.path().join("srv/disk");
            let saved = Deed { disk, entry: "pvc-a".into(), path: "shop/db".into() };
            let named_disks = vec![saved.clone()];
            let manifest =
                Manifest { data_dir: data_dir.clone(), named_disks, ..Manifest::default() };

            let plan = NamedDisks::plan(&manifest, &data_dir)?;
            // As in the rehearsal of a restore without root.
            plan.moves(&data_dir)?;
            plan.begin()?;
            for root in plan.roots.values().flatten() {
                fs::create_dir_all(root.join(DATA).join(VOLUMES).join("pvc-a/saved"))?;
            }
            plan.arrange(&Entry::Volumes.at(&data_dir))?;
            exchange::perform(&data_dir, plan.moves(&data_dir)?, Cause::Restore, "")?;
            assert_eq!(files::names(&saved.data())?, [expected], "{existing}");
        }
        Ok(())
    }

    #[test]
    fn a_later_volume_at_the_path_goes_aside_with_its_deed() -> anyhow::Result<()> {
        for (entry, path) in
            [("pvc-b", "db"), ("pvc-b", ".coracle-private/db"), ("pvc-a", ".coracle-private/db")]
        {
            let directory = tempfile::tempdir()?;
            let data_dir = directory.path().join("data");
            let volumes = Entry::Volumes.at(&data_dir);
            fs::create_dir_all(&volumes)?;
            let saved = Deed {
                disk: directory.path().join("disk"),
                entry: "pvc-a".into(),
                path: "db".into(),
            };
            let later = Deed { entry: entry.into(), path: path.into(), ..saved.clone() };
            later.write(&volumes, saved.provenance()?)?;
            later.link(&volumes)?;
            fs::create_dir_all(later.data().join("later"))?;

            let named_disks = vec![saved.clone()];
            let manifest =
                Manifest { data_dir: data_dir.clone(), named_disks, ..Manifest::default() };
            let plan = NamedDisks::plan(&manifest, &data_dir)?;
            plan.begin()?;
            fs::create_dir_all(root(&saved).join(DATA).join(VOLUMES).join("pvc-a/saved"))?;
            plan.arrange(&volumes)?;
            exchange::perform(&data_dir, plan.moves(&data_dir)?, Cause::Restore, "")?;
            plan.clear()?;
            assert_eq!(files::names(&saved.data())?, ["saved"], "{entry} {path}");

            saved.release()?;
            assert!(!saved.data().exists() && !later.data().exists(), "{entry} {path}");
            let replaced = exchange::replaced_names(&data_dir)?;
            assert!(saved.disk.join(&replaced[0]).join(path).join("later").exists());
        }
        Ok(())
    }
}
