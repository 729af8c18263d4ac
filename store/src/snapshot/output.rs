//! Atomic file output.

use std::io::{self, Write};
use std::path::Path;

use store_state::failpoint;

use super::any::SnapshotFormat;
use super::encoding::Encoding;
use super::format::Meta;
use crate::disk::{Disk, DiskFile, OsDisk};
use crate::mvcc::State;

/// Size of writes to the file. The buffer fits into a processor's cache.
const WRITE_BYTES: usize = 256 << 10;

/// A file is synced after every so many bytes. Dirty pages count against a limit on memory, and a sync
/// of the log may have to wait for all of them.
pub(super) const UNSYNCED_BYTES: u64 = 2 << 20;

/// Writes a state to a snapshot file outside a member's directory.
pub(crate) fn write_state(
    path: &Path,
    format: SnapshotFormat,
    meta: Meta,
    state: State,
) -> io::Result<()> {
    write_file(&OsDisk, path, &Encoding::new(format, meta, state)?, &mut |_| {})
}

/// Writes to a temporary file and renames it to `path`: the file is complete, and durable when this
/// returns. After an error nothing is left. `on_written` is often told the bytes so far.
pub(super) fn write_file(
    disk: &dyn Disk,
    path: &Path,
    encoding: &Encoding,
    on_written: &mut dyn FnMut(u64),
) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let outcome = write(disk, &temporary, encoding, on_written)
        .and_then(|()| disk.rename(&temporary, path))
        .and_then(|()| match failpoint!(SnapshotNameNotSynced) {
            true => Ok(()),
            false => disk.sync_dir(base::file::parent(path)),
        });
    if outcome.is_err() {
        // The first error is reported; the file may not exist.
        let _ = disk.remove(&temporary);
    }
    outcome
}

fn write(
    disk: &dyn Disk,
    path: &Path,
    encoding: &Encoding,
    on_written: &mut dyn FnMut(u64),
) -> io::Result<()> {
    // A snapshot holds everything, secrets among it: see `Disk::create_growing`.
    let end = Appender::new(disk.create_growing(path)?);
    let mut file = io::BufWriter::with_capacity(WRITE_BYTES, end);
    let mut done = 0;
    encoding.encode(&mut |bytes: &[u8]| {
        file.write_all(bytes)?;
        done += bytes.len() as u64;
        on_written(done);
        Ok(())
    })?;
    let end = file.into_inner()?;
    if failpoint!(SnapshotNotSynced) { Ok(()) } else { end.file.sync() }
}

/// Writer of a new file, front to back, that leaves a bounded part of it unsynced.
pub(crate) struct Appender {
    file: Box<dyn DiskFile>,
    offset: u64,
    synced: u64,
}

impl Appender {
    pub(crate) fn new(file: Box<dyn DiskFile>) -> Self {
        Self { file, offset: 0, synced: 0 }
    }

    pub(crate) fn written(&self) -> u64 {
        self.offset
    }
}

impl Write for Appender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_at(bytes, self.offset)?;
        self.offset += bytes.len() as u64;
        if self.offset - self.synced >= UNSYNCED_BYTES {
            self.file.sync()?;
            self.synced = self.offset;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
