//! The volumes of a whole cluster that is restored: which disks it may use, and which data it lacks.
//!
//! A disk that the settings name has outlived the backup, so its volumes are the newer ones. They stay, and the backup
//! only adds those that the disk lacks. A disk that the original still uses leaves the settings instead.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use kubelet_lite::runtime::host::tree;
use kubelet_lite::volume::transfer::{Content, Directory};
use local::data_dir::volumes::{Location, Origin, Volume, borrowed, mounts, users};
use local::data_dir::{self, Entry};
use local::files;
use local::nodes::Roster;
use serde_json::Value;
use settings::cluster::volume_disks::{self, Applicant};
use settings::{Key, Record, key};

use super::staging::Staging;
use super::target::{volume_disk, volume_names};
use crate::backup::{Contents, Unpacked};
use crate::volumes::{Host, HostPath, Provisioned};

const VOLUMES_DIR: Key = key!("volumes-dir");

/// The volumes of a staged restore.
pub struct Placement<'a> {
    data_dir: &'a Path,
    unpacked: &'a Unpacked,
    /// The backup's directory of volumes.
    staged: PathBuf,
    /// The names of the backup's volumes that stay on named disks.
    on_named_disks: Vec<String>,
    applicant: Applicant<'a>,
    /// The local volumes of the backup's store, with their objects.
    volumes: Vec<(Provisioned, Value)>,
}

impl<'a> Placement<'a> {
    /// Refuses a restore that would touch another directory's volumes, and stages the new directory's [`Origin`].
    pub fn begin(
        staging: &Staging,
        unpacked: &'a Unpacked,
        data_dir: &'a Path,
    ) -> anyhow::Result<Self> {
        let source = &unpacked.manifest.data_dir;
        let identity = data_dir::identity(&unpacked.data);
        let has_original = data_dir::exists(source) && !files::is_same(source, data_dir);
        let is_own_backup =
            !has_original && data_dir::exists(data_dir) && data_dir::identity(data_dir) == identity;
        let mut origin =
            Origin { inherited_until: None, copy_of: has_original.then(|| source.clone()) };
        match Origin::read(data_dir) {
            Ok(Some(present)) if is_own_backup => origin = present,
            // An earlier release has run it, which its next start records.
            Ok(None) if is_own_backup => origin.inherited_until = Some(i64::MAX),
            _ => origin.write(&staging.entry(""))?,
        }
        let volumes = read_volumes(unpacked).unwrap_or_else(|error| {
            eprintln!("warning: cannot tell which volumes the cluster has: {error:#}");
            Vec::new()
        });
        let applicant = Applicant { data_dir, identity, origin };
        let on_named_disks = staging.named_disks.roots.keys().cloned().collect();
        let placement = Self {
            data_dir,
            unpacked,
            on_named_disks,
            staged: staging.volumes(),
            applicant,
            volumes,
        };
        placement.require_own_disk()?;
        if !is_own_backup {
            placement.require_no_borrowed()?;
        }
        Ok(placement)
    }

    fn require_own_disk(&self) -> anyhow::Result<()> {
        let directory = Entry::Volumes.at(self.data_dir);
        let mut other = self.applicant.rival(&directory)?;
        if other.is_none() && self.unpacked.manifest.volumes {
            other = users::lent(self.data_dir)?.pop().map(|lent| lent.user);
        }
        let Some(other) = other else { return Ok(()) };
        bail!(
            "{} has volumes that {} uses; remove the link by which the two share them, or restore into another \
             --data-dir",
            directory.display(),
            other.display()
        )
    }

    fn require_no_borrowed(&self) -> anyhow::Result<()> {
        for (entry, data) in borrowed(&Entry::Volumes.at(self.data_dir))? {
            let is_used = self.volumes.iter().any(|(volume, _)| entry.ends_with(&volume.directory));
            if is_used && !self.unpacked.manifest.volumes {
                bail!(
                    "the restored cluster would write to {}; remove the link {}",
                    data.display(),
                    entry.display()
                );
            }
        }
        Ok(())
    }

    /// Takes the disks that the cluster may not use out of `record`, fills the others, and tells what is missing.
    /// Returns the names of the volumes that this host then has.
    pub fn perform(self, record: &mut Record) -> anyhow::Result<Vec<String>> {
        let disk = self.choose_disk(record)?;
        for mount in volume_disks::mounts(record) {
            if let Some(obstacle) = self.obstacle(&mount.host_path)? {
                self.note_dropped("mount", &mount.host_path, &obstacle);
                volume_disks::drop_mount(record, &mount);
            }
        }
        let roster = Roster::read(&self.unpacked.data)?;
        let is_isolated = roster.isolated.is_some();
        let host = Host::new(self.data_dir, &self.unpacked.manifest.node, roster, Some(record));
        let host_paths = &self.unpacked.manifest.host_paths;
        host_paths.iter().try_for_each(|volume| self.fill_host_path(volume))?;
        let mut names = files::names(&self.staged)?;
        let mut elsewhere = 0;
        for (volume, object) in &self.volumes {
            let name = &volume.directory;
            if host_paths.iter().any(|saved| saved.directory == *name) {
                continue;
            }
            let mounted = host.mounted(volume);
            if names.contains(name) {
                mounted.map_or(Ok(()), |place| self.hand_over(name, &place))?;
            } else if self.on_named_disks.contains(name) {
                names.push(name.clone());
            } else if !host.has_node(&volume.node) {
                elsewhere += 1;
            } else if disk.as_ref().is_some_and(|disk| disk.join(name).is_dir()) {
                names.push(name.clone());
            } else if is_isolated && Volume::from_object(object).deed().is_some() {
                // Only the node sees that disk.
            } else if volume.is_bound {
                self.note_if_missing(volume, host.locate(volume, object).ok());
            }
        }
        if let Some(disk) = &disk {
            for name in volume_names(&self.staged)? {
                self.hand_over(&name, &disk.join(&name))?;
            }
        }
        if elsewhere > 0 {
            eprintln!(
                "note: other hosts have {elsewhere} of the cluster's volumes. A host that joins with a new data \
                 directory does not use those of its old one: once it has joined, run \
                 `mkdir -p -m 700 NEW/volumes && mv OLD/volumes/pvc-* NEW/volumes/` there, unless both have the same \
                 --volumes-dir"
            );
        }
        Ok(names)
    }

