//! Enough of HPACK (RFC 7541) to replace a `:path` that does not enter the dynamic table, as curl sends it.

use std::ops::Range;

use http_server::hpack::{PATHS, literals};

/// `:method`, `:scheme`, `:authority`, `:protocol` and `:path` come before all other headers.
const MAX_PSEUDO_HEADERS: usize = 5;
/// The printable part of the Huffman code, by length in bits. The code is canonical, so the order gives the bits.
const SYMBOLS: [(u32, &[u8]); 11] = [
    (5, b"012aceiost"),
    (6, b" %-./3456789=A_bdfghlmnpru"),
    (7, b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
    (8, b"&*,;XZ"),
    (10, b"!\"()?"),
    (11, b"'+|"),
    (12, b"#>"),
    (13, b"\0$@[]~"),
    (14, b"^}"),
    (15, b"<`{"),
    (19, b"\\"),
];

/// The place and the text of the path's string, in the payload of a HEADERS frame with these flags.
pub fn unindexed_path(flags: u8, payload: &[u8]) -> Option<(Range<usize>, Vec<u8>)> {
    let mut leading = literals(flags, payload).take(MAX_PSEUDO_HEADERS);
    let path = leading.find(|literal| PATHS.contains(&literal.name) && !literal.is_indexed)?;
    let value = &payload[path.value];
    let text = if path.is_huffman_coded { decode(value)? } else { value.to_vec() };
    Some((path.string, text))
}

/// Encodes a string without compression.
pub fn literal(text: &[u8]) -> Vec<u8> {
    let mut bytes = vec![text.len().min(0x7f) as u8];
    if let Some(mut rest) = text.len().checked_sub(0x7f) {
        while rest >= 0x80 {
            bytes.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        bytes.push(rest as u8);
    }
    bytes.extend_from_slice(text);
    bytes
}

/// `None` if the text is malformed, or has a symbol beyond [`SYMBOLS`].
fn decode(coded: &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::with_capacity(coded.len() * 8 / 5);
    let mut bits = 0u32;
    let mut count = 0u32;
    for byte in coded {
        bits = (bits << 8) | u32::from(*byte);
        count += 8;
        while let Some((symbol, length)) = first_symbol(bits, count) {
            text.push(symbol);
            count -= length;
            bits &= (1 << count) - 1;
        }
        if count >= u32::BITS - 8 {
            return None;
        }
    }
    let is_padding = count < 8 && bits.count_ones() == count;
    is_padding.then_some(text)
}

/// The symbol with which these `count` bits begin, and the length of its code.
fn first_symbol(bits: u32, count: u32) -> Option<(u8, u32)> {
    let mut first_code = 0u32;
    let mut former_length = 0;
    for &(length, symbols) in &SYMBOLS {
        first_code <<= length - former_length;
        let code = bits >> count.checked_sub(length)?;
        if let Some(symbol) = symbols.get(code.checked_sub(first_code)? as usize) {
            return Some((*symbol, length));
        }
        first_code += symbols.len() as u32;
        former_length = length;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn huffman_strings_are_read_as_in_the_rfc() {
        let example = [0xf1, 0xe3, 0xc2, 0xe5, 0xf2, 0x3a, 0x6b, 0xa0, 0xab, 0x90, 0xf4, 0xff];
        assert_eq!(decode(&example).unwrap(), b"www.example.com");
        assert_eq!(decode(&[0xfe, 0x7f]).unwrap(), b"\"");
        assert_eq!(decode(&[0xff, 0xfe, 0x1f]).unwrap(), b"\\");
        assert_eq!(decode(&[0xff; 8]), None);
        assert_eq!(decode(&[0x00]), None);
    }
}
