//! The unpacking of large files, with holes in place of their blocks of zeros.
//!
//! A stream has all of a file's zeros, which compress to almost nothing. So its format needs no map of holes, and the
//! backups of every release restore alike.

use std::fs::{File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, OpenOptionsExt, PermissionsExt};
use std::path::{Component, Path};
use std::time::{Duration, UNIX_EPOCH};

use rustix::fs::OFlags;
use tar::{Entry, Header};

/// The unit of holes in common file systems.
const BLOCK_BYTES: usize = 4096;
/// The amount that is read at a time. Smaller files get no holes.
pub(super) const PIECE_BYTES: usize = 64 * BLOCK_BYTES;

/// True for an entry that [`unpack`] takes.
pub(super) fn is_candidate(entry: &Entry<'_, impl Read>) -> bool {
    let is_plain = |path: &Path| {
        path.file_name().is_some()
            && path.components().all(|part| matches!(part, Component::Normal(_)))
    };
    entry.header().entry_type().is_file()
        && entry.size() >= PIECE_BYTES as u64
        && entry.path().is_ok_and(|path| is_plain(&path))
}

/// Writes a regular file below `root`, with its mode and its time of change.
pub(super) fn unpack(entry: &mut Entry<'_, impl Read>, root: &Path) -> io::Result<()> {
    let name = entry.path()?.into_owned();
    let size = entry.size();
    let file = create(root, &name)?;
    let named = |error: io::Error| {
        io::Error::new(error.kind(), format!("cannot write {}: {error}", name.display()))
    };
    fill(&file, entry, size).map_err(named)?;
    if let Some(time) = UNIX_EPOCH.checked_add(Duration::from_secs(entry.header().mtime()?)) {
        file.set_modified(time).map_err(named)?;
    }
    file.set_permissions(Permissions::from_mode(entry.header().mode()?)).map_err(named)
}

/// Has `tar` make an empty file, so that its guards against links that lead out of `root` apply.
fn create(root: &Path, name: &Path) -> io::Result<File> {
    let mut header = Header::new_gnu();
    header.set_size(0);
    header.set_mode(0o600);
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_data(&mut header, name, io::empty())?;
    for empty in tar::Archive::new(&archive.into_inner()?[..]).entries()? {
        empty?.unpack_in(root)?;
    }
    let no_link = OFlags::NOFOLLOW.bits().cast_signed();
    File::options().write(true).custom_flags(no_link).open(root.join(name))
}

fn fill(file: &File, content: &mut dyn Read, size: u64) -> io::Result<()> {
    let mut buffer = vec![0; PIECE_BYTES];
    let zeros = buffer.clone();
    for offset in (0..size).step_by(PIECE_BYTES) {
        let piece = &mut buffer[..(size - offset).min(PIECE_BYTES as u64) as usize];
        content.read_exact(piece)?;
        write_differences(file, offset, piece, &zeros)?;
    }
    file.set_len(size)
}

/// Writes those blocks of `piece` that differ from `former`, which the file has at `offset`.
pub(super) fn write_differences(
    file: &File,
    offset: u64,
    piece: &[u8],
    former: &[u8],
) -> io::Result<()> {
    // The start of the blocks that have yet to be written.
    let mut start = 0;
    for (number, block) in piece.chunks(BLOCK_BYTES).enumerate() {
        let end = number * BLOCK_BYTES;
        if *block == former[end..end + block.len()] {
            file.write_all_at(&piece[start..end], offset + start as u64)?;
            start = end + block.len();
        }
    }
    file.write_all_at(&piece[start..], offset + start as u64)
}
