//! The replacement of a whole closed log.

use std::path::{Path, PathBuf};

use base::file::{PRIVATE, Survives};

use super::record::{self, Record};
use super::recovery::{WalError, io_error, list};
use super::{mark, segment};

/// The segment files in `dir`, oldest first.
pub fn segment_files(dir: &Path) -> Result<Vec<PathBuf>, WalError> {
    Ok(list(dir)?.into_iter().map(|sequence| segment::path(dir, sequence)).collect())
}

/// Makes `records` the whole log in `dir`.
///
/// The new segment skips a sequence, so recovery refuses the log for as long as an old segment is
/// left. The mark stays: one that names an earlier segment demands nothing.
pub fn replace(dir: &Path, mark: &Path, records: &[Record]) -> Result<(), WalError> {
    let marked = mark::read(mark).map_err(io_error("read", mark))?;
    let old = list(dir)?;
    let last = old.last().copied().max(marked.map(|found| found.synced.sequence));
    let header = segment::Header { sequence: last.unwrap_or(0) + 2, salt: rand::random() };
    let mut bytes = header.encode();
    for record in records.iter().chain([&Record::Seal]) {
        record::encode(record, header.salt, 0, segment::HEADER, &mut bytes);
    }
    let path = segment::path(dir, header.sequence);
    base::file::replace(&path, &bytes, PRIVATE, Survives::PowerLoss)
        .map_err(io_error("write", &path))?;
    for sequence in old {
        let path = segment::path(dir, sequence);
        base::file::remove(&path, Survives::PowerLoss).map_err(io_error("remove", &path))?;
    }
    Ok(())
}
