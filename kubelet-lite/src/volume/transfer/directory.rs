//! The directory of one volume. All calls block.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown};
use std::path::{Path, PathBuf};

use base::file::{optional, parent, sync_directory};
use client::local_volume::PREFIX;
use local_volumes::Deed;
use serde::{Deserialize, Serialize};

use super::{Archive, Owner, Unpacker, VOLUME, stream};
use crate::runtime::host::tree;
use crate::runtime::host::untrusted::path_of;
use crate::volume::directory::is_mounted;

/// Place of unfinished restores among the volumes, which no backup holds.
const STAGING: &str = "restoring";
/// The same beside a directory of the host, or within a mount point.
const HOST_STAGING: &str = ".coracle-restoring";
/// A new file system has it, and is empty all the same.
const LOST_AND_FOUND: &str = "lost+found";
/// In a backup, a volume whose path means what it says is named by this, its PersistentVolume, `_` and its node.
pub const HOST_PATH_PREFIX: &str = "pv_";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum Content {
    Missing,
    Empty,
    Files,
}

pub struct Directory {
    path: PathBuf,
    staging: PathBuf,
    /// False for a directory of the host, whose place and modes are its owner's choice.
    is_provisioned: bool,
}

impl Directory {
    /// `None` for a name that no volume has.
    pub fn new(volumes: &Path, name: &str) -> Option<Self> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let is_volume = name.starts_with(PREFIX) || name.starts_with(HOST_PATH_PREFIX);
        (is_volume && name.bytes().all(is_plain)).then(|| Self {
            path: volumes.join(name),
            staging: volumes.join(STAGING).join(name),
            is_provisioned: true,
        })
    }

    /// The directory of a volume on a named disk.
    pub fn on_disk(deed: &Deed) -> Self {
        let staging = deed.directory().join(STAGING).join(&deed.entry);
        Self { path: deed.data(), staging, is_provisioned: true }
    }

    /// The directory of a `hostPath` or `local` volume that no provisioner of ours has made.
    pub fn on_host(path: &Path) -> Self {
        let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        // No rename leads into another mount.
        let beside = if is_mounted(&path) { &path } else { parent(&path) };
        let staging = beside.join(HOST_STAGING).join(path.file_name().unwrap_or_default());
        Self { path, staging, is_provisioned: false }
    }

    /// A directory on the volume's file system.
    pub fn parent(&self) -> &Path {
        parent(&self.path)
    }

    /// Follows the link of a borrowed volume, but none that leads to something of another name.
    fn data(&self) -> PathBuf {
        let data = self.path.canonicalize().ok();
        let data = data.filter(|data| data.file_name() == self.path.file_name());
        data.unwrap_or_else(|| self.path.clone())
    }

    pub fn content(&self) -> io::Result<Content> {
        match optional(self.data().symlink_metadata())? {
            None => Ok(Content::Missing),
            Some(found) if !found.is_dir() => match Deed::behind(self.parent(), &self.path)? {
                // A restore makes the link before the data, and may have ended between the two.
                Some(deed) if !deed.data().try_exists()? => Ok(Content::Missing),
                Some(_) | None => Err(io::ErrorKind::NotADirectory.into()),
            },
            Some(_) => {
                let is_ignored = |name: &OsStr| {
                    self.is_mount_point() && (name == HOST_STAGING || name == LOST_AND_FOUND)
                };
                for entry in fs::read_dir(&self.path)? {
                    if !is_ignored(&entry?.file_name()) {
                        return Ok(Content::Files);
                    }
                }
                Ok(Content::Empty)
            }
        }
    }

    fn is_mount_point(&self) -> bool {
        self.staging.starts_with(&self.path)
    }

    pub(super) fn existing_data(&self) -> io::Result<PathBuf> {
        match self.content()? {
            Content::Missing => Err(io::Error::other("the volume has no directory")),
            Content::Empty | Content::Files => Ok(self.data()),
        }
    }

    /// Writes the stream of a volume that no pod uses.
    pub fn save(&self, output: &mut dyn Write) -> io::Result<()> {
        let mut archive = Archive::new(output);
        let outcome = self
            .existing_data()
            .and_then(|data| archive.add(&data, Path::new(VOLUME), Owner::Pods));
        stream::end(archive, outcome)
    }

    /// Makes the directory from a stream, whole or not at all. Fails with `DirectoryNotEmpty` if it has files.
    /// Only one call for a volume may run at a time.
    pub fn restore(&self, input: &mut dyn Read) -> io::Result<()> {
        self.remove_unfinished()?;
        // A volume on a named disk has got its protection with its deed.
        if !self.is_provisioned {
            fs::create_dir_all(self.parent())?;
        } else if parent(parent(&self.staging)) == self.parent()
            && let Some(deed) = local_volumes::access::protect_entry(&self.path)?
        {
            return Self::on_disk(&deed).restore(input);
        }
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.staging)?;
        let outcome = unpack(input, &self.staging)
            .and_then(|()| self.replace_with(&self.staging.join(VOLUME)))
            .and_then(|()| sync_directory(parent(&self.path)));
        let cleared = tree::remove(&self.staging);
        // Only if it is empty now.
        let _ = fs::remove_dir(parent(&self.staging));
        outcome.and(cleared)
    }

    /// Removes the files of a restore that a crash has ended.
    pub fn remove_unfinished(&self) -> io::Result<()> {
        optional(tree::remove(&self.staging)).map(drop)
    }

    /// The kernel refuses to replace a directory that has files.
    fn replace_with(&self, unpacked: &Path) -> io::Result<()> {
        // A running pod would lose its directory for nothing.
        if self.content()? == Content::Empty && fs::read_dir(unpacked)?.next().is_none() {
            return Ok(());
        }
        if self.is_mount_point() {
            return self.fill_from(unpacked);
        }
        fs::rename(unpacked, &self.path)
    }

    /// A mount point cannot be replaced, so it gets the entries one by one.
    fn fill_from(&self, unpacked: &Path) -> io::Result<()> {
        if self.content()? == Content::Files {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        let root = unpacked.metadata()?;
        let names = fs::read_dir(unpacked)?.map(|entry| Ok(entry?.file_name()));
        for name in
            names.collect::<io::Result<Vec<_>>>()?.into_iter().filter(|name| name != LOST_AND_FOUND)
        {
            fs::rename(unpacked.join(&name), self.path.join(&name))?;
        }
        chown(&self.path, Some(root.uid()), Some(root.gid()))?;
        fs::set_permissions(&self.path, root.permissions())?;
        sync_directory(&self.path)
    }
}

