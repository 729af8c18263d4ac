//! The header blocks in an HTTP/2 client's bytes (RFC 9113, sections 4.1 and 4.3).

const FRAME_HEADER_BYTES: usize = 9;
const HEADERS: u8 = 1;
const PUSH_PROMISE: u8 = 5;
const CONTINUATION: u8 = 9;
const END_HEADERS: u8 = 4;

/// The part of a header block that has arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Block {
    pub received: usize,
    /// The bytes in complete frames, which the server has decompressed.
    pub decoded: usize,
}

/// Follows the frames after the preface. It validates nothing: the server ends a malformed connection.
#[derive(Default)]
pub(super) struct Frames {
    header: [u8; FRAME_HEADER_BYTES],
    /// Bytes of the current frame that have arrived, including its header.
    position: usize,
    pub unfinished: Block,
}

impl Frames {
    /// Takes the next bytes. True if a header block has ended in them.
    pub fn advance(&mut self, mut bytes: &[u8]) -> bool {
        let mut has_ended = false;
        while !bytes.is_empty() {
            if self.position < FRAME_HEADER_BYTES {
                let count = bytes.len().min(FRAME_HEADER_BYTES - self.position);
                self.header[self.position..][..count].copy_from_slice(&bytes[..count]);
                self.position += count;
                bytes = &bytes[count..];
                if self.position < FRAME_HEADER_BYTES {
                    break;
                }
            }
            let [high, middle, low, kind, flags, ..] = self.header;
            let end = FRAME_HEADER_BYTES + u32::from_be_bytes([0, high, middle, low]) as usize;
            let count = bytes.len().min(end - self.position);
            bytes = &bytes[count..];
            let is_complete = self.position + count == end;
            self.position = if is_complete { 0 } else { self.position + count };
            if !matches!(kind, HEADERS | PUSH_PROMISE | CONTINUATION) {
                continue;
            }
            self.unfinished.received = self.unfinished.received.saturating_add(count);
            if is_complete && flags & END_HEADERS != 0 {
                self.unfinished = Block::default();
                has_ended = true;
            } else if is_complete {
                self.unfinished.decoded = self.unfinished.received;
            }
        }
        has_ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A frame of `length` bytes, of which `sent` have arrived.
    fn frame(kind: u8, flags: u8, length: u8, sent: usize) -> Vec<u8> {
        [vec![0, 0, length, kind, flags, 0, 0, 0, 1], vec![HEADERS; sent]].concat()
    }

    #[test]
    fn only_unfinished_heads_count_however_the_bytes_are_cut() {
        let whole = || frame(HEADERS, END_HEADERS, 20, 20);
        let begun = || frame(HEADERS, 0, 20, 20);
        for (frames, received, decoded, has_ended) in [
            ([whole(), frame(0, 0, 200, 100)], 0, 0, true),
            ([whole(), frame(HEADERS, END_HEADERS, 20, 7)], 7, 0, true),
            ([frame(4, 0, 0, 0), begun()], 20, 20, false),
            ([begun(), frame(CONTINUATION, END_HEADERS, 9, 8)], 28, 20, false),
            ([begun(), frame(CONTINUATION, END_HEADERS, 0, 0)], 0, 0, true),
        ] {
            let bytes = frames.concat();
            for size in 1..=bytes.len() {
                let mut parser = Frames::default();
                let ends = bytes.chunks(size).filter(|piece| parser.advance(piece)).count();
                assert_eq!(parser.unfinished, Block { received, decoded }, "{frames:?} by {size}");
                assert_eq!(ends > 0, has_ended, "{frames:?} by {size}");
            }
        }
    }
}
