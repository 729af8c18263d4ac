//! The directory of one provisioned volume. All calls block.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use base::file::{optional, parent, sync_directory};
use client::local_volume::PREFIX;
use local_volumes::Deed;
use serde::{Deserialize, Serialize};

use super::{Archive, Owner, Unpacker, VOLUME, stream};
use crate::runtime::host::tree;
use crate::runtime::host::untrusted::path_of;

/// Place of unfinished restores among the volumes, which no backup holds.
const STAGING: &str = "restoring";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum Content {
    Missing,
    Empty,
    Files,
}

pub struct Directory {
    path: PathBuf,
    staging: PathBuf,
}

impl Directory {
    /// `None` for a name that the provisioner does not give.
    pub fn new(volumes: &Path, name: &str) -> Option<Self> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        (name.starts_with(PREFIX) && name.bytes().all(is_plain))
            .then(|| Self { path: volumes.join(name), staging: volumes.join(STAGING).join(name) })
    }

    /// The directory of a volume on a named disk.
    pub fn on_disk(deed: &Deed) -> Self {
        Self { path: deed.data(), staging: deed.directory().join(STAGING).join(&deed.entry) }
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
            Some(_) if fs::read_dir(&self.path)?.next().is_none() => Ok(Content::Empty),
            Some(_) => Ok(Content::Files),
        }
    }

    /// Writes the volume's stream.
    pub fn save(&self, output: &mut dyn Write) -> io::Result<()> {
        let mut archive = Archive::new(output);
        let outcome = self.content().and_then(|content| match content {
            Content::Missing => Err(io::Error::other("the volume has no directory")),
            Content::Empty | Content::Files => {
                archive.add(&self.data(), Path::new(VOLUME), Owner::Pods)
            }
        });
        stream::end(archive, outcome)
    }

    /// Makes the directory from a stream, whole or not at all. Fails with `DirectoryNotEmpty` if it has files.
    /// Only one call for a volume may run at a time.
    pub fn restore(&self, input: &mut dyn Read) -> io::Result<()> {
        self.remove_unfinished()?;
        // A volume on a named disk has got its protection with its deed.
        if parent(parent(&self.staging)) == self.parent()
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
        fs::rename(unpacked, &self.path)
    }
}

/// Makes the directory [`VOLUME`] in `root` from a stream.
pub fn unpack(input: &mut dyn Read, root: &Path) -> io::Result<()> {
    let (mut archive, mut directories) = (tar::Archive::new(input), Vec::new());
    let mut unpacker = Unpacker::default();
    // First, so that no entry makes it a link.
    fs::create_dir(root.join(VOLUME))?;
    stream::read(&mut archive, |entry| {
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
    tree::walk(root, |entry| match entry.metadata.is_symlink() {
        true => Ok(()),
        false => File::open(path_of(entry.file))?.sync_all(),
    })
}
