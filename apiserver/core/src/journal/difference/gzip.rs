//! A gzip file as its DEFLATE symbols (RFC 1951) in whole bytes, and back.
//!
//! Two files of nearly the same text have nearly the same symbols, but other Huffman codes for them. The symbols give
//! back the very bytes, while compressing the text anew would need the compressor that has made them.
//!
//! A block is its header, padded to a byte, and then its symbols. A symbol below [`ESCAPE`] is one byte. Any other is
//! `ESCAPE` and the remainder, and a match goes on with its extra bits, its distance's symbol and that one's extra bits.

/// The magic number, the method DEFLATE, and no optional fields.
const SIGNATURE: [u8; 4] = [0x1f, 0x8b, 8, 0];
const FILE_HEADER_BYTES: usize = 10;
const ESCAPE: u8 = 255;
const END_OF_BLOCK: usize = 256;
const MAX_CODE_BITS: usize = 15;
/// Codes up to this length are read from a table.
const TABLE_BITS: usize = 10;
/// Each block costs tables, so a file with smaller blocks than this on average is left as it is.
const MIN_BLOCK_BYTES: usize = 1024;
/// Even a small file may have this many blocks, as Go ends each file with an empty one.
const SPARE_BLOCKS: usize = 2;
/// The symbols of a text take about three times the bytes of its file, and those of a bomb 24 times.
const MAX_GROWTH: usize = 5;
const CODE_LENGTH_ORDER: [usize; 19] =
    [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];

pub(super) fn to_symbols(file: &[u8]) -> Option<Vec<u8>> {
    let header = file.get(..FILE_HEADER_BYTES).filter(|it| it.starts_with(&SIGNATURE))?;
    let mut input = Reader { bytes: file, bit: 8 * FILE_HEADER_BYTES };
    let mut output = Writer { bytes: header.to_vec(), ..Writer::default() };
    for _ in 0..SPARE_BLOCKS + file.len() / MIN_BLOCK_BYTES {
        let block = Block::copy_header(&mut input, &mut output)?;
        output.align();
        match &block.codes {
            Some(codes) => codes.decode(&mut input, &mut output.bytes, MAX_GROWTH * file.len())?,
            None => copy_stored(&mut input, &mut output)?,
        }
        if block.is_last {
            return Some(output.finish(input.rest()));
        }
    }
    None
}

/// The file with zeros as its padding bits, which every common compressor writes.
pub(super) fn from_symbols(symbols: &[u8]) -> Option<Vec<u8>> {
    let header = symbols.get(..FILE_HEADER_BYTES)?;
    let mut input = Reader { bytes: symbols, bit: 8 * FILE_HEADER_BYTES };
    let mut output = Writer { bytes: header.to_vec(), ..Writer::default() };
    loop {
        let block = Block::copy_header(&mut input, &mut output)?;
        match &block.codes {
            Some(codes) => codes.encode(&mut input, &mut output)?,
            None => copy_stored(&mut input, &mut output)?,
        }
        if block.is_last {
            return Some(output.finish(input.rest()));
        }
    }
}

fn copy_stored(input: &mut Reader, output: &mut Writer) -> Option<()> {
    let length = u16::from_le_bytes(*input.rest().first_chunk()?);
    output.align();
    // The length and its complement precede the bytes.
    output.bytes.extend_from_slice(input.take(4 + usize::from(length))?);
    Some(())
}

struct Block {
    is_last: bool,
    /// `None` for a block that is not compressed.
    codes: Option<Codes>,
}

impl Block {
    fn copy_header(input: &mut Reader, output: &mut Writer) -> Option<Self> {
        let mut start = input.clone();
        let is_last = input.bits(1)? == 1;
        let codes = match input.bits(2)? {
            0 => None,
            1 => Some(Codes::fixed()?),
            2 => Some(Codes::read(input)?),
            _ => return None,
        };
        while start.bit < input.bit {
            output.bits(start.bits(1)?, 1);
        }
        Some(Self { is_last, codes })
    }
}

struct Codes {
    literals: Huffman,
    distances: Huffman,
}

impl Codes {
    fn fixed() -> Option<Self> {
        let mut lengths = [8; 288];
        lengths[144..256].fill(9);
        lengths[256..280].fill(7);
        Some(Self { literals: Huffman::new(&lengths)?, distances: Huffman::new(&[5; 30])? })
    }

