//! Content-defined chunking with a gear hash: an insertion changes only the chunks around it.

use std::io;

const MIN_CHUNK_BYTES: usize = 128 << 10;
pub const MAX_CHUNK_BYTES: usize = 4 << 20;
/// A chunk ends where so many leading bits of the hash are zero: 512 KiB past the minimum on average.
const BOUNDARY_BITS: u32 = 19;

/// A pseudo-random number for each byte, by xorshift. Other numbers would move all boundaries.
static GEAR: [u64; 256] = {
    let (mut table, mut state, mut at) = ([0; 256], 0x9e37_79b9_7f4a_7c15_u64, 0);
    while at < table.len() {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        table[at] = state;
        at += 1;
    }
    table
};

type Sink<'a> = &'a mut dyn FnMut(&[u8]) -> anyhow::Result<()>;

/// A writer that hands out chunks. `flush` ends one.
pub struct Chunker<'a> {
    sink: Sink<'a>,
    chunk: Vec<u8>,
    hash: u64,
}

impl<'a> Chunker<'a> {
    pub fn new(sink: Sink<'a>) -> Self {
        Self { sink, chunk: Vec::new(), hash: 0 }
    }
}

impl io::Write for Chunker<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut length = self.chunk.len();
        let last = bytes.iter().position(|byte| {
            self.hash = (self.hash << 1).wrapping_add(GEAR[usize::from(*byte)]);
            length += 1;
            let is_boundary = self.hash >> (u64::BITS - BOUNDARY_BITS) == 0;
            is_boundary && length >= MIN_CHUNK_BYTES || length == MAX_CHUNK_BYTES
        });
        let taken = last.map_or(bytes.len(), |last| last + 1);
        self.chunk.extend_from_slice(&bytes[..taken]);
        if last.is_some() {
            self.flush()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        let chunk = std::mem::take(&mut self.chunk);
        if chunk.is_empty() { Ok(()) } else { (self.sink)(&chunk).map_err(io::Error::other) }
    }
}
