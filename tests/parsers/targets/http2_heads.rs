//! The scanner that counts the bytes of an unfinished HTTP/2 head. After each read it agrees with a model that looks at
//! the whole stream so far.

use super::http2::{CONTINUATION, DATA, END_HEADERS, HEADERS, frame, frames};
use super::reads;

#[path = "../../../lib/http/server/src/heads/frames.rs"]
mod scanner;

pub const FINDINGS: &[&[u8]] = &[];

const PUSH_PROMISE: u8 = 5;

pub fn run(input: &[u8]) -> Option<()> {
    let (reads, stream) = reads::split(input)?;
    let mut scanner = scanner::Frames::default();
    let mut arrived = 0;
    let mut earlier_heads = 0;
    for piece in reads.cut(stream) {
        arrived += piece.len();
        let (heads, unfinished) = model(&stream[..arrived]);
        assert_eq!(scanner.advance(piece), heads > earlier_heads, "after {arrived} bytes");
        assert_eq!(scanner.unfinished, unfinished, "after {arrived} bytes");
        earlier_heads = heads;
    }
    (earlier_heads > 0).then_some(())
}

/// The number of finished heads, and the bytes of the one after them.
fn model(stream: &[u8]) -> (usize, scanner::Block) {
    let mut parts = frames(stream);
    parts.retain(|frame| [HEADERS, PUSH_PROMISE, CONTINUATION].contains(&frame.kind));
    let heads: Vec<_> =
        parts.split(|frame| frame.is_complete && frame.flags & END_HEADERS != 0).collect();
    let (last, finished) = heads.split_last().expect("a split has a last part");
    let received = last.iter().map(|frame| frame.payload.len()).sum();
    let complete = last.iter().filter(|frame| frame.is_complete);
    let decoded = complete.map(|frame| frame.payload.len()).sum();
    (finished.len(), scanner::Block { received, decoded })
}

pub fn examples() -> Vec<Vec<u8>> {
    let whole = frame(HEADERS, END_HEADERS, 1, b"\x82\x86\x84");
    let stream = [
        frame(DATA, 0, 1, &whole),
        frame(HEADERS, 0, 3, b"\x82"),
        frame(CONTINUATION, 0, 3, b"\x86\x84"),
        frame(CONTINUATION, END_HEADERS, 3, b""),
        frame(PUSH_PROMISE, 0, 3, b"\0\0\0\x02"),
    ];
    [0, 1, 20].map(|seed| [&[seed], &whole[..], &stream.concat()].concat()).into()
}
