//! The symbols of a gzip file, as the journal compares them. They are bounded, and give back a file that has the same
//! symbols and that flate2 unpacks to the same text.

use std::io::{Read, Write};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

#[path = "../../../apiserver/core/src/journal/difference/gzip.rs"]
mod gzip;

pub const FINDINGS: &[&[u8]] = &[];

pub fn run(input: &[u8]) -> Option<()> {
    // A damaged difference can yield any symbols.
    let from_damaged = gzip::from_symbols(input);
    let Some(symbols) = gzip::to_symbols(input) else { return from_damaged.map(drop) };
    // Five times the file, and what follows the last compressed block.
    assert!(symbols.len() <= 6 * input.len());
    let file = gzip::from_symbols(&symbols).expect("our own symbols are read");
    assert_eq!(file.len(), input.len());
    assert_eq!(unpacked(&file), unpacked(input));
    assert_eq!(gzip::to_symbols(&file), Some(symbols));
    Some(())
}

fn unpacked(file: &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::new();
    GzDecoder::new(file).read_to_end(&mut text).ok()?;
    Some(text)
}

/// Files with a stored block, with the fixed code and with a code of their own, and the symbols of each.
pub fn examples() -> Vec<Vec<u8>> {
    let text: String =
        (0..60).map(|number| format!("key{}: {}\n", number % 7, number * number)).collect();
    let files = [(0, &text[..20]), (9, "ababababab"), (9, &text)].map(|(level, text)| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::new(level));
        encoder.write_all(text.as_bytes()).expect("a vector has room");
        encoder.finish().expect("a vector has room")
    });
    let with_symbols = |file: Vec<u8>| [gzip::to_symbols(&file).expect("an ordinary file"), file];
    files.into_iter().flat_map(with_symbols).collect()
}
