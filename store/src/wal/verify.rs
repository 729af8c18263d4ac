//! The check of an open log's segments on the disk itself, up to a position of the writer.
//!
//! It covers what a start reads besides the live entries: headers, votes and purged entries.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::record::{self, Place, Record};
use super::segment;
use super::writer::Segments;

/// The progress of a check.
pub struct Verifier {
    dir: PathBuf,
    sequence: u64,
    offset: usize,
    end: (u64, usize),
}

impl Verifier {
    pub fn new(dir: PathBuf, segments: Segments) -> Self {
        let end = (segments.open, segments.written);
        Self { dir, sequence: segments.oldest, offset: segment::HEADER, end }
    }

    /// Checks about `bytes`. Returns `None` at the end, and [`ErrorKind::InvalidData`] for damage. Blocks.
    pub fn step(mut self, bytes: usize) -> io::Result<Option<Self>> {
        let path = segment::path(&self.dir, self.sequence);
        let has_ended = match self.read(&path, self.offset + bytes) {
            Err(_) if !path.try_exists()? => true, // It was purged.
            Err(error)
                if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) =>
            {
                let reason = format!("{} is unreadable at offset {}", path.display(), self.offset);
                return Err(io::Error::new(ErrorKind::InvalidData, reason));
            }
            outcome => outcome?,
        };
        if has_ended {
            (self.sequence, self.offset) = (self.sequence + 1, segment::HEADER);
        }
        Ok(self.has_more().then_some(self))
    }

    fn has_more(&self) -> bool {
        (self.sequence, self.offset) < self.end
    }

    /// Checks the records that begin before `limit`. Returns true at the seal.
    fn read(&mut self, path: &Path, limit: usize) -> io::Result<bool> {
        let file = File::open(path)?;
        // Pages ahead of the writer must not be cached in large units: see `Position::write`.
        base::system::disable_readahead(&file)?;
        base::system::drop_cached_pages(&file)?;
        let read = |offset: usize, length: usize| {
            let mut bytes = vec![0; length];
            file.read_exact_at(&mut bytes, offset as u64).map(|()| bytes)
        };
        let damaged = ErrorKind::InvalidData;
        let header = segment::Header::decode(&read(0, segment::HEADER)?).ok();
        let salt = header.filter(|header| header.sequence == self.sequence).ok_or(damaged)?.salt;
        while self.offset < limit && self.has_more() {
            let place = Place { salt, offset: self.offset };
            let header =
                record::Header::parse(&read(self.offset, record::HEADER)?, place).ok_or(damaged)?;
            let bytes = read(self.offset, header.size())?;
            let body = header.body_in(&bytes, place).ok_or(damaged)?;
            if record::decode(header.kind, body).ok_or(damaged)? == Record::Seal {
                return Ok(true);
            }
            self.offset += header.size();
        }
        Ok(false)
    }
}
