//! The summary that a clean stop leaves, so that the next start need not read the log, the snapshot and the values.
//!
//! It has what the running member knew of those files. The next one goes on as if there had been no stop: each
//! read is checked, and the scrub finds the rest. A summary serves one start, and only if no program has touched
//! the files since. Without one, a start checks everything.
//!
//! ```text
//!  magic │ the head in JSON │ a newline │ the values' fingerprints │ CRC32C of all that
//! ```

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::sync::atomic::Ordering;

use base::file::{PRIVATE, Survives};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::config::Config;
use crate::data_dir::DataDir;
use crate::embedded::{Embedded, OnDisk};
use crate::raft::types::StoredMembership;
use crate::snapshot::SnapshotDir;
use crate::wal::{self, Applied, Outline, Recovered, WalError};
use crate::work;

const MAGIC: &[u8] = b"CORSUM1\n";

/// Starts in a row that may rely on a summary without a scrub between them. A member may never run long enough for one.
/// The next start checks all files.
pub(crate) const MAX_UNCHECKED_STARTS: u32 = 8;

pub(crate) struct Summary {
    pub(crate) head: Head,
    fingerprints: Bytes,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Head {
    /// sled has reached this unless its last checkpoint has failed.
    pub(crate) applied: Applied,
    /// Starts since the files were last checked, the one that takes this summary included.
    pub(crate) unchecked_starts: u32,
    log: Outline,
    /// Those of the segments, the mark and the snapshots.
    stamps: Vec<Stamp>,
    values: Stamp,
}

/// The attributes of a file that change when a program writes, copies or replaces it.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct Stamp {
    inode: u64,
    length: u64,
    ctime: (i64, i64),
}

fn stamp(path: &Path) -> io::Result<Stamp> {
    let about = path.metadata()?;
    let ctime = (about.ctime(), about.ctime_nsec());
    Ok(Stamp { inode: about.ino(), length: about.len(), ctime })
}

fn stamps(dir: &DataDir) -> io::Result<Vec<Stamp>> {
    let mut paths = wal::segment_files(&dir.wal()).map_err(io::Error::other)?;
    paths.push(dir.wal_mark());
    paths.extend(SnapshotDir::new(dir.snapshots()).paths());
    paths.iter().map(|path| stamp(path)).collect()
}

impl Summary {
    /// Reads the summary and removes it durably, so that a crash or a failed start is followed by a full check.
    fn take(dir: &DataDir) -> io::Result<Self> {
        let bytes = std::fs::read(dir.summary())?;
        base::file::remove(&dir.summary(), Survives::PowerLoss)?;
        let summary = Self::decode(&bytes.into())
            .ok_or_else(|| io::Error::other("the summary is unreadable"))?;
        if summary.head.stamps != stamps(dir)? || summary.head.values != stamp(&dir.values())? {
            return Err(io::Error::other("a file has changed since the stop"));
        }
        Ok(summary)
    }

    fn decode(bytes: &Bytes) -> Option<Self> {
        let (checked, checksum) = bytes.split_last_chunk()?;
        if u32::from_le_bytes(*checksum) != crc32c::crc32c(checked) {
            return None;
        }
        let mut parts = checked.strip_prefix(MAGIC)?.splitn(2, |byte| *byte == b'\n');
        let head = serde_json::from_slice(parts.next()?).ok()?;
        Some(Self { head, fingerprints: bytes.slice_ref(parts.next()?) })
    }

    /// The fingerprints for the open value file. There are none if opening has replaced the file.
    pub(crate) fn fingerprints(&self, dir: &DataDir) -> &[u8] {
        let is_same = stamp(&dir.values()).is_ok_and(|now| now == self.head.values);
        if is_same { &self.fingerprints } else { &[] }
    }
}

/// Opens the log. If a summary is returned, the entries that it calls applied are not checked.
pub(crate) fn open_log(
    dir: &DataDir,
    config: &Config,
    options: wal::Options,
) -> Result<(Recovered, Option<Summary>), WalError> {
    let resumed = Summary::take(dir).and_then(|summary| {
        if config.check_all_files {
            return Err(io::Error::other("a full check is requested"));
        }
        if config.maintenance.scrub_interval.is_zero() {
            return Err(io::Error::other("no scrub would follow"));
        }
        if config.cluster.force_new {
            return Err(io::Error::other("these files are about to be the only copy"));
        }
        let Head { log, applied, .. } = &summary.head;
        let recovered = log.resume(&dir.wal(), options.clone(), applied)?;
        Ok((recovered, Some(summary)))
    });
    resumed.or_else(|error| {
        tracing::debug!(%error, "no summary of a clean stop applies; all files are checked");
        Ok((wal::recover(&dir.wal(), options)?, None))
    })
}

impl Embedded {
    /// Writes the summary of a member whose files are closed, unless they are due for a check.
    pub(crate) async fn leave_summary(&self, disk: &OnDisk, log: Outline) -> io::Result<()> {
        let values = self.published.values.clone();
        let unchecked_starts = disk.unchecked_starts.load(Ordering::Relaxed) + 1;
        let is_suspect = self.failed().borrow().is_some() || values.usage().damaged > 0;
        if is_suspect || unchecked_starts > MAX_UNCHECKED_STARTS || !values.can_be_recorded() {
            return Ok(());
        }
        let index = self.published.applied_index();
        let membership = StoredMembership::clone(&self.published.membership.load());
        // Without a state in sled, a start has to read the whole log.
        if membership.log_id().is_none() || disk.write_behind.get().is_none() {
            return Ok(());
        }
        let head = Head {
            applied: Applied { index, membership },
            unchecked_starts,
            log,
            stamps: stamps(&disk.dir)?,
            values: stamp(&disk.dir.values())?,
        };
        let path = disk.dir.summary();
        let write = move || {
            let mut bytes = MAGIC.to_vec();
            serde_json::to_writer(&mut bytes, &head)?;
            bytes.push(b'\n');
            values.export_fingerprints(&mut bytes);
            let checksum = crc32c::crc32c(&bytes);
            bytes.extend(checksum.to_le_bytes());
            write_private(&path, &bytes)
        };
        work::blocking_io(write).await
    }
}

/// Writes in place and without a sync: the checksum rejects a part, and no temporary file can stay behind.
fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    File::options().write(true).create_new(true).mode(PRIVATE).open(path)?.write_all(bytes)
}
