//! Entries of a tar stream as files, with the owners that this process can give them.
//!
//! `tar` keeps all owners or none. Root in a user namespace has only some IDs, and often just one.

use std::fs::{self, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{PermissionsExt, lchown};
use std::path::{Component, Path};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, utimensat};
use tar::{Entry, EntryType, Header};

use super::item::Attribute;
use super::sparse;
use crate::runtime::host::user_namespace::Ids;

/// The bits of a mode that make a program run as its owner or its group.
const SET_ID_BITS: u32 = 0o6000;

pub struct Unpacker {
    users: Ids,
    groups: Ids,
    is_root: bool,
    lost_owners: u64,
    lost_attributes: u64,
}

impl Default for Unpacker {
    fn default() -> Self {
        Self::with_ids(Ids::users(), Ids::groups())
    }
}

impl Unpacker {
    pub(super) fn with_ids(users: Ids, groups: Ids) -> Self {
        Self {
            users,
            groups,
            is_root: nix::unistd::geteuid().is_root(),
            lost_owners: 0,
            lost_attributes: 0,
        }
    }

    /// The number of entries whose owner or group has no ID in this user namespace. They got those of the process.
    pub fn lost_owners(&self) -> u64 {
        self.lost_owners
    }

    /// The number of extended attributes that the file system has refused, or that this process may not set.
    pub fn lost_attributes(&self) -> u64 {
        self.lost_attributes
    }

    /// Unpacks an entry below `root`. A directory's content must come first, or it would change the directory's time.
    pub fn unpack(&mut self, mut entry: Entry<'_, impl Read>, root: &Path) -> io::Result<()> {
        entry.set_preserve_permissions(true);
        let is_unpacked = if sparse::is_candidate(&entry) {
            sparse::unpack(&mut entry, root).map(|()| true)?
        } else {
            entry.unpack_in(root)?
        };
        let kind = entry.header().entry_type();
        let attributes = Attribute::all_of(&mut entry)?;
        let name = entry.path()?;
        let mut path = root.to_owned();
        path.extend(name.components().filter(|part| matches!(part, Component::Normal(_))));
        if !is_unpacked || !has_attributes(kind) || path == root {
            return Ok(());
        }
        if self.is_root {
            self.set_owner(&path, entry.header()).map_err(|error| {
                let message = format!("cannot set the owner of {}: {error}", name.display());
                io::Error::new(error.kind(), message)
            })?;
        }
        // After the owner, whose change clears a file's capabilities.
        for Attribute { name, value } in attributes {
            self.lost_attributes += u64::from(xattr::set(&path, name, &value).is_err());
        }
        if kind.is_dir() {
            set_time(&path, entry.header())?;
        }
        Ok(())
    }

    fn set_owner(&mut self, path: &Path, header: &Header) -> io::Result<()> {
        let user = u32::try_from(header.uid()?).ok().filter(|id| self.users.contains(*id));
        let group = u32::try_from(header.gid()?).ok().filter(|id| self.groups.contains(*id));
        lchown(path, user, group)?;
        let is_kept = user.is_some() && group.is_some();
        self.lost_owners += u64::from(!is_kept);
        let mode = header.mode()?;
        let is_file = !matches!(header.entry_type(), EntryType::Directory | EntryType::Symlink);
        if is_file && mode & SET_ID_BITS != 0 {
            // A change of owner clears these bits. With a lost owner, they would make the program run as root.
            let mode = if is_kept { mode } else { mode & !SET_ID_BITS };
            fs::set_permissions(path, Permissions::from_mode(mode))?;
        }
        Ok(())
    }
}

/// A hard link shares those of its first name, and an extension is no file. Unknown types become regular files.
fn has_attributes(kind: EntryType) -> bool {
    !matches!(
        kind,
        EntryType::Link
            | EntryType::XGlobalHeader
            | EntryType::XHeader
            | EntryType::GNULongName
            | EntryType::GNULongLink
    )
}

/// `tar` restores the time of change for everything but directories.
fn set_time(directory: &Path, header: &Header) -> io::Result<()> {
    let time = Timespec { tv_sec: header.mtime()?.cast_signed(), tv_nsec: 0 };
    let times = Timestamps { last_access: time, last_modification: time };
    Ok(utimensat(CWD, directory, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}