/// Makes the directory [`VOLUME`] in `root` from a stream.
pub fn unpack(input: &mut dyn Read, root: &Path) -> io::Result<()> {
    let (mut archive, mut directories) = (tar::Archive::new(input), Vec::new());
    let mut unpacker = Unpacker::default();
    // First, so that no entry makes it a link.
    fs::create_dir(root.join(VOLUME))?;
    stream::read(&mut archive.entries()?, |entry| {
        if entry.header().entry_type().is_dir() {
            directories.push(entry);
            return Ok(());
        }
        unpacker.unpack(entry, root)
    })?;
    // After their content, because they may be read-only.
    for directory in directories.into_iter().rev() {
        unpacker.unpack(directory, root)?;
    }
    if unpacker.lost_owners() > 0 {
        let count = unpacker.lost_owners();
        tracing::warn!(count, "restored files lost their owners, for lack of subordinate IDs");
    }
    if unpacker.lost_attributes() > 0 {
        let count = unpacker.lost_attributes();
        tracing::warn!(
            count,
            "restored files lost extended attributes that this disk or user cannot set"
        );
    }
    tree::walk(root, |entry| match entry.metadata.is_symlink() {
        true => Ok(()),
        false => File::open(path_of(entry.file))?.sync_all(),
    })
}
