//! Reads of entries from the segments of an open log.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::index::Run;
use super::record::{self, Header, Place, Record};
use super::recovery::{WalError, io_error};
use super::segment;
use crate::raft::types::{Entry, log_id};

/// Reads the entries of `runs` and verifies their checksums. Blocks.
pub(super) fn read(dir: &Path, runs: &[Run]) -> Result<Vec<Entry>, WalError> {
    let mut entries = Vec::new();
    let mut bytes = Vec::new();
    for runs in runs.chunk_by(|one, next| one.span.sequence == next.span.sequence) {
        let path = segment::path(dir, runs[0].span.sequence);
        let file = File::open(&path).map_err(io_error("open", &path))?;
        // Pages ahead of the writer must not be cached in large units: see `Position::write`.
        if let Err(error) = base::system::disable_readahead(&file) {
            tracing::debug!(%error, "{} is read ahead", path.display());
        }
        for run in runs {
            bytes.resize(run.span.bytes(), 0);
            let start = run.span.start as u64;
            file.read_exact_at(&mut bytes, start).map_err(io_error("read", &path))?;
            decode(run, &bytes, &mut entries).map_err(|offset| WalError::Corrupt {
                path: path.clone(),
                offset,
                reason: "a record has changed since it was written".to_owned(),
            })?;
        }
    }
    Ok(entries)
}

/// Appends the entries of `run`, whose span is `bytes`. Fails with the offset of a damaged record, or of
/// an entry that is not the run's.
fn decode(run: &Run, bytes: &[u8], entries: &mut Vec<Entry>) -> Result<(), usize> {
    let (mut offset, mut next) = (run.span.start, run.first);
    loop {
        let place = Place { salt: run.span.salt, offset };
        let rest = bytes.get(offset - run.span.start..).ok_or(offset)?;
        let header = Header::parse(rest, place).ok_or(offset)?;
        let body = header.body_in(rest, place).ok_or(offset)?;
        if let Record::Entry(entry) = record::decode(header.kind, body).ok_or(offset)?
            && entry.log_id.index >= run.first
        {
            if entry.log_id != log_id(run.term, next) {
                return Err(offset);
            }
            entries.push(entry);
            if next == run.last {
                return Ok(());
            }
            next += 1;
        }
        offset += header.size();
    }
}

/// The entries in the span of `run` that match their checksums. Those depend on the offset, so each can be tried.
pub(super) fn salvage(dir: &Path, run: &Run) -> Vec<Entry> {
    let mut bytes = vec![0; run.span.bytes()];
    // Unreadable bytes stay zero.
    let _ = File::open(segment::path(dir, run.span.sequence))
        .and_then(|file| file.read_exact_at(&mut bytes, run.span.start as u64));
    let entry_at = |at: usize| {
        let place = Place { salt: run.span.salt, offset: run.span.start + at };
        let header = Header::parse(&bytes[at..], place)?;
        match record::decode(header.kind, header.body_in(&bytes[at..], place)?)? {
            Record::Entry(entry) => Some(entry),
            _ => None,
        }
    };
    (0..bytes.len()).filter_map(entry_at).collect()
}
