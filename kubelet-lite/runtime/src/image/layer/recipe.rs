//! The recipe of a layer: all of its archive that the unpacked tree lacks.
//!
//! Pods need only the tree, while an export or a backup needs the archive with its digest. So the bytes between the
//! files' contents are kept, with the place of each content in the tree, and the archive is made from both on demand.
//!
//! ```text
//! recipe/parts      the archive's length, then gzip of: `R` length bytes | `F` length path size
//! recipe/<number>   the content of the n-th `F`, if a later entry of the layer has replaced that file
//! ```

use std::cell::RefCell;
use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufReader, Cursor, Read, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use runtime_contract::host::kernel::openat2;
use rustix::fs::{Mode, OFlags, ResolveFlags};

const PARTS: &str = "parts";
const RAW: u8 = b'R';
const FILE: u8 = b'F';
/// Raw bytes are written once there are so many, so no part has much more.
const RAW_BYTES: usize = 64 << 10;
const MAX_PART_BYTES: u64 = 4 << 20;

/// A recipe that is being written. The reader of the archive and the writer of the tree each have a handle.
#[derive(Clone)]
pub(super) struct Recipe(Rc<RefCell<Parts>>);

struct Parts {
    directory: PathBuf,
    output: GzEncoder<File>,
    raw: Vec<u8>,
    /// True while the archive's bytes go into a file of the tree.
    is_in_file: bool,
    length: u64,
    /// The numbers of the files that the recipe relies on, by device and inode.
    files: HashMap<(u64, u64), u64>,
    count: u64,
}

/// Passes an archive through, and tells the recipe of it.
pub(super) struct Noting<R> {
    pub inner: R,
    pub recipe: Option<Recipe>,
}

impl<R: Read> Read for Noting<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        if let Some(Recipe(parts)) = &self.recipe {
            parts.borrow_mut().note(&buffer[..read])?;
        }
        Ok(read)
    }
}

impl Parts {
    fn note(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.length += bytes.len() as u64;
        if !self.is_in_file {
            self.raw.extend_from_slice(bytes);
        }
        if self.raw.len() >= RAW_BYTES { self.write_raw() } else { Ok(()) }
    }

    fn write_raw(&mut self) -> io::Result<()> {
        if !self.raw.is_empty() {
            write_part(&mut self.output, RAW, &self.raw)?;
            self.raw.clear();
        }
        Ok(())
    }
}

fn write_part(output: &mut impl Write, kind: u8, bytes: &[u8]) -> io::Result<()> {
    output.write_all(&[kind])?;
    output.write_all(&(bytes.len() as u64).to_le_bytes())?;
    output.write_all(bytes)
}

impl Recipe {
    pub(super) fn create(directory: &Path) -> io::Result<Self> {
        fs::create_dir(directory)?;
        let mut file = File::create_new(directory.join(PARTS))?;
        file.write_all(&0_u64.to_le_bytes())?;
        Ok(Self(Rc::new(RefCell::new(Parts {
            directory: directory.to_owned(),
            output: GzEncoder::new(file, Compression::fast()),
            raw: Vec::new(),
            is_in_file: false,
            length: 0,
            files: HashMap::new(),
            count: 0,
        }))))
    }

    /// Runs `fill`, which copies the archive's next bytes into `file`. That has the path `path` in the tree.
    pub(super) fn refer(
        &self,
        (file, path): (&File, &Path),
        fill: impl FnOnce() -> io::Result<u64>,
    ) -> io::Result<()> {
        self.0.borrow_mut().is_in_file = true;
        let size = fill()?;
        let (parts, found) = (&mut *self.0.borrow_mut(), file.metadata()?);
        parts.is_in_file = false;
        parts.write_raw()?;
        write_part(&mut parts.output, FILE, path.as_os_str().as_bytes())?;
        parts.files.insert((found.dev(), found.ino()), parts.count);
        parts.count += 1;
        parts.output.write_all(&size.to_le_bytes())
    }

    /// Copies what the recipe needs of a file or a tree that is about to be removed.
    pub(super) fn rescue(&self, path: &Path) -> io::Result<()> {
        let (parts, mut pending) = (&mut *self.0.borrow_mut(), vec![path.to_owned()]);
        while let Some(path) = pending.pop().filter(|_| !parts.files.is_empty()) {
            let found = path.symlink_metadata()?;
            if found.is_dir() {
                pending.extend(base::file::list(&path)?.iter().map(|name| path.join(name)));
            } else if let Some(number) = parts.files.remove(&(found.dev(), found.ino())) {
                // Not `fs::copy`, which would keep a set-user-ID bit.
                let mut copy = File::create_new(parts.directory.join(number.to_string()))?;
                io::copy(&mut File::open(&path)?, &mut copy)?;
                copy.sync_all()?;
            }
        }
        Ok(())
    }

    /// Ends the recipe once the whole archive has been read, and writes it to disk.
    pub(super) fn finish(&self) -> io::Result<()> {
        let parts = &mut *self.0.borrow_mut();
        parts.write_raw()?;
        parts.output.try_finish()?;
        parts.output.get_ref().write_all_at(&parts.length.to_le_bytes(), 0)?;
        parts.output.get_ref().sync_all()?;
        base::file::sync_directory(&parts.directory)
    }
}

/// A layer's archive, made from its tree and its recipe. Only its digest tells that both are whole.
pub(in crate::image) struct Rebuilt {
    pub length: u64,
    recipe: PathBuf,
    tree: File,
    parts: GzDecoder<BufReader<File>>,
    current: Box<dyn Read + Send>,
    count: u64,
}

impl Rebuilt {
    pub(in crate::image) fn open(recipe: &Path, tree: &Path) -> io::Result<Self> {
        let mut parts = BufReader::new(File::open(recipe.join(PARTS))?);
        Ok(Self {
            length: read_number(&mut parts)?,
            recipe: recipe.to_owned(),
            tree: File::open(tree)?,
            parts: GzDecoder::new(parts),
            current: Box::new(io::empty()),
            count: 0,
        })
    }

    /// `None` at the end.
    fn next_part(&mut self) -> io::Result<Option<Box<dyn Read + Send>>> {
        let mut kind = [0];
        if self.parts.read(&mut kind)? == 0 {
            return Ok(None);
        }
        let (length, mut bytes) = (read_number(&mut self.parts)?, Vec::new());
        (&mut self.parts).take(length.min(MAX_PART_BYTES)).read_to_end(&mut bytes)?;
        if kind == [RAW] {
            return Ok(Some(Box::new(Cursor::new(bytes))));
        }
        let size = read_number(&mut self.parts)?;
        let rescued = base::file::optional(File::open(self.recipe.join(self.count.to_string())))?;
        self.count += 1;
        let file = match rescued {
            Some(file) => file,
            None => {
                let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
                let within = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS;
                openat2(&self.tree, OsString::from_vec(bytes), flags, Mode::empty(), within)?.into()
            }
        };
        Ok(Some(Box::new(file.take(size))))
    }
}

impl Read for Rebuilt {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.current.read(buffer)?;
            if read > 0 || buffer.is_empty() {
                return Ok(read);
            }
            let Some(next) = self.next_part()? else { return Ok(0) };
            self.current = next;
        }
    }
}

fn read_number(input: &mut impl Read) -> io::Result<u64> {
    let mut bytes = [0; 8];
    input.read_exact(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}
