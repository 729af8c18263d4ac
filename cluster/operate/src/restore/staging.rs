//! The new content of a stopped data directory, and its exchange for the old.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::Context;
use base::order::Order;
use kubelet_lite::runtime::host::tree;
use local::data_dir::{self, Entry, FORMAT, IMAGES, SERVER, STORE, VOLUMES};
use local::nodes::Roster;
use local::{files, process};

use super::exchange::{self, Cause, Entries, Move};
use super::named_disks::NamedDisks;
use super::target::{require_movable, volume_disk, volume_names};
use super::{images, registry};
use crate::backup::manifest::{DATA, Manifest};
use crate::backup::{Unpacked, pull_records};

pub const STAGING: &str = Entry::Staging.name();
/// Directories that may have files of the user too, each after its parent.
pub const SHARED: [&str; 4] = ["config", "pki", "pki/etcd", VOLUMES];

/// Revisions jump past all that clients may have seen since the snapshot, or their caches would stay stale:
/// by etcd's recommendation, plus more than a store can write for each second of the snapshot's age.
pub const REVISION_JUMP: i64 = 1_000_000_000;
const REVISIONS_PER_SECOND: i64 = 100_000;

pub struct Staging {
    data_dir: PathBuf,
    path: PathBuf,
    /// The volumes' own disk, which has a staging directory too: no rename leads there.
    disk: Option<PathBuf>,
    pub(super) named_disks: NamedDisks,
    /// The volumes that stay, because the backup lacks them.
    left_out: Vec<String>,
    lock: Option<File>,
}

impl Staging {
    pub fn begin(data_dir: &Path) -> anyhow::Result<Self> {
        let format = fs::read_to_string(data_dir.join(FORMAT)).unwrap_or_default();
        anyhow::ensure!(
            !format.starts_with(data_dir::HALF_REMOVED),
            "the removal of {} was interrupted; finish it with `coracle rm` first",
            data_dir.display()
        );
        files::private_directory(data_dir)?;
        let (lock, path) = (data_dir::lock(data_dir)?, data_dir.join(STAGING));
        clear(data_dir)?;
        files::private_directory(&path.join(DATA))?;
        Ok(Self {
            data_dir: data_dir.to_owned(),
            path,
            disk: None,
            named_disks: NamedDisks::default(),
            left_out: Vec::new(),
            lock: Some(lock),
        })
    }

    /// The new version of an entry of the data directory.
    pub fn entry(&self, name: &str) -> PathBuf {
        self.path.join(DATA).join(name)
    }

    /// The new version of the directory of volumes.
    pub fn volumes(&self) -> PathBuf {
        self.disk.as_ref().unwrap_or(&self.data_dir).join(STAGING).join(DATA).join(VOLUMES)
    }

    /// Prepares for a backup with volumes.
    pub fn expect_volumes(&mut self, manifest: &Manifest) -> anyhow::Result<()> {
        self.named_disks = NamedDisks::plan(manifest, &self.data_dir)?;
        self.left_out.clone_from(&manifest.left_out);
        self.disk = volume_disk(&self.data_dir);
        let Some(disk) = &self.disk else { return Ok(()) };
        clear(disk)?;
        files::private_directory(&disk.join(STAGING))
    }

    pub fn unpack(&self, stream: &mut dyn Read) -> anyhow::Result<Unpacked> {
        let volumes = self.disk.as_ref().unwrap_or(&self.data_dir).join(STAGING);
        self.named_disks.begin()?;
        let unpacked =
            Unpacked::read_apart(stream, &self.path, Some(&volumes), &self.named_disks.roots)?;
        let is_isolated = data_dir::is_isolated(&unpacked.data);
        let on_nodes =
            if is_isolated { local::isolated::VOLUMES.into() } else { self.data_dir.join(VOLUMES) };
        self.named_disks.arrange(&on_nodes)?;
        pull_records::settle(&unpacked.data)?;
        let revision = unpacked.manifest.revision.to_string();
        files::write(&Entry::RestoredFrom.at(&unpacked.data), files::PRIVATE, revision.as_bytes())?;
        Ok(unpacked)
    }

