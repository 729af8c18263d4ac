//! A tar writer for trees that may change while they are read.

use std::io::{self, Read, Write};
use std::path::Path;

use tar::Header;

use super::Consistency;
use super::item::{Item, Kind};
use super::walk::{Fingerprint, Owner, directory_item, walk};

pub struct Archive<'a> {
    tar: tar::Builder<&'a mut dyn Write>,
}

impl<'a> Archive<'a> {
    pub fn new(output: &'a mut dyn Write) -> Self {
        Self { tar: tar::Builder::new(output) }
    }

    /// Adds a file or tree as `name`. Its hard links lead only to its own entries, so it can be unpacked alone.
    pub fn add(&mut self, path: &Path, name: &Path, owner: Owner) -> io::Result<()> {
        self.add_tree(path, name, owner).map(drop)
    }

    /// Adds a volume to which nobody is known to write, and tells if that was so.
    pub fn add_idle(&mut self, path: &Path, name: &Path) -> io::Result<Consistency> {
        let added = self.add_tree(path, name, Owner::Pods)?;
        let present = walk(path, name, Owner::Pods, &mut |_, _| Ok(()))?;
        Ok(if added == present { Consistency::OneInstant } else { Consistency::Changed })
    }

    fn add_tree(&mut self, path: &Path, name: &Path, owner: Owner) -> io::Result<Fingerprint> {
        walk(path, name, owner, &mut |item, opened| match opened {
            // The file may shrink, and the header has its size already.
            Some(opened) => self.add_item(&item, &mut opened.file.chain(io::repeat(0))),
            None => self.add_item(&item, &mut io::empty()),
        })
    }

    pub(super) fn add_item(&mut self, item: &Item, content: &mut dyn Read) -> io::Result<()> {
        item.append_to(&mut self.tar, content)
    }

    /// Adds a directory of pods' files without its entries.
    pub fn add_empty(&mut self, path: &Path, name: &Path) -> io::Result<()> {
        self.add_item(&directory_item(path, name)?, &mut io::empty())
    }

    /// Adds an entry of another archive, in which it lies in the directory `from`.
    pub fn add_moved(
        &mut self,
        mut entry: tar::Entry<'_, impl Read>,
        from: &Path,
        to: &Path,
    ) -> io::Result<()> {
        // It gets a new header, because other fields of the old one can add to its path.
        let item = Item::from_entry(&mut entry, from, to)?;
        self.add_item(&item, &mut entry)
    }

    /// Adds a file of the cluster's own whose content has exactly `length` bytes.
    pub fn add_content(&mut self, name: &Path, length: u64, content: impl Read) -> io::Result<()> {
        let item = Item {
            name: name.to_owned(),
            kind: Kind::File { size: length },
            mode: 0o644,
            user: 0,
            group: 0,
            modified: 0,
            attributes: Vec::new(),
        };
        let mut content = content.take(length);
        self.add_item(&item, &mut content)?;
        match content.limit() {
            0 => Ok(()),
            _ => Err(io::Error::other(format!("{} has changed during the backup", name.display()))),
        }
    }

    /// Adds an entry of a stream's frame, and sends it at once.
    pub(super) fn add_text(&mut self, name: &str, text: &str) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.set_size(text.len() as u64);
        self.tar.append_data(&mut header, name, text.as_bytes())?;
        self.tar.get_mut().flush()
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.tar.finish()
    }
}
