//! The frame of a stream of volumes. Its reader does not trust its writer.

use std::io::{self, Read};
use std::path::Path;

use tar::{Entries, Entry};

use super::Archive;
use super::item::check_entry;

/// Name of a volume's directory in the stream.
pub const VOLUME: &str = "volume";
pub(super) const WAIT: &str = "wait";
pub(super) const COPIED: &str = "copied";
const END: &str = "end";
const CHANGED: &str = "changed";
const FAILED: &str = "failed";
/// A reason has one path.
const MAX_REASON_BYTES: u64 = 8 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    OneInstant,
    /// Something that was not paused has written to the files while they were read.
    Changed,
}

/// Ends a stream of one volume, and returns `outcome`.
pub fn end(mut archive: Archive<'_>, outcome: io::Result<()>) -> io::Result<()> {
    let outcome = outcome.and_then(|()| end_volume(&mut archive, Consistency::OneInstant));
    finish(archive, outcome)
}

pub(super) fn end_volume(archive: &mut Archive<'_>, consistency: Consistency) -> io::Result<()> {
    archive.add_text(if consistency == Consistency::OneInstant { END } else { CHANGED }, "")
}

/// Ends the stream, and returns `outcome`.
pub(super) fn finish(mut archive: Archive<'_>, outcome: io::Result<()>) -> io::Result<()> {
    if let Err(error) = &outcome {
        // The reader may have gone, and `outcome` is the better reason.
        let _ = archive.add_text(FAILED, &error.to_string());
    }
    outcome.and_then(|()| archive.finish())
}

/// Returns once the node has copied the volumes of a stream of [`save`](super::save).
pub fn await_copy(entries: &mut Entries<'_, impl Read>) -> io::Result<()> {
    loop {
        let entry = next(entries)?;
        let path = entry.path()?;
        if path == Path::new(COPIED) {
            return Ok(());
        }
        if path != Path::new(WAIT) {
            return Err(io::Error::other(format!("{path:?} has come before the node's copy")));
        }
    }
}

/// Gives each entry of the next volume to `visit`. Fails unless the volume is whole.
pub fn read<'a, R: Read>(
    entries: &mut Entries<'a, R>,
    mut visit: impl FnMut(Entry<'a, R>) -> io::Result<()>,
) -> io::Result<Consistency> {
    loop {
        let entry = next(entries)?;
        let path = entry.path()?.into_owned();
        if path == Path::new(END) {
            return Ok(Consistency::OneInstant);
        }
        if path == Path::new(CHANGED) {
            return Ok(Consistency::Changed);
        }
        check_entry(&entry, Path::new(VOLUME))?;
        visit(entry)?;
    }
}

fn next<'a, R: Read>(entries: &mut Entries<'a, R>) -> io::Result<Entry<'a, R>> {
    let cut = || io::Error::new(io::ErrorKind::UnexpectedEof, "the volume's data is cut short");
    let entry = entries.next().ok_or_else(cut)??;
    if entry.path()? == Path::new(FAILED) {
        return Err(io::Error::other(io::read_to_string(entry.take(MAX_REASON_BYTES))?));
    }
    Ok(entry)
}
