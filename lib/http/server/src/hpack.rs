//! The places of literal header values in an HTTP/2 HEADERS frame (RFC 7541, section 6), for the few that are
//! corrected before hyper reads them. Nothing is decoded, so the state of the compression is not needed.

use std::ops::Range;

/// Indexes of names in HPACK's static table.
pub const AUTHORITY: usize = 1;
pub const PATHS: [usize; 2] = [4, 5];

const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;
const PRIORITY_BYTES: usize = 5;

/// A header whose value is spelled out. Ranges are positions in the frame's payload.
pub struct Literal {
    /// The index of the name in a table, or 0 if the name is spelled out too.
    pub name: usize,
    /// True if the header enters the dynamic table, whose evictions depend on the value's length.
    pub is_indexed: bool,
    pub is_huffman_coded: bool,
    /// The value with the length that precedes it.
    pub string: Range<usize>,
    pub value: Range<usize>,
}

/// The literals of a frame with these flags, up to the first incomplete one. A padded frame yields none.
pub fn literals(flags: u8, payload: &[u8]) -> impl Iterator<Item = Literal> {
    let bytes = if flags & PADDED == 0 { payload } else { &[] };
    let at = if flags & PRIORITY == 0 { 0 } else { PRIORITY_BYTES };
    let mut reader = Reader { bytes, at };
    std::iter::from_fn(move || reader.next_literal()).fuse()
}

struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl Reader<'_> {
    fn next_literal(&mut self) -> Option<Literal> {
        loop {
            match *self.bytes.get(self.at)? {
                // An entry of a table, and a change of the table's size.
                0x80..=0xff => self.integer(0x7f)?,
                0x20..=0x3f => self.integer(0x1f)?,
                0x40..=0x7f => return Some(Literal { is_indexed: true, ..self.literal(0x3f)? }),
                0x00..=0x1f => return self.literal(0x0f),
            };
        }
    }

    fn literal(&mut self, mask: u8) -> Option<Literal> {
        let name = self.integer(mask)?;
        if name == 0 {
            self.string()?;
        }
        let start = self.at;
        let value = self.string()?;
        let is_huffman_coded = self.bytes[start] & 0x80 != 0;
        Some(Literal { name, is_indexed: false, is_huffman_coded, string: start..value.end, value })
    }

    fn string(&mut self) -> Option<Range<usize>> {
        let length = self.integer(0x7f)?;
        let start = self.at;
        self.at += length;
        (self.at <= self.bytes.len()).then_some(start..self.at)
    }

    fn integer(&mut self, mask: u8) -> Option<usize> {
        let mut value = usize::from(self.byte()? & mask);
        if value < usize::from(mask) {
            return Some(value);
        }
        for shift in [0, 7, 14] {
            let byte = self.byte()?;
            value += usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    fn byte(&mut self) -> Option<u8> {
        let byte = *self.bytes.get(self.at)?;
        self.at += 1;
        Some(byte)
    }
}
