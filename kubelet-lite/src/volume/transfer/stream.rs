//! The frame of a volume's stream. Its reader does not trust its writer.

use std::io::{self, Read};
use std::path::Path;

use tar::Entry;

use super::Archive;

/// Name of the volume's directory in the stream.
pub const VOLUME: &str = "volume";
const END: &str = "end";
const FAILED: &str = "failed";
/// A reason has one path.
const MAX_REASON_BYTES: u64 = 8 << 10;

/// Ends the stream, and returns `outcome`.
pub fn end(mut archive: Archive<'_>, outcome: io::Result<()>) -> io::Result<()> {
    let noted = match &outcome {
        Ok(()) => archive.add_text(END, ""),
        Err(error) => archive.add_text(FAILED, &error.to_string()),
    };
    outcome.and(noted).and_then(|()| archive.finish())
}

/// Gives each entry of the volume to `visit`. Fails unless the stream is whole.
pub fn read<'a, R: Read>(
    stream: &'a mut tar::Archive<R>,
    mut visit: impl FnMut(Entry<'a, R>) -> io::Result<()>,
) -> io::Result<()> {
    for entry in stream.entries()? {
        let entry = entry?;
        let path = entry.path()?.into_owned();
        if path == Path::new(END) {
            return Ok(());
        }
        if path == Path::new(FAILED) {
            return Err(io::Error::other(io::read_to_string(entry.take(MAX_REASON_BYTES))?));
        }
        super::archive::check_entry(&entry, Path::new(VOLUME))?;
        visit(entry)?;
    }
    Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the volume's data is cut short"))
}
