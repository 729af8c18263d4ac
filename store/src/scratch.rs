//! In-memory temporary directories, for tests that would otherwise wait for the disk.

use std::path::Path;

/// A temporary directory, in memory if possible.
pub(crate) fn in_memory() -> tempfile::TempDir {
    let memory = Path::new("/dev/shm");
    let made = match memory.is_dir() {
        true => tempfile::tempdir_in(memory),
        false => tempfile::tempdir(),
    };
    made.expect("a temporary directory")
}
