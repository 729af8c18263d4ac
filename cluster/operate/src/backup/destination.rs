//! The room at the place to which a backup goes.

use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use kubelet_lite::volume::transfer::Room;
use local::data_dir::Entry;

/// The room is measured again after so many bytes of the stream.
const CHECK_BYTES: usize = 1 << 20;

/// The room in `directory`, which need not exist. The store's disk keeps a reserve.
pub fn room_in(directory: &Path, data_dir: &Path) -> io::Result<Room> {
    let directory = std::path::absolute(directory)?;
    let device = |path: &Path| {
        path.ancestors().find_map(|part| part.metadata().ok()).map(|found| found.dev())
    };
    let is_shared = device(&directory) == device(&Entry::Store.at(data_dir));
    Ok(if is_shared { Room::shared(&directory) } else { Room::whole(&directory) })
}

/// The output of a backup. It stops before the room ends, and keeps its failure, which is no volume's fault.
pub struct Output<'a> {
    inner: &'a mut dyn Write,
    room: Option<&'a Room>,
    unchecked: usize,
    pub failure: Option<io::Error>,
}

impl<'a> Output<'a> {
    pub fn new(inner: &'a mut dyn Write, room: Option<&'a Room>) -> Self {
        Self { inner, room, unchecked: 0, failure: None }
    }

    fn checked_write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.unchecked += bytes.len();
        if let Some(room) = self.room.filter(|_| self.unchecked >= CHECK_BYTES) {
            room.require(std::mem::take(&mut self.unchecked) as u64)?;
        }
        self.inner.write(bytes)
    }
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.checked_write(bytes).map_err(|error| {
            let kind = error.kind();
            if kind != io::ErrorKind::Interrupted {
                self.failure.get_or_insert(error);
            }
            kind.into()
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
