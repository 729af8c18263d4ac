//! The compression of a pack into a raw DEFLATE stream, and its expansion.
//!
//! Most of a compressor's time goes into the search for repeated text. Helm's releases and encrypted values have
//! none, so Huffman codes alone make a pack of them just as small.

use std::io::Write;

use flate2::Compression;
use flate2::write::DeflateEncoder;
use memchr::memmem;
use zlib_rs::{DeflateConfig, Inflate, InflateFlush, ReturnCode, Status, Strategy};

/// DEFLATE refers back at most this far.
const WINDOW_BYTES: usize = 1 << WINDOW_BITS;
const WINDOW_BITS: i32 = 15;

const SAMPLES: u32 = 128;
/// Shorter pieces of base64 repeat by chance.
const SAMPLE_BYTES: usize = 6;
/// The search pays if this many samples repeat earlier text.
const MIN_REPEATS: usize = 3;
/// 2^32 divided by the golden ratio. Its multiples spread evenly, and do not fall in step with records of one size.
const GOLDEN_STEP: u32 = 0x9e37_79b9;

pub(super) fn deflate(plain: &[u8]) -> Vec<u8> {
    if !search_pays(plain)
        && let Some(deflated) = huffman_only(plain)
    {
        return deflated;
    }
    with_search(plain)
}

/// `None` if the stream is malformed or incomplete, or has more than `max_bytes`.
pub(super) fn inflate(deflated: &[u8], max_bytes: usize) -> Option<Vec<u8>> {
    let mut stream = Inflate::new(false, WINDOW_BITS as u8);
    let mut plain = Vec::new();
    // If the stream has left room and not ended, it has run out of input.
    while stream.total_out() == plain.len() as u64 && plain.len() < max_bytes {
        let written = plain.len();
        plain.resize((2 * written).max(WINDOW_BYTES).min(max_bytes), 0);
        let rest = &deflated[stream.total_in() as usize..];
        let status = stream.decompress(rest, &mut plain[written..], InflateFlush::NoFlush).ok()?;
        if matches!(status, Status::StreamEnd) {
            plain.truncate(stream.total_out() as usize);
            return Some(plain);
        }
    }
    None
}

fn search_pays(plain: &[u8]) -> bool {
    if plain.len() < WINDOW_BYTES {
        return true;
    }
    let last_start = (plain.len() - SAMPLE_BYTES) as u64;
    let repeats = (1..=SAMPLES).filter(|number| {
        let fraction = u64::from(number.wrapping_mul(GOLDEN_STEP));
        let start = ((fraction * last_start) >> u32::BITS) as usize;
        let window = &plain[start.saturating_sub(WINDOW_BYTES)..start];
        memmem::find(window, &plain[start..start + SAMPLE_BYTES]).is_some()
    });
    repeats.take(MIN_REPEATS).count() == MIN_REPEATS
}

fn with_search(plain: &[u8]) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    let written = encoder.write_all(plain);
    written.and_then(|()| encoder.finish()).expect("a vector takes all")
}

fn huffman_only(plain: &[u8]) -> Option<Vec<u8>> {
    let config = DeflateConfig {
        // A negative number leaves out zlib's header and checksum.
        window_bits: -WINDOW_BITS,
        strategy: Strategy::HuffmanOnly,
        ..DeflateConfig::default()
    };
    let mut output = vec![0; zlib_rs::compress_bound(plain.len())];
    let (written, code) = zlib_rs::compress_slice(&mut output, plain, config);
    let length = written.len();
    output.truncate(length);
    (code == ReturnCode::Ok).then_some(output)
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use data_encoding::BASE64;
    use flate2::read::DeflateDecoder;
    use rand::rngs::StdRng;
    use rand::{Rng, SeedableRng};

    use super::*;

    #[test]
    fn the_search_is_left_out_only_where_it_gains_nothing() {
        let mut noise = vec![0; 75_000];
        StdRng::seed_from_u64(0).fill_bytes(&mut noise);
        let release = BASE64.encode(BASE64.encode(&noise).as_bytes()).into_bytes();
        let versions = release[..9000].repeat(5);
        let mixed = [&release[..], &versions[..]].concat();
        for (name, plain, pays) in [
            ("nothing", Vec::new(), true),
            ("an encrypted value", noise, false),
            ("a release", release, false),
            ("versions of one Secret", versions, true),
            ("a release among others", mixed, true),
        ] {
            assert_eq!(search_pays(&plain), pays, "{name}");
            let deflated = deflate(&plain);
            assert!(pays || huffman_only(&plain).as_ref() == Some(&deflated), "{name}");
            assert!(deflated.len() * 100 <= with_search(&plain).len() * 101, "{name}");
            let mut read = Vec::new();
            DeflateDecoder::new(&deflated[..]).read_to_end(&mut read).unwrap();
            assert!(read == plain, "{name}");
        }
    }

    #[test]
    fn only_a_whole_stream_within_the_limit_is_expanded() {
        for length in [0, 100, WINDOW_BYTES, 2 * WINDOW_BYTES, 5 * WINDOW_BYTES + 1] {
            let plain: Vec<u8> = (0..length).map(|at| (at * at % 251) as u8).collect();
            let deflated = deflate(&plain);
            assert!(inflate(&deflated, length + 1).as_ref() == Some(&plain), "{length}");
            assert!(inflate(&deflated, length / 2).is_none(), "{length}");
            assert!(inflate(&deflated[..deflated.len() / 2], usize::MAX).is_none(), "{length}");
        }
        assert!(inflate(b"\x07 no block has this type", usize::MAX).is_none());
    }
}