    /// Unpacks without the content of images and volumes, which is enough for [`Self::stop_pods`].
    pub fn rehearse(&self, stream: &mut dyn Read) -> anyhow::Result<Unpacked> {
        let unpacked = Unpacked::read(stream, &self.path, None)?;
        if unpacked.manifest.images {
            files::private_directory(&self.entry(IMAGES))?;
        }
        files::private_directory(&self.volumes()).map(|()| unpacked)
    }

    /// Ends the pods, if the exchange is possible.
    pub fn stop_pods(&mut self) -> anyhow::Result<()> {
        self.moves()?;
        // The command that ends them takes the lock itself.
        self.lock = None;
        let stopped = process::stop_pods(&self.data_dir);
        self.lock = Some(data_dir::lock(&self.data_dir)?);
        stopped
    }

    /// Makes a store of one member, in the format of the release `binary`.
    pub fn create_store(&self, snapshot: &Path, binary: &Path) -> anyhow::Result<()> {
        let taken = files::open(snapshot)?.metadata()?.mtime();
        let age = (jiff::Timestamp::now().as_second() - taken.max(0)).max(0);
        let jump = format!("--bump-revision={}", REVISION_JUMP + age * REVISIONS_PER_SECOND);
        let words = ["ctl", "snapshot", "restore", &jump, "--mark-compacted", "--data-dir"];
        let (target, snapshot) = (self.path.join("member"), std::path::absolute(snapshot)?);
        process::output(process::tie(process::coracle(binary, &words).args([&target, &snapshot])))?;
        files::rename(&target.join(STORE), &self.entry(STORE))
    }

    /// Exchanges the entries. The old store, identity and membership go even if there are no new ones.
    pub fn commit(self) -> anyhow::Result<()> {
        self.commit_as(Cause::Restore)
    }

    pub(crate) fn commit_as(self, cause: Cause) -> anyhow::Result<()> {
        // Otherwise the former data would lie in two places.
        exchange::repair(&self.data_dir)?;
        registry::settle(&self.path, &self.data_dir)?;
        let _merge = images::settle(&self.entry(""), &self.data_dir)?;
        let roster = self.entry(Entry::Roster.name());
        if !roster.exists() && !self.outdates_nodes() && !further_members(&self.data_dir).is_empty()
        {
            // The roster goes aside with those members, since `rm` knows their directory by it.
            files::copy(&Entry::Roster.at(&self.data_dir), &roster, files::PRIVATE)?;
        }
        let moves = self.moves()?;
        let has_format = self.entry(FORMAT).exists();
        let home = if has_format { self.entry("") } else { self.data_dir.clone() };
        for Move { from, .. } in &moves {
            sync_tree(from).with_context(files::cannot("sync", from))?;
        }
        files::open(&self.data_dir)?.set_permissions(fs::Permissions::from_mode(0o700))?;
        if let Some(disk) = &self.disk {
            data_dir::volumes::access::close_parent(disk);
        }
        exchange::perform(&self.data_dir, moves, cause, &exchange::present_format(&home))
    }

    /// Further and isolated nodes have keys and files of their own, which fit only the cluster that they were made for.
    fn outdates_nodes(&self) -> bool {
        let (present, restored) = (&self.data_dir, &self.entry(""));
        // The rollback of an upgrade brings only a store.
        let has_cluster = Entry::Pki.at(restored).exists();
        let is_isolated = data_dir::is_isolated(present) || data_dir::is_isolated(restored);
        let has_nodes = is_isolated || Entry::Nodes.at(present).exists();
        has_cluster && has_nodes && data_dir::identity(present) != data_dir::identity(restored)
    }

