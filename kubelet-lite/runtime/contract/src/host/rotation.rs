//! Names and limits of rotated logs: `0.log` is written, `0.log.1` was before it.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use tokio::fs::File;

/// Upstream's defaults of `containerLogMaxSize` and `containerLogMaxFiles`.
pub const MAX_FILE_BYTES: u64 = 10 << 20;
pub const MAX_FILES: usize = 5;

/// All files that a log may have, the newest first.
pub fn generations(log: &Path) -> Vec<PathBuf> {
    let older = (1..MAX_FILES).map(|age| log.with_extension(format!("log.{age}")));
    std::iter::once(log.to_owned()).chain(older).collect()
}

/// Makes each file one older, and drops the oldest.
pub fn shift(log: &Path) -> io::Result<()> {
    for pair in generations(log).windows(2).rev() {
        match std::fs::rename(&pair[0], &pair[1]) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// The file that was begun after `file`, or the oldest if that is gone; `None` while `file` is written.
pub async fn successor(log: &Path, file: &File) -> io::Result<Option<File>> {
    let inode = file.metadata().await?.ino();
    let mut newer = None;
    for path in generations(log) {
        let Ok(candidate) = File::open(path).await else { continue };
        if candidate.metadata().await?.ino() == inode {
            break;
        }
        newer = Some(candidate);
    }
    Ok(newer)
}