    /// Returns the directory of `--volumes-dir` if the next start will link the data directory to it.
    fn choose_disk(&self, record: &mut Record) -> anyhow::Result<Option<PathBuf>> {
        let Some(disk) = record.values.get(VOLUMES_DIR).map(PathBuf::from) else { return Ok(None) };
        let own = Entry::Volumes.at(self.data_dir);
        if files::is_same(&own, &disk) {
            return Ok(None);
        }
        let obstacle = if volume_disk(self.data_dir).is_some() || !files::names(&own)?.is_empty() {
            Some("this directory has its own place for volumes".to_owned())
        } else {
            self.obstacle(&disk)?
        };
        let Some(obstacle) = obstacle else { return Ok(Some(disk)) };
        self.note_dropped(VOLUMES_DIR.name(), &disk, &obstacle);
        record.values.take(VOLUMES_DIR);
        Ok(None)
    }

    /// The reason for which the restored cluster cannot have `disk`.
    fn obstacle(&self, disk: &Path) -> anyhow::Result<Option<String>> {
        if !disk.is_dir() {
            return Ok(Some("this host has no such directory".to_owned()));
        }
        Ok(self.applicant.rival(disk)?.map(|rival| format!("{} uses it", rival.display())))
    }

    fn note_dropped(&self, flag: &str, disk: &Path, obstacle: &str) {
        eprintln!(
            "note: --{flag} {} is left out of the settings, because {obstacle}. That place may have newer data than \
             the backup; the restored cluster keeps its volumes in {}",
            disk.display(),
            Entry::Volumes.at(self.data_dir).display()
        );
    }

    /// `location` was found by the present directory's origin, which the restore may replace.
    fn note_if_missing(&self, volume: &Provisioned, location: Option<Location>) {
        let is_inherited = self.applicant.origin.inherited_until.is_some();
        let missing = match location {
            Some(Location::Missing(missing)) => missing,
            Some(Location::Borrowed { entry, data }) if !entry.exists() && !is_inherited => {
                data_dir::volumes::Missing::new(entry, Some(data))
            }
            _ => return,
        };
        eprintln!("warning: {volume} {missing}; its pods wait until then");
    }

    /// Without its files, a pod would begin anew on an empty directory.
    fn fill_host_path(&self, volume: &HostPath) -> anyhow::Result<()> {
        let Some(place) = &volume.path else { return Ok(()) };
        if self.applicant.origin.copy_of.is_some() {
            eprintln!(
                "note: {} stays as it is, since the original of this copy may use it",
                place.display()
            );
            return self.discard(&volume.directory);
        }
        mounts::require_present(place).with_context(files::cannot("restore", place))?;
        self.fill(&volume.directory, place, Some(Directory::on_host(place)))
    }

    /// Moves a staged entry to `place` on a disk, unless that has files.
    fn hand_over(&self, name: &str, place: &Path) -> anyhow::Result<()> {
        self.fill(
            name,
            place,
            Directory::new(files::parent(place), name).filter(|_| place.ends_with(name)),
        )
    }

    fn fill(&self, name: &str, place: &Path, target: Option<Directory>) -> anyhow::Result<()> {
        let source = Directory::new(&self.staged, name);
        match source.zip(target) {
            Some((source, target)) if target.content()? != Content::Files => {
                copy(&source, &target).with_context(files::cannot("restore", place))?;
            }
            Some(_) => eprintln!(
                "note: {} keeps its files, which may be newer than the backup's; to get those, move it away, start \
                 the cluster, and run `coracle restore --volumes` with this backup",
                place.display()
            ),
            None => eprintln!(
                "note: {} is left as it is; the backup has it as data/volumes/{name}",
                place.display()
            ),
        }
        self.discard(name)
    }

    fn discard(&self, name: &str) -> anyhow::Result<()> {
        let staged = self.staged.join(name);
        let removed =
            if staged.is_dir() { tree::remove(&staged) } else { std::fs::remove_file(&staged) };
        removed.with_context(files::cannot("remove", &staged))
    }
}

/// A bare snapshot may be any cluster's, so the paths that it names are not this directory's to borrow.
pub fn end_inheritance(data_dir: &Path) -> anyhow::Result<()> {
    if data_dir::exists(data_dir) {
        let present = Origin::read(data_dir)?.unwrap_or_default();
        Origin { inherited_until: None, ..present }.write(data_dir)?;
    }
    Ok(())
}

fn read_volumes(unpacked: &Unpacked) -> anyhow::Result<Vec<(Provisioned, Value)>> {
    let scratch = files::scratch()?;
    let all = Contents::open(unpacked, scratch.path())?.find("persistentvolumes", &|_| true)?;
    Ok(all
        .into_iter()
        .filter_map(|(_, object)| Some((Provisioned::of(&object)?, object)))
        .collect())
}

/// The volume arrives whole or not at all, also on another file system.
fn copy(source: &Directory, target: &Directory) -> io::Result<()> {
    let (mut input, mut output) = io::pipe()?;
    std::thread::scope(move |scope| {
        // The stream tells its reader of a failure.
        scope.spawn(move || source.save(&mut output));
        target.restore(&mut input)
    })
}
