//! Disk space that a data directory sets aside for its small files, so that a cluster starts on a full disk.
//!
//! The store's reserve cannot serve: certificates are needed before the store opens.

use std::fs::OpenOptions;
use std::io::{self, ErrorKind};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use rustix::fs::{FallocateFlags, fallocate};

const FILE: &str = crate::data_dir::Entry::Reserve.name();
/// Several times the blocks of all certificates, keys and records.
const BYTES: u64 = 1 << 20;
/// Space that is given up at a time. Whatever a write leaves of it may go to other programs.
const STEP_BYTES: u64 = 64 << 10;

/// Makes the reserve whole, if the disk has room for that.
pub fn refill(data_dir: &Path) {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(false).mode(base::file::PRIVATE);
    let filled = options.open(data_dir.join(FILE)).and_then(|file| {
        fallocate(&file, FallocateFlags::empty(), 0, BYTES).map_err(io::Error::from)
    });
    if let Err(error) = filled {
        tracing::debug!(%error, "cannot reserve space for a start on a full disk");
    }
}

/// Repeats `write` with more of the reserve given up, for as long as it lacks space and some is left.
pub fn spend_on<T>(
    data_dir: &Path,
    mut write: impl FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    loop {
        match write() {
            Err(error) if is_disk_full(&error) && shrink(data_dir).unwrap_or(false) => {}
            outcome => return outcome,
        }
    }
}

/// True if the cause is a full file system, or a full share of one.
pub fn is_disk_full(error: &anyhow::Error) -> bool {
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
    causes.any(|cause| matches!(cause.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded))
}

/// False if nothing was left.
fn shrink(data_dir: &Path) -> io::Result<bool> {
    let file = OpenOptions::new().write(true).open(data_dir.join(FILE))?;
    let length = file.metadata()?.len().min(BYTES);
    file.set_len(length.saturating_sub(STEP_BYTES))?;
    // Some file systems hand the blocks out again only after a sync.
    file.sync_all()?;
    Ok(length > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lack_of_space_spends_the_reserve_and_only_until_it_is_empty() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let path = directory.path();
        for (kind, failures, succeeds, left) in [
            (ErrorKind::StorageFull, 0, true, BYTES),
            (ErrorKind::StorageFull, usize::MAX, false, 0),
            (ErrorKind::QuotaExceeded, 2, true, BYTES - 2 * STEP_BYTES),
            (ErrorKind::PermissionDenied, 1, false, BYTES),
        ] {
            refill(path);
            let mut errors = std::iter::repeat_n(kind, failures).map(io::Error::from);
            let outcome = spend_on(path, || match errors.next() {
                Some(error) => Err(anyhow::Error::new(error).context("cannot write")),
                None => Ok(()),
            });
            let length = path.join(FILE).metadata().expect("it stays").len();
            assert_eq!((outcome.is_ok(), length), (succeeds, left), "{kind}");
        }
    }
}