    fn read(input: &mut Reader) -> Option<Self> {
        let literals = input.bits(5)? + 257;
        let total = literals + input.bits(5)? + 1;
        let mut code_lengths = [0; CODE_LENGTH_ORDER.len()];
        for symbol in &CODE_LENGTH_ORDER[..input.bits(4)? + 4] {
            code_lengths[*symbol] = input.bits(3)?;
        }
        let code = Huffman::new(&code_lengths)?;
        let mut lengths: Vec<usize> = Vec::new();
        while lengths.len() < total {
            let (length, times) = match code.read(input)? {
                16 => (*lengths.last()?, input.bits(2)? + 3),
                17 => (0, input.bits(3)? + 3),
                18 => (0, input.bits(7)? + 11),
                length => (length, 1),
            };
            lengths.resize(lengths.len() + times, length);
        }
        Some(Self {
            literals: Huffman::new(&lengths[..literals])?,
            distances: Huffman::new(&lengths[literals..total])?,
        })
    }

    fn decode(&self, input: &mut Reader, output: &mut Vec<u8>, max_bytes: usize) -> Option<()> {
        while output.len() <= max_bytes {
            let symbol = self.literals.read(input)?;
            match symbol.checked_sub(ESCAPE.into()) {
                Some(remainder) => output.extend([ESCAPE, remainder as u8]),
                None => output.push(symbol as u8),
            }
            if symbol == END_OF_BLOCK {
                return Some(());
            }
            if symbol > END_OF_BLOCK {
                let extra = input.bits(extra_length_bits(symbol))?;
                let distance = self.distances.read(input)?;
                let [low, high] = (input.bits(extra_distance_bits(distance))? as u16).to_le_bytes();
                output.extend([extra as u8, distance as u8, low, high]);
            }
        }
        None
    }

    fn encode(&self, input: &mut Reader, output: &mut Writer) -> Option<()> {
        loop {
            let mut symbol = input.byte()?;
            if symbol == usize::from(ESCAPE) {
                symbol += input.byte()?;
            }
            self.literals.write(symbol, output)?;
            if symbol == END_OF_BLOCK {
                return Some(());
            }
            if symbol > END_OF_BLOCK {
                output.bits(input.byte()?, extra_length_bits(symbol));
                let distance = input.byte()?;
                self.distances.write(distance, output)?;
                output.bits(input.byte()? | (input.byte()? << 8), extra_distance_bits(distance));
            }
        }
    }
}

fn extra_length_bits(symbol: usize) -> usize {
    if (265..285).contains(&symbol) { (symbol - 261) / 4 } else { 0 }
}

fn extra_distance_bits(symbol: usize) -> usize {
    (symbol / 2).saturating_sub(1)
}

/// A canonical Huffman code.
struct Huffman {
    /// By length: the first code, and the symbols in the order of their codes.
    first: [usize; MAX_CODE_BITS + 1],
    symbols: [Vec<usize>; MAX_CODE_BITS + 1],
    /// By symbol: its code in the order of the stream, and its length.
    codes: Vec<(usize, usize)>,
    /// By the next bits of the stream: the symbol and its length, which is 0 if its code is longer.
    table: Vec<(u16, u8)>,
}

impl Huffman {
    /// `None` if a length has more symbols than codes.
    fn new(lengths: &[usize]) -> Option<Self> {
        let mut symbols: [Vec<usize>; MAX_CODE_BITS + 1] = Default::default();
        for (symbol, &length) in lengths.iter().enumerate() {
            symbols[length].push(symbol);
        }
        let mut first = [0; MAX_CODE_BITS + 1];
        let mut codes = vec![(0, 0); lengths.len()];
        let mut table = vec![(0, 0); 1 << TABLE_BITS];
        let mut next = 0;
        for (length, of_length) in symbols.iter().enumerate().skip(1) {
            next <<= 1;
            first[length] = next;
            if next + of_length.len() > 1 << length {
                return None;
            }
            for &symbol in of_length {
                let code = reversed(next, length);
                next += 1;
                codes[symbol] = (code, length);
                if length <= TABLE_BITS {
                    for entry in table[code..].iter_mut().step_by(1 << length) {
                        *entry = (symbol as u16, length as u8);
                    }
                }
            }
        }
        Some(Self { first, symbols, codes, table })
    }

    #[inline]
    fn read(&self, input: &mut Reader) -> Option<usize> {
        let bits = input.peek()?;
        let (symbol, length) = match self.table[bits % (1 << TABLE_BITS)] {
            (_, 0) => self.find_long(bits)?,
            (symbol, length) => (symbol.into(), length.into()),
        };
        input.bit += length;
        Some(symbol)
    }

