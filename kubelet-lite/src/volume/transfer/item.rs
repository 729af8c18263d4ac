//! The description of one entry of a tree, apart from a file's content.

use std::ffi::OsString;
use std::io::{self, Read};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Component, Path, PathBuf};

use data_encoding::BASE64_NOPAD;
use percent_encoding::{AsciiSet, CONTROLS, percent_decode, percent_encode};
use tar::{Entry, EntryType, Header};

/// libarchive's records have the value in base64. `tar` cannot read GNU's if a value has a line break.
const ATTRIBUTE: &str = "LIBARCHIVE.xattr.";
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'%').add(b'=');

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Directory,
    File {
        size: u64,
    },
    Symlink(PathBuf),
    /// A further name of the item with this name.
    HardLink(PathBuf),
}

/// An extended attribute.
pub(super) struct Attribute {
    pub name: OsString,
    pub value: Vec<u8>,
}

pub(super) struct Item {
    pub name: PathBuf,
    pub kind: Kind,
    pub mode: u32,
    pub user: u64,
    pub group: u64,
    /// Unix time.
    pub modified: u64,
    pub attributes: Vec<Attribute>,
}

impl Attribute {
    pub fn all_of(entry: &mut Entry<'_, impl Read>) -> io::Result<Vec<Self>> {
        let mut attributes = Vec::new();
        for record in entry.pax_extensions()?.into_iter().flatten() {
            let record = record?;
            let Some(name) = record.key_bytes().strip_prefix(ATTRIBUTE.as_bytes()) else {
                continue;
            };
            attributes.push(Self {
                name: OsString::from_vec(percent_decode(name).collect()),
                value: BASE64_NOPAD.decode(record.value_bytes()).map_err(io::Error::other)?,
            });
        }
        Ok(attributes)
    }

    fn key(&self) -> String {
        format!("{ATTRIBUTE}{}", percent_encode(self.name.as_bytes(), ESCAPED))
    }
}

impl Item {
    /// The item of an entry that lies in the directory `from`, as it is to lie in `to`.
    pub fn from_entry(
        entry: &mut Entry<'_, impl Read>,
        from: &Path,
        to: &Path,
    ) -> io::Result<Self> {
        check_entry(entry, from)?;
        let moved = |path: &Path| -> PathBuf {
            to.components().chain(path.components().skip(from.components().count())).collect()
        };
        let attributes = Attribute::all_of(entry)?;
        let link = entry.link_name()?.unwrap_or_default().into_owned();
        let header = entry.header();
        let kind = match header.entry_type() {
            EntryType::Link => Kind::HardLink(moved(&link)),
            EntryType::Symlink => Kind::Symlink(link),
            EntryType::Regular => Kind::File { size: entry.size() },
            _ => Kind::Directory,
        };
        Ok(Self {
            name: moved(&entry.path()?),
            kind,
            mode: header.mode()?,
            user: header.uid()?,
            group: header.gid()?,
            modified: header.mtime()?,
            attributes,
        })
    }

    /// Writes the entry. A file gets exactly its size from `content`.
    pub fn append_to(
        &self,
        tar: &mut tar::Builder<&mut dyn io::Write>,
        content: &mut dyn Read,
    ) -> io::Result<()> {
        if !self.attributes.is_empty() {
            let encode =
                |attribute: &Attribute| (attribute.key(), BASE64_NOPAD.encode(&attribute.value));
            let records: Vec<(String, String)> = self.attributes.iter().map(encode).collect();
            tar.append_pax_extensions(
                records.iter().map(|(key, value)| (key.as_str(), value.as_bytes())),
            )?;
        }
        let mut header = Header::new_gnu();
        header.set_mode(self.mode);
        header.set_uid(self.user);
        header.set_gid(self.group);
        header.set_mtime(self.modified);
        header.set_size(0);
        match &self.kind {
            Kind::Directory => {
                header.set_entry_type(EntryType::Directory);
                tar.append_data(&mut header, &self.name, io::empty())
            }
            Kind::File { size } => {
                header.set_entry_type(EntryType::Regular);
                header.set_size(*size);
                tar.append_data(&mut header, &self.name, content.take(*size))
            }
            Kind::Symlink(target) => {
                header.set_entry_type(EntryType::Symlink);
                tar.append_link(&mut header, &self.name, target)
            }
            Kind::HardLink(first) => {
                header.set_entry_type(EntryType::Link);
                tar.append_link(&mut header, &self.name, first)
            }
        }
    }
}

/// Refuses an entry that is not in the directory `root`, or of a type that no backup has.
pub(super) fn check_entry(entry: &Entry<'_, impl Read>, root: &Path) -> io::Result<()> {
    let is_inside = |path: &Path| {
        path.starts_with(root) && path.components().all(|part| matches!(part, Component::Normal(_)))
    };
    let path = entry.path()?;
    let is_allowed = match entry.header().entry_type() {
        EntryType::Directory => true,
        EntryType::Regular | EntryType::Symlink => path != root,
        EntryType::Link => path != root && entry.link_name()?.is_some_and(|to| is_inside(&to)),
        _ => false,
    };
    if is_allowed && is_inside(&path) {
        return Ok(());
    }
    Err(io::Error::other(format!("{path:?} is no entry of a volume")))
}
