//! Unpacked trees: their way to the disk, and their comparison.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Most files and directories that are synced one by one. For more, one sync of the file system is
/// cheaper, although it also waits for what others have written.
const FEW: usize = 32;

/// Makes everything below `root` survive a power loss.
pub(crate) fn sync(root: &Path) -> io::Result<()> {
    match open_few(root) {
        Some(files) => files.iter().try_for_each(File::sync_all),
        None => Ok(rustix::fs::syncfs(File::open(root)?)?),
    }
}

/// `None` if there are many, or if one cannot be opened. Links and devices are synced with their
/// directory.
fn open_few(root: &Path) -> Option<Vec<File>> {
    let (mut directories, mut files) = (vec![root.to_owned()], vec![File::open(root).ok()?]);
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).ok()? {
            let entry = entry.ok()?;
            let kind = entry.file_type().ok()?;
            if kind.is_dir() {
                directories.push(entry.path());
            }
            if kind.is_dir() || kind.is_file() {
                files.push(File::open(entry.path()).ok()?);
            }
            if files.len() > FEW {
                return None;
            }
        }
    }
    Some(files)
}

/// True if `tree` has every path of `model` with the same type, mode, owner and content.
pub(super) fn has_all(tree: &Path, model: &Path) -> io::Result<bool> {
    let mut directories = vec![PathBuf::new()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(model.join(&directory))? {
            let path = directory.join(entry?.file_name());
            let (ours, theirs) = (tree.join(&path), model.join(&path));
            let (found, wanted) = (ours.symlink_metadata()?, theirs.symlink_metadata()?);
            let identity = |of: &fs::Metadata| (of.mode(), of.uid(), of.gid());
            if identity(&found) != identity(&wanted)
                || (wanted.is_symlink() && ours.read_link()? != theirs.read_link()?)
                || (wanted.is_file() && (found.len() != wanted.len() || !same(&ours, &theirs)?))
            {
                return Ok(false);
            }
            if wanted.is_dir() {
                directories.push(path);
            }
        }
    }
    Ok(true)
}

/// Compares two files of one length.
fn same(one: &Path, other: &Path) -> io::Result<bool> {
    let mut one = BufReader::with_capacity(64 * 1024, File::open(one)?);
    let (mut other, mut buffer) = (File::open(other)?, vec![]);
    loop {
        let piece = one.fill_buf()?;
        let length = piece.len();
        buffer.resize(length, 0);
        other.read_exact(&mut buffer)?;
        if length == 0 || piece != buffer.as_slice() {
            return Ok(length == 0);
        }
        one.consume(length);
    }
}
