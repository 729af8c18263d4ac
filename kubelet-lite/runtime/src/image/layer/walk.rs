//! The entries of a tar archive, read within the limits of images.

use std::io::{self, Read};

use super::pax::{Recorded, Recorder, Xattr};
use crate::image::error::Error;
use crate::image::limits::{MAX_ENTRIES, MAX_PATH_BYTES, MAX_PATH_DEPTH, MAX_UNPACKED_BYTES};

/// Calls `visit` for each entry, and returns the reader behind the last one. `invalid` makes the
/// error for an archive that is malformed or over a limit.
pub(in crate::image) fn walk<R: Read>(
    reader: R,
    invalid: &dyn Fn(String) -> Error,
    mut visit: impl FnMut(&mut tar::Entry<'_, Recorded<R>>, Vec<Xattr>) -> Result<(), Error>,
) -> Result<R, Error> {
    let unreadable = |error: io::Error| invalid(format!("cannot be read: {error}"));
    let recorder = Recorder::default();
    let mut tar = tar::Archive::new(recorder.record(reader));
    let mut totals = Totals::default();
    for entry in tar.entries().map_err(unreadable)? {
        let mut entry = entry.map_err(unreadable)?;
        let xattrs = recorder.xattrs(entry.raw_header_position()).map_err(invalid)?;
        let link_bytes = entry.link_name_bytes().map_or(0, |link| link.len());
        totals.add(&entry.path_bytes(), link_bytes, entry.size()).map_err(invalid)?;
        visit(&mut entry, xattrs)?;
        io::copy(&mut entry, &mut io::sink()).map_err(unreadable)?;
        recorder.resume();
    }
    Ok(tar.into_inner().into_inner())
}

#[derive(Default)]
struct Totals {
    entries: usize,
    bytes: u64,
}

impl Totals {
    /// Counts an entry before any of it is written.
    fn add(&mut self, path: &[u8], link_bytes: usize, size: u64) -> Result<(), String> {
        self.entries += 1;
        self.bytes = self.bytes.saturating_add(size);
        let names = path.split(|byte| *byte == b'/').filter(|name| !name.is_empty());
        let limit = if path.len().max(link_bytes) > MAX_PATH_BYTES {
            format!("{MAX_PATH_BYTES} bytes for a path")
        } else if names.count() > MAX_PATH_DEPTH {
            format!("{MAX_PATH_DEPTH} nested directories")
        } else if self.entries > MAX_ENTRIES {
            format!("{MAX_ENTRIES} entries")
        } else if self.bytes > MAX_UNPACKED_BYTES {
            format!("{} GiB of unpacked files", MAX_UNPACKED_BYTES >> 30)
        } else {
            return Ok(());
        };
        let name = String::from_utf8_lossy(&path[..path.len().min(100)]);
        Err(format!("entry {name:?} is over the limit of {limit}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_and_bytes_add_up_to_their_limits() {
        let mut many = Totals { entries: MAX_ENTRIES - 1, bytes: 0 };
        assert_eq!(many.add(b"a", 0, 0), Ok(()));
        assert!(many.add(b"b", 0, 0).unwrap_err().contains("4000000 entries"));
        let mut large = Totals::default();
        assert_eq!(large.add(b"a", 0, MAX_UNPACKED_BYTES), Ok(()));
        for size in [1, u64::MAX] {
            assert!(large.add(b"b", 0, size).unwrap_err().contains("512 GiB"));
        }
    }
}
