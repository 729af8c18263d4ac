//! The walk of a tree that may change while it is read.
//!
//! Pods own the content of volumes. Each entry is therefore opened once, relative to its open parent:
//! a directory that is swapped for a link meanwhile cannot lead out of the volume.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use base::file::optional;
use base::order::Order;
use rustix::fs::{CWD, OFlags, readlinkat};
use xattr::FileExt;

use super::item::{Attribute, Item, Kind};
use crate::runtime::host::kernel::look;
use crate::runtime::host::untrusted::path_of;

/// Deepest directory; each level holds a descriptor.
const MAX_DEPTH: usize = 256;
/// The host gives this attribute, and another host has other labels.
const LABEL: &str = "security.selinux";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// Links are followed, and the files go to the user who restores them.
    Cluster,
    /// Links, owners and extended attributes are kept.
    Pods,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct FileId {
    pub device: u64,
    pub inode: u64,
}

/// The part of a file's metadata that tells of a change. No pod can set the time of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Version {
    pub size: u64,
    pub changed_seconds: i64,
    changed_nanos: i64,
}

/// A hash of the names and versions in a tree. If two walks give the same, the tree stood still between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fingerprint(u64);

/// A regular file, at its first name.
pub(super) struct Opened {
    pub file: File,
    pub id: FileId,
    pub version: Version,
}

type Visit<'a> = dyn FnMut(Item, Option<Opened>) -> io::Result<()> + 'a;

struct Walk<'a, 'b> {
    owner: Owner,
    visit: &'a mut Visit<'b>,
    /// First names of files with several.
    linked: HashMap<FileId, PathBuf>,
    hasher: DefaultHasher,
}

/// Visits a file or a tree as `name`, a directory before its content. Leaves out what is gone, and sockets, pipes and
/// devices.
pub(super) fn walk(
    path: &Path,
    name: &Path,
    owner: Owner,
    visit: &mut Visit<'_>,
) -> io::Result<Fingerprint> {
    let mut walk = Walk { owner, visit, linked: HashMap::new(), hasher: DefaultHasher::new() };
    walk.tree(path, name)?;
    Ok(Fingerprint(walk.hasher.finish()))
}

/// The item of a directory of pods' files.
pub(super) fn directory_item(path: &Path, name: &Path) -> io::Result<Item> {
    Ok(describe(name, Kind::Directory, &path.metadata()?, Owner::Pods))
}

impl Walk<'_, '_> {
    fn tree(&mut self, path: &Path, name: &Path) -> io::Result<()> {
        if name.components().count() >= MAX_DEPTH {
            let limit = MAX_DEPTH - 1;
            let text = format!(
                "{} is over the limit of {limit} levels for a path in a backup",
                name.display()
            );
            return Err(io::Error::other(text));
        }
        let named = |error: io::Error| {
            io::Error::new(error.kind(), format!("cannot back up {}: {error}", name.display()))
        };
        let flags = if self.owner == Owner::Pods { OFlags::NOFOLLOW } else { OFlags::empty() };
        let opened = optional(look(CWD, path, flags).map_err(io::Error::from));
        let Some(handle) = opened.map_err(named)? else { return Ok(()) };
        let mut children = self.entry(&handle, name).map_err(named)?;
        // A fixed order lets a repository recognize what has not changed.
        children.order();
        children
            .iter()
            .try_for_each(|child| self.tree(&path_of(&handle).join(child), &name.join(child)))
    }

    /// Visits one entry and returns the names of its children.
    fn entry(&mut self, handle: &File, name: &Path) -> io::Result<Vec<PathBuf>> {
        let metadata = handle.metadata()?;
        if metadata.is_symlink() {
            let target = OsString::from_vec(readlinkat(handle, "", Vec::new())?.into_bytes());
            let item = self.note(name, Kind::Symlink(target.into()), &metadata);
            (self.visit)(item, None)?;
        }
        if !metadata.is_dir() && !metadata.is_file() {
            return Ok(Vec::new());
        }
        let Some(file) = optional(File::open(path_of(handle)))? else { return Ok(Vec::new()) };
        // NFS asks its server at an open.
        let metadata = file.metadata()?;
        if let Some(first) = self.earlier_name(&metadata, name) {
            let item = self.note(name, Kind::HardLink(first), &metadata);
            return (self.visit)(item, None).map(|()| Vec::new());
        }
        let kind =
            if metadata.is_dir() { Kind::Directory } else { Kind::File { size: metadata.len() } };
        let mut item = self.note(name, kind, &metadata);
        if self.owner == Owner::Pods {
            item.attributes = attributes(&file)?;
        }
        if metadata.is_file() {
            let opened = Opened { file, id: file_id(&metadata), version: version(&metadata) };
            return (self.visit)(item, Some(opened)).map(|()| Vec::new());
        }
        (self.visit)(item, None)?;
        let entries = optional(fs::read_dir(path_of(handle)))?.into_iter().flatten();
        entries.map(|entry| Ok(entry?.file_name().into())).collect()
    }

    fn note(&mut self, name: &Path, kind: Kind, metadata: &Metadata) -> Item {
        name.hash(&mut self.hasher);
        file_id(metadata).hash(&mut self.hasher);
        version(metadata).hash(&mut self.hasher);
        describe(name, kind, metadata, self.owner)
    }

    fn earlier_name(&mut self, file: &Metadata, name: &Path) -> Option<PathBuf> {
        if self.owner != Owner::Pods || !file.is_file() || file.nlink() < 2 {
            return None;
        }
        let first = self.linked.entry(file_id(file)).or_insert_with(|| name.to_owned());
        (first != name).then(|| first.clone())
    }
}

fn file_id(metadata: &Metadata) -> FileId {
    FileId { device: metadata.dev(), inode: metadata.ino() }
}

fn version(metadata: &Metadata) -> Version {
    Version {
        size: metadata.len(),
        changed_seconds: metadata.ctime(),
        changed_nanos: metadata.ctime_nsec(),
    }
}

fn describe(name: &Path, kind: Kind, metadata: &Metadata, owner: Owner) -> Item {
    let kept = |id: u32| if owner == Owner::Pods { u64::from(id) } else { 0 };
    Item {
        name: name.to_owned(),
        kind,
        mode: metadata.mode(),
        user: kept(metadata.uid()),
        group: kept(metadata.gid()),
        modified: metadata.mtime().cast_unsigned(),
        attributes: Vec::new(),
    }
}

fn attributes(file: &File) -> io::Result<Vec<Attribute>> {
    let names = match file.list_xattr() {
        Err(error) if error.kind() == io::ErrorKind::Unsupported => return Ok(Vec::new()),
        names => names?,
    };
    let mut attributes = Vec::new();
    for name in names.filter(|name| name != LABEL) {
        attributes.extend(file.get_xattr(&name)?.map(|value| Attribute { name, value }));
    }
    Ok(attributes)
}
