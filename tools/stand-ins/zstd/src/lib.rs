//! Stand-in for the crate `zstd` under sled: reads every zstd frame, writes frames that are not
//! compressed.
//!
//! The original compiles the C library, which takes longer than any other crate of the product, for
//! sled's index, which holds no large values. Frames written here are valid zstd, so that either
//! implementation reads what the other wrote. Compression levels mean nothing here.

use std::io::{self, Read, Write};

pub mod stream {
    //! The module layout that sled imports from.

    pub use super::{Decoder, Encoder, decode_all};

    pub mod read {
        pub use crate::Decoder;
    }

    pub mod write {
        pub use crate::Encoder;
    }
}

/// The first bytes of a frame: magic number, then a descriptor that announces a single segment
/// whose size follows in four bytes (RFC 8878, 3.1.1).
const FRAME_START: [u8; 5] = [0x28, 0xb5, 0x2f, 0xfd, 0b1010_0000];

/// Greatest size of a block.
const BLOCK: usize = 128 << 10;

/// Collects what is written and writes it as one frame when finished.
pub struct Encoder<W: Write> {
    to: W,
    content: Vec<u8>,
}

impl<W: Write> Encoder<W> {
    pub fn new(to: W, _level: i32) -> io::Result<Self> {
        Ok(Self { to, content: Vec::new() })
    }

    pub fn finish(mut self) -> io::Result<W> {
        let size = u32::try_from(self.content.len())
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, "a frame over 4 GiB"))?;
        self.to.write_all(&FRAME_START)?;
        self.to.write_all(&size.to_le_bytes())?;
        let mut rest = &self.content[..];
        loop {
            let (block, after) = rest.split_at(rest.len().min(BLOCK));
            // Bit 0: the last block; bits 1 and 2: its type, 0 for raw; then its size.
            let header = (block.len() as u32) << 3 | u32::from(after.is_empty());
            self.to.write_all(&header.to_le_bytes()[..3])?;
            self.to.write_all(block)?;
            if after.is_empty() {
                return Ok(self.to);
            }
            rest = after;
        }
    }
}

impl<W: Write> Write for Encoder<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.content.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads the content of one frame.
pub struct Decoder<R: Read>(ruzstd::decoding::StreamingDecoder<R, ruzstd::decoding::FrameDecoder>);

impl<R: Read> Decoder<R> {
    pub fn new(from: R) -> io::Result<Self> {
        let decoder = ruzstd::decoding::StreamingDecoder::new(from);
        decoder
            .map(Self)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error.to_string()))
    }
}

impl<R: Read> Read for Decoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

/// The whole content of one frame.
pub fn decode_all<R: Read>(from: R) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    Decoder::new(from)?.read_to_end(&mut content)?;
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(content: &[u8]) -> Vec<u8> {
        let mut encoder = Encoder::new(Vec::new(), 3).expect("an encoder");
        encoder.write_all(content).expect("memory");
        encoder.finish().expect("memory")
    }

    #[test]
    fn frames_come_back_whole_at_every_size() {
        for size in [0, 1, 255, 256, BLOCK - 1, BLOCK, BLOCK + 1, 3 * BLOCK, 1_000_000] {
            let content: Vec<u8> = (0..size).map(|at| (at * 7 % 251) as u8).collect();
            assert!(decode_all(&encoded(&content)[..]).expect("a frame") == content, "{size}");
        }
    }

    /// `printf 'coracle coracle coracle coracle coracle' | zstd -3`, which compresses.
    #[test]
    fn frames_of_the_c_library_are_read() {
        let frame = include_bytes!("coracle.zst");
        assert!(frame.len() < 39);
        assert_eq!(
            decode_all(&frame[..]).expect("a frame"),
            b"coracle coracle coracle coracle coracle"
        );
    }

    #[test]
    fn damage_is_an_error() {
        let frame = encoded(b"coracle");
        assert!(decode_all(&frame[..frame.len() - 1]).is_err());
        assert!(decode_all(&b"no frame at all"[..]).is_err());
    }
}