    /// The entries to exchange, each checked to be movable.
    fn moves(&self) -> anyhow::Result<Vec<Move>> {
        let mut names = files::names(&self.entry(""))?;
        names.retain(|name| {
            ![FORMAT, data_dir::LOCK, STAGING, Entry::Runtime.name()].contains(&&**name)
        });
        let records = pull_records::place(&self.entry(""));
        let merges_images = images::are_merged(&self.entry(""), &self.data_dir);
        if self.entry(&records).exists() {
            names.retain(|name| name != Entry::Kubelet.name());
            names.extend((!merges_images).then_some(records));
        }
        names.extend([STORE, SERVER].map(str::to_owned));
        let exchanged = if merges_images { images::INDEX } else { IMAGES };
        names.extend(self.entry(IMAGES).exists().then(|| exchanged.to_owned()));
        names.push(Entry::Identity.name().to_owned());
        if self.outdates_nodes() {
            names.extend([Entry::Roster, Entry::Nodes].map(|entry| entry.name().to_owned()));
        } else {
            // They would outvote the new store, and an undo needs them with the old one.
            names.extend(further_members(&self.data_dir));
        }
        // The user's files stay, unless the backup has them too.
        for shared in SHARED {
            let place = self.data_dir.join(shared);
            let Some(at) = names.iter().position(|name| name == shared) else { continue };
            if place.is_dir() && !place.is_symlink() {
                names.swap_remove(at);
                let below = |name: String| format!("{shared}/{name}");
                names.extend(files::names(&self.entry(shared))?.into_iter().map(below));
                let present = files::names(&place)?.into_iter().map(below);
                names.extend(present.filter(|name| data_dir::is_own(name)));
                names.order();
                names.dedup();
            }
        }
        names.retain(|name| !self.left_out.iter().any(|kept| *name == format!("{VOLUMES}/{kept}")));
        let entries = Entries::survey(&self.data_dir, None, names)?;
        let mut moves = vec![Move { from: self.entry(""), entries }];
        if let Some(disk) = self.disk.as_ref().filter(|_| self.volumes().exists()) {
            // Other files on that disk are not the cluster's.
            let mut names = volume_names(disk)?;
            names.retain(|name| name.starts_with("pvc-") && !self.left_out.contains(name));
            names.extend(volume_names(&self.volumes())?);
            let entries = Entries::survey(&self.data_dir, Some(disk), names)?;
            moves.push(Move { from: self.volumes(), entries });
        }
        moves.extend(self.named_disks.moves(&self.data_dir)?);
        Ok(moves)
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        if self.lock.is_some()
            && let Err(error) = self.named_disks.clear()
        {
            tracing::warn!("{error:#}");
        }
        for directory in self.disk.iter().chain([&self.data_dir]).filter(|_| self.lock.is_some()) {
            if let Err(error) = clear(directory) {
                tracing::warn!("{error:#}");
            }
        }
    }
}

/// The data directories of an isolated cluster's further control planes, relative to its own.
pub fn further_members(data_dir: &Path) -> Vec<String> {
    // A damaged roster must not stand in the way of a restore.
    let Some(nodes) = Roster::read(data_dir).ok().and_then(|roster| roster.isolated) else {
        return Vec::new();
    };
    let relative = |number| nodes.store_directory(Path::new(""), number).display().to_string();
    (2..=nodes.control_planes).map(relative).collect()
}

/// Removes the staging directory in `directory`, unless something is mounted there.
fn clear(directory: &Path) -> anyhow::Result<()> {
    require_movable(directory, STAGING)?;
    let path = directory.join(STAGING);
    files::optional(tree::remove(&path)).map(drop).with_context(files::cannot("remove", &path))
}

/// File by file: `syncfs` would stall every other writer of the disk.
fn sync_tree(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.file_type()? {
            kind if kind.is_dir() => sync_tree(&entry.path())?,
            kind if kind.is_file() => File::open(entry.path())?.sync_all()?,
            _ => {}
        }
    }
    File::open(directory)?.sync_all()
}
