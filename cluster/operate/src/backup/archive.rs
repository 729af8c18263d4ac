//! A tar writer for trees that change while they are read.
//!
//! Pods own the content of volumes. Each entry is therefore opened once, relative to its open parent:
//! a directory that is swapped for a link meanwhile cannot lead out of the volume.

use std::collections::HashMap;
use std::fs::{self, File, Metadata};
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::files::{self, cannot};
use nix::fcntl::{self, OFlag};
use tar::{EntryType, Header};

/// Deepest directory; each level holds a descriptor.
const MAX_DEPTH: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// Links are followed, and the files go to the user who restores them.
    Cluster,
    /// Links and owners are kept.
    Pods,
}

pub struct Archive<'a> {
    tar: tar::Builder<&'a mut dyn Write>,
    /// First names of files with several, by device and inode.
    linked: HashMap<(u64, u64), PathBuf>,
}

impl<'a> Archive<'a> {
    pub fn new(output: &'a mut dyn Write) -> Self {
        Self { tar: tar::Builder::new(output), linked: HashMap::new() }
    }

    /// Adds a file or tree as `name`. Leaves out what is gone, and sockets, pipes and devices.
    pub fn add(&mut self, path: &Path, name: &Path, owner: Owner) -> anyhow::Result<()> {
        ensure!(
            name.components().count() < MAX_DEPTH,
            "{} is over the limit of {} levels for a path in a backup",
            name.display(),
            MAX_DEPTH - 1
        );
        let mut flags = OFlag::O_CLOEXEC;
        flags.set(OFlag::O_NOFOLLOW, owner == Owner::Pods);
        let opened = files::optional(open_place(path, flags));
        let Some(handle) = opened.with_context(cannot("back up", name))? else { return Ok(()) };
        let mut children =
            self.entry(&handle, name, owner).with_context(cannot("back up", name))?;
        // A fixed order lets a repository recognize what has not changed.
        children.sort();
        for child in children {
            self.add(&path_of(&handle).join(&child), &name.join(&child), owner)?;
        }
        Ok(())
    }

    /// Adds a directory of pods' files with only these of its entries.
    pub fn add_some(
        &mut self,
        path: &Path,
        name: &Path,
        children: &[String],
    ) -> anyhow::Result<()> {
        self.entry(&files::open(path)?, name, Owner::Pods)?;
        children
            .iter()
            .try_for_each(|child| self.add(&path.join(child), &name.join(child), Owner::Pods))
    }

    /// Writes one entry and returns the names of its children.
    fn entry(&mut self, handle: &File, name: &Path, owner: Owner) -> io::Result<Vec<PathBuf>> {
        let (metadata, mut header) = (handle.metadata()?, Header::new_gnu());
        header.set_metadata(&metadata);
        if owner == Owner::Cluster {
            header.set_uid(0);
            header.set_gid(0);
        }
        if metadata.is_dir() {
            self.tar.append_data(&mut header, name, io::empty())?;
            let entries = files::optional(fs::read_dir(path_of(handle)))?.into_iter().flatten();
            return entries.map(|entry| Ok(entry?.file_name().into())).collect();
        }
        if metadata.is_symlink() {
            self.tar.append_link(&mut header, name, fcntl::readlinkat(handle, "")?)?;
        } else if let Some(first) =
            (owner == Owner::Pods).then(|| self.earlier_name(&metadata, name)).flatten()
        {
            header.set_entry_type(EntryType::Link);
            header.set_size(0);
            self.tar.append_link(&mut header, name, first)?;
        } else if metadata.is_file() {
            // Exactly the size in the header, though the file may grow or shrink.
            let content = File::open(path_of(handle))?.chain(io::repeat(0)).take(metadata.len());
            self.tar.append_data(&mut header, name, content)?;
        }
        Ok(Vec::new())
    }

    fn earlier_name(&mut self, file: &Metadata, name: &Path) -> Option<PathBuf> {
        if !file.is_file() || file.nlink() < 2 {
            return None;
        }
        let first = self.linked.entry((file.dev(), file.ino())).or_insert_with(|| name.to_owned());
        (first != name).then(|| first.clone())
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.tar.finish()
    }
}

#[cfg(target_os = "linux")]
fn open_place(path: &Path, flags: OFlag) -> io::Result<File> {
    Ok(fcntl::open(path, flags | OFlag::O_PATH, nix::sys::stat::Mode::empty())?.into())
}

#[cfg(not(target_os = "linux"))]
fn open_place(_: &Path, _: OFlag) -> io::Result<File> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "backups need Linux"))
}

fn path_of(handle: &File) -> PathBuf {
    format!("/proc/self/fd/{}", handle.as_raw_fd()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_in_volumes_stay_links() -> anyhow::Result<()> {
        let (from, to) = (files::scratch()?, files::scratch()?);
        let long = "n".repeat(200);
        files::write(&from.path().join(&long), 0o640, b"content")?;
        fs::hard_link(from.path().join(&long), from.path().join("second"))?;
        std::os::unix::fs::symlink(to.path(), from.path().join("out"))?;
        nix::unistd::mkfifo(&from.path().join("pipe"), nix::sys::stat::Mode::S_IRWXU)?;
        let mut bytes = Vec::new();
        let mut archive = Archive::new(&mut bytes);
        archive.add(from.path(), Path::new("v"), Owner::Pods)?;
        archive.finish()?;
        tar::Archive::new(&bytes[..]).unpack(to.path())?;
        let volume = to.path().join("v");
        assert_eq!(files::names(&volume)?, [&long, "out", "second"]);
        assert_eq!(fs::read_link(volume.join("out"))?, to.path());
        let second = fs::metadata(volume.join("second"))?;
        assert_eq!((second.nlink(), second.len(), second.mode() & 0o777), (2, 7, 0o640));
        Ok(())
    }

    #[test]
    fn a_path_past_the_limit_of_levels_fails_a_backup() -> anyhow::Result<()> {
        let from = files::scratch()?;
        let back_up = |levels: usize| -> anyhow::Result<()> {
            fs::create_dir_all(from.path().join("d/".repeat(levels - 1)))?;
            Archive::new(&mut io::sink()).add(from.path(), Path::new("v"), Owner::Pods)
        };
        back_up(255)?;
        let error = back_up(256).unwrap_err().to_string();
        assert!(error.contains("over the limit of 255 levels"), "{error}");
        Ok(())
    }
}
