//! A gzip member whose blocks are deflated only while that shrinks them.
//!
//! Keys, certificates and Helm's releases take ten times as long to deflate as other objects, and hardly shrink.

use std::io;

use flate2::Crc;
use zlib_rs::{Deflate, DeflateFlush};

/// Upstream's level: it takes the least time, and the others gain little on objects.
const LEVEL: i32 = 1;
const WINDOW_BITS: u8 = 15;

/// Bytes that are deflated before the gain is judged.
const BLOCK_BYTES: usize = 8 << 10;
/// A block pays if it shrinks to this share of its size, in percent.
const MAX_PAYING_PERCENT: usize = 80;
/// Bytes that are stored after a block that did not pay. Each further such block in a row raises them.
const MIN_PAUSE_BYTES: usize = 64 << 10;
const MAX_PAUSE_BYTES: usize = 1 << 20;
const PAUSE_GROWTH: usize = 4;

pub(super) const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
/// An empty block, at which decoders hand over what they have.
const FLUSH: [u8; 5] = [0, 0, 0, 0xff, 0xff];
const LAST_BLOCK: [u8; 5] = [1, 0, 0, 0xff, 0xff];

/// The state after [`HEADER`]. A decoder can read all of each piece before the next one comes.
#[derive(Default)]
pub(super) struct Member {
    sum: Crc,
    compressor: Option<Compressor>,
    /// Length of the latest pause; 0 after a block that paid.
    pause_bytes: usize,
    pause_left: usize,
}

impl Member {
    /// The next piece, deflated where that pays.
    pub fn compressed(&mut self, mut plain: &[u8]) -> io::Result<Vec<u8>> {
        self.sum.update(plain);
        let mut piece = Vec::new();
        while !plain.is_empty() {
            let block;
            if self.pause_left > 0 {
                (block, plain) = plain.split_at(self.pause_left.min(plain.len()));
                self.pause_left -= block.len();
                self.store(block, &mut piece);
            } else {
                (block, plain) = plain.split_at(BLOCK_BYTES.min(plain.len()));
                self.deflate(block, &mut piece)?;
            }
        }
        Ok(piece)
    }

    /// The next piece, not deflated.
    pub fn stored(&mut self, plain: &[u8]) -> Vec<u8> {
        self.sum.update(plain);
        let mut piece = Vec::new();
        self.store(plain, &mut piece);
        piece
    }

    pub fn has_compressor(&self) -> bool {
        self.compressor.is_some()
    }

    /// Frees the compressor's tables, a third of a MiB, until they are needed again.
    pub fn free_compressor(&mut self) {
        self.compressor = None;
    }

    pub fn end(self) -> Vec<u8> {
        [&LAST_BLOCK[..], &self.sum.sum().to_le_bytes(), &self.sum.amount().to_le_bytes()].concat()
    }

    fn store(&mut self, plain: &[u8], piece: &mut Vec<u8>) {
        // The compressor's distances to earlier text would lack these bytes.
        self.free_compressor();
        let blocks = plain.chunks(u16::MAX.into());
        piece.reserve(plain.len() + (blocks.len() + 1) * FLUSH.len());
        for block in blocks {
            let length = u16::try_from(block.len()).expect("a chunk is no longer");
            piece.push(0);
            piece.extend(length.to_le_bytes());
            piece.extend((!length).to_le_bytes());
            piece.extend_from_slice(block);
        }
        piece.extend(FLUSH);
    }

    fn deflate(&mut self, block: &[u8], piece: &mut Vec<u8>) -> io::Result<()> {
        let deflated = self.compressor.get_or_insert_with(Compressor::new).deflate(block)?;
        piece.extend_from_slice(deflated);
        if deflated.len() * 100 <= block.len() * MAX_PAYING_PERCENT {
            self.pause_bytes = 0;
        } else if block.len() == BLOCK_BYTES {
            // A shorter block, such as a list's head, says little about what follows.
            self.pause_bytes =
                (self.pause_bytes * PAUSE_GROWTH).clamp(MIN_PAUSE_BYTES, MAX_PAUSE_BYTES);
            self.pause_left = self.pause_bytes;
        }
        Ok(())
    }
}

struct Compressor {
    stream: Deflate,
    /// Holds any block: deflating adds an eighth at most.
    output: Vec<u8>,
}

impl Compressor {
    fn new() -> Self {
        Self { stream: Deflate::new(LEVEL, false, WINDOW_BITS), output: vec![0; 2 * BLOCK_BYTES] }
    }

    fn deflate(&mut self, block: &[u8]) -> io::Result<&[u8]> {
        let before = self.stream.total_out();
        self.stream
            .compress(block, &mut self.output, DeflateFlush::SyncFlush)
            .map_err(|error| io::Error::other(error.as_str()))?;
        let length = usize::try_from(self.stream.total_out() - before).map_err(io::Error::other)?;
        Ok(&self.output[..length])
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn text(length: usize) -> Vec<u8> {
        let pods = (0..).flat_map(|number| format!(r#"{{"name":"web-{number}"}}"#).into_bytes());
        pods.take(length).collect()
    }

    fn noise(length: usize) -> Vec<u8> {
        let next = |state: &u64| Some(state.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1));
        let states = std::iter::successors(Some(1), next);
        states.map(|state| state.to_be_bytes()[0]).take(length).collect()
    }

    #[test]
    fn each_piece_is_readable_before_the_next_whatever_is_mixed() {
        let mut member = Member::default();
        let mut decoder = flate2::write::GzDecoder::new(Vec::new());
        decoder.write_all(&HEADER).unwrap();
        let lengths = [0, 1, BLOCK_BYTES, BLOCK_BYTES + 1, 65_535, 65_536, 200_000];
        for (step, length) in lengths.into_iter().cycle().take(60).enumerate() {
            let plain = if step % 5 == 4 { noise(length) } else { text(length) };
            let piece = if step % 4 == 3 {
                member.stored(&plain)
            } else {
                member.compressed(&plain).unwrap()
            };
            decoder.write_all(&piece).unwrap();
            decoder.flush().unwrap();
            assert!(std::mem::take(decoder.get_mut()) == plain, "step {step}");
        }
        decoder.write_all(&member.end()).unwrap();
        decoder.finish().expect("the checksum fits");
    }

    #[test]
    fn noise_is_rarely_tried_and_text_after_it_shrinks_again() {
        let mut member = Member::default();
        let mut tries = 0;
        for block in noise(4 << 20).chunks(BLOCK_BYTES) {
            member.compressed(block).unwrap();
            tries += usize::from(member.has_compressor());
        }
        assert_eq!(tries, 6);
        member.compressed(&text(MAX_PAUSE_BYTES)).unwrap();
        assert!(member.compressed(&text(100_000)).unwrap().len() < 40_000);
    }
}
