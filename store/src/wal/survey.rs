//! The reading of a damaged log: every record that matches its checksums, and the gaps between them.
//!
//! Checksums are salted with the record's offset, so each offset after a gap can be tried, and a
//! value that looks like a record never passes for one.

use std::path::Path;

use super::mark;
use super::record::{self, ALIGNMENT, Header, Record};
use super::recovery::{Segment, WalError, find_unfinished, io_error, list};
use super::segment;

/// A stretch of the log.
#[derive(Clone, Debug)]
pub enum Piece {
    Record(Record),
    /// Exactly one entry, whose header is whole and whose body is not.
    DamagedEntry,
    /// Bytes or segments that may have held any records.
    Gap,
}

/// Passes the pieces of the log in `dir` to `take`, in order, and changes nothing. A torn tail is
/// left out, and so is a damaged record that is known to have no bearing on the entries. Fails if
/// the files are not of one log.
pub fn survey(dir: &Path, mark: &Path, take: &mut dyn FnMut(Piece)) -> Result<(), WalError> {
    let synced = mark::read(mark).map_err(io_error("read", mark))?.map(|found| found.synced);
    let marked_sequence = synced.map(|synced| synced.sequence);
    let mut sequences = list(dir)?;
    if let Some(last) = sequences.last().copied()
        && marked_sequence < Some(last)
        && find_unfinished(dir, last)?.is_some()
    {
        sequences.pop();
    }
    let mut previous_salt = None;
    for (at, &sequence) in sequences.iter().enumerate() {
        if at > 0 && sequences[at - 1] + 1 != sequence {
            previous_salt = None;
            take(Piece::Gap);
        }
        let marked = synced.filter(|synced| synced.sequence == sequence);
        let Some(segment) = open(dir, sequence, marked.map(|marked| marked.salt))? else {
            previous_salt = None;
            take(Piece::Gap);
            continue;
        };
        let is_last = at + 1 == sequences.len();
        let may_end_from = is_last.then(|| marked.map_or(0, |marked| marked.offset));
        read(&segment, previous_salt, may_end_from, take)?;
        previous_salt = Some(segment.header.salt);
    }
    if marked_sequence > sequences.last().copied() {
        take(Piece::Gap);
    }
    Ok(())
}

/// Reads a segment's file. `None` if its salt is lost, without which no record can be checked.
fn open(dir: &Path, sequence: u64, marked_salt: Option<u64>) -> Result<Option<Segment>, WalError> {
    let path = segment::path(dir, sequence);
    let bytes = std::fs::read(&path).map_err(io_error("read", &path))?;
    if let Err(segment::BadHeader::Absent | segment::BadHeader::Damaged) =
        segment::Header::decode(&bytes)
    {
        let header = marked_salt.map(|salt| segment::Header { sequence, salt });
        return Ok(header.map(|header| Segment { path, header, bytes }));
    }
    let segment = Segment::of(path, sequence, bytes)?;
    if marked_salt.is_some_and(|salt| salt != segment.header.salt) {
        return Err(segment.corrupt(0, "the segment is another log's"));
    }
    Ok(Some(segment))
}

/// Passes on the pieces of one segment. Only the last may end without a seal, from `may_end_from` on.
fn read(
    segment: &Segment,
    previous_salt: Option<u64>,
    may_end_from: Option<usize>,
    take: &mut dyn FnMut(Piece),
) -> Result<(), WalError> {
    let header_at = |offset| Header::read(&segment.bytes, segment.place(offset));
    let mut offset = segment::HEADER;
    loop {
        let header = header_at(offset);
        let body = header.and_then(|header| header.body(&segment.bytes, segment.place(offset)));
        if body.is_none()
            && may_end_from.is_some_and(|from| offset >= from)
            && segment.check_tail(offset, true).is_ok()
        {
            return Ok(());
        }
        let Some(header) = header else {
            take(Piece::Gap);
            let mut later = (offset + ALIGNMENT..segment.bytes.len()).step_by(ALIGNMENT);
            let Some(next) = later.find(|at| header_at(*at).is_some()) else { return Ok(()) };
            offset = next;
            continue;
        };
        match body.map(|body| record::decode(header.kind, body)) {
            Some(Some(Record::Seal)) => return Ok(()),
            Some(Some(Record::Follows(salt))) if previous_salt.is_some_and(|own| own != salt) => {
                return Err(segment.corrupt(offset, "the segment before is another log's"));
            }
            Some(Some(record)) => take(Piece::Record(record)),
            Some(None) => {
                let reason = format!("record kind {} is unknown", header.kind);
                return Err(segment.corrupt(offset, reason));
            }
            None => match header.kind {
                record::kind::ENTRY => take(Piece::DamagedEntry),
                record::kind::VOTE | record::kind::COMMITTED | record::kind::FOLLOWS => {}
                _ => take(Piece::Gap),
            },
        }
        offset += header.size();
    }
}