    #[cold]
    fn find_long(&self, bits: usize) -> Option<(usize, usize)> {
        (TABLE_BITS + 1..=MAX_CODE_BITS).find_map(|length| {
            let position = reversed(bits, length).checked_sub(self.first[length])?;
            Some((*self.symbols[length].get(position)?, length))
        })
    }

    fn write(&self, symbol: usize, output: &mut Writer) -> Option<()> {
        let &(code, length) = self.codes.get(symbol).filter(|(_, length)| *length > 0)?;
        output.bits(code, length);
        Some(())
    }
}

/// The lowest bits backwards. Unlike numbers, codes begin with their highest bit.
fn reversed(bits: usize, length: usize) -> usize {
    ((bits as u16).reverse_bits() >> (16 - length)).into()
}

#[derive(Clone)]
struct Reader<'a> {
    bytes: &'a [u8],
    bit: usize,
}

impl<'a> Reader<'a> {
    /// At least the next 25 bits. An intact file always has them, because it ends with a trailer of eight bytes.
    fn peek(&self) -> Option<usize> {
        let word = self.bytes.get(self.bit / 8..)?.first_chunk()?;
        Some((u32::from_le_bytes(*word) >> (self.bit % 8)) as usize)
    }

    fn bits(&mut self, count: usize) -> Option<usize> {
        let number = self.peek()? % (1 << count);
        self.bit += count;
        Some(number)
    }

    /// The bytes of which no bit has been read.
    fn rest(&self) -> &'a [u8] {
        &self.bytes[self.bit.div_ceil(8)..]
    }

    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let taken = self.rest().get(..count)?;
        self.bit = self.bit.next_multiple_of(8) + 8 * count;
        Some(taken)
    }

    fn byte(&mut self) -> Option<usize> {
        Some(self.take(1)?[0].into())
    }
}

#[derive(Default)]
struct Writer {
    bytes: Vec<u8>,
    pending: u64,
    pending_bits: usize,
}

impl Writer {
    fn bits(&mut self, number: usize, count: usize) {
        self.pending |= (number as u64) << self.pending_bits;
        self.pending_bits += count;
        if self.pending_bits >= 32 {
            self.bytes.extend((self.pending as u32).to_le_bytes());
            self.pending >>= 32;
            self.pending_bits -= 32;
        }
    }

    /// Moves all pending bits to `bytes`.
    fn align(&mut self) {
        self.bytes.extend_from_slice(&self.pending.to_le_bytes()[..self.pending_bits.div_ceil(8)]);
        self.pending = 0;
        self.pending_bits = 0;
    }

    fn finish(mut self, trailer: &[u8]) -> Vec<u8> {
        self.align();
        self.bytes.extend_from_slice(trailer);
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    /// A file that is flushed after each piece of the text.
    fn file(text: &[u8], piece_bytes: usize) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
        for piece in text.chunks(piece_bytes) {
            encoder.write_all(piece).unwrap();
            encoder.flush().unwrap();
        }
        encoder.finish().unwrap()
    }

    /// Some of its bytes are so rare that their codes are too long for the table.
    fn text() -> Vec<u8> {
        let mut dice = StdRng::seed_from_u64(0);
        let mut byte = || dice.random::<u8>() >> if dice.random_ratio(1, 100) { 0 } else { 2 };
        (0..8000).map(|_| byte()).collect()
    }

    #[test]
    fn a_file_returns_bit_for_bit_unless_its_symbols_or_blocks_are_too_many() {
        let ordinary = file(&text(), usize::MAX);
        assert!(from_symbols(&to_symbols(&ordinary).unwrap()) == Some(ordinary));
        assert!(to_symbols(&file(&vec![0; 3 << 20], usize::MAX)).is_none());
        assert!(to_symbols(&file(&text(), 400)).is_none());
    }

    #[test]
    fn a_damaged_file_is_refused_or_keeps_its_symbols() {
        let intact = file(&text(), usize::MAX);
        // These bits describe the codes.
        for bit in 8 * FILE_HEADER_BYTES..600 {
            let mut damaged = intact.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(to_symbols(&intact[..bit]).is_none(), "{bit}");
            if let Some(symbols) = to_symbols(&damaged) {
                assert!(to_symbols(&from_symbols(&symbols).unwrap()) == Some(symbols), "{bit}");
            }
        }
    }
}
