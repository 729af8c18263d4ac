//! The framing of HTTP/2, as far as it tells where the targets are.
//!
//! Only a frame that arrives in one read is changed. Holding a part back would hide it from the bound on
//! unfinished heads.

use super::escape::{Piece, Target};
use super::hpack;

const HEAD_BYTES: usize = 9;
/// The payload that every server accepts.
const MAX_PAYLOAD_BYTES: usize = 16 << 10;
const HEADERS: u8 = 1;

#[derive(Default)]
pub struct Frames {
    head: Vec<u8>,
    /// The rest of the current frame's payload.
    skipped: usize,
}

impl Frames {
    pub fn scan(&mut self, piece: &mut Piece<'_>, mut at: usize) {
        let bytes = piece.bytes;
        while at < bytes.len() {
            let passed = self.skipped.min(bytes.len() - at);
            self.skipped -= passed;
            let start = at + passed;
            at = bytes.len().min(start + HEAD_BYTES - self.head.len());
            self.head.extend_from_slice(&bytes[start..at]);
            let [high, middle, low, kind, flags, _, _, _, _] = self.head[..] else { return };
            self.head.clear();
            self.skipped = u32::from_be_bytes([0, high, middle, low]) as usize;
            let end = at + self.skipped;
            if kind == HEADERS
                && at - start == HEAD_BYTES
                && let Some(payload) = bytes.get(at..end).and_then(|own| escape(flags, own))
            {
                piece.replace(start..start + 3, &(payload.len() as u32).to_be_bytes()[1..]);
                piece.replace(at..end, &payload);
            }
        }
    }
}

/// The new payload of a HEADERS frame, if its target needs a change.
fn escape(flags: u8, payload: &[u8]) -> Option<Vec<u8>> {
    let (range, path) = hpack::unindexed_path(flags, payload)?;
    let mut target = Target::default();
    let mut escaped = Piece::new(&path);
    for (index, byte) in path.iter().enumerate() {
        if let Some(replacement) = target.escape(*byte) {
            escaped.replace(index..index + 1, replacement);
        }
    }
    let literal = hpack::literal(&escaped.into_changed()?);
    let changed = [&payload[..range.start], &literal[..], &payload[range.end..]].concat();
    (changed.len() <= MAX_PAYLOAD_BYTES).then_some(changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, representation: u8, path: &str) -> Vec<u8> {
        let fields = vec![0x82, 0x41, 1, b'h', representation];
        let payload = [fields, hpack::literal(path.as_bytes()), vec![0x86]].concat();
        let [_, high, middle, low] = (payload.len() as u32).to_be_bytes();
        [vec![high, middle, low, kind, 4, 0, 0, 0, 1], payload].concat()
    }

    #[test]
    fn data_and_the_state_of_compression_never_change() {
        let path = format!("/?{}", "\"".repeat(130));
        let kept = [frame(0, 0x04, &path), frame(HEADERS, 0x44, &path)].concat();
        let sent = [kept.clone(), frame(HEADERS, 0x04, &path)].concat();
        let expected = [kept.clone(), frame(HEADERS, 0x04, &path.replace('"', "%22"))].concat();
        for cut in 0..sent.len() {
            let mut frames = Frames::default();
            let read = [&sent[..cut], &sent[cut..]].map(|bytes| {
                let mut piece = Piece::new(bytes);
                frames.scan(&mut piece, 0);
                piece.into_changed().unwrap_or_else(|| bytes.to_vec())
            });
            assert_eq!(&read.concat(), if cut <= kept.len() { &expected } else { &sent }, "{cut}");
        }
    }
}
