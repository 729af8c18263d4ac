//! Character encoding of JSON and YAML bodies.
//!
//! As upstream, JSON is UTF-8 without a byte order mark, while YAML may begin with one and may be
//! UTF-16 if it does.

use std::borrow::Cow;

use super::DecodeError;

const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";
const LITTLE_ENDIAN_MARK: [u8; 2] = [0xff, 0xfe];
const BIG_ENDIAN_MARK: [u8; 2] = [0xfe, 0xff];

/// The text of a JSON body. Refuses one that is empty or blank.
pub fn json_text(body: &[u8]) -> Result<&str, DecodeError> {
    if body.starts_with(UTF8_MARK) {
        return Err(DecodeError::ByteOrderMark);
    }
    utf8(body)
}

/// The text of a YAML body. Refuses one that is empty or blank.
pub(super) fn yaml_text(body: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    let unit = match body.first_chunk() {
        Some(&LITTLE_ENDIAN_MARK) => u16::from_le_bytes,
        Some(&BIG_ENDIAN_MARK) => u16::from_be_bytes,
        _ => return utf8(body.strip_prefix(UTF8_MARK).unwrap_or(body)).map(Cow::Borrowed),
    };
    let (units, rest) = body[2..].as_chunks();
    let text: Result<String, _> = char::decode_utf16(units.iter().copied().map(unit)).collect();
    match text {
        Ok(text) if rest.is_empty() => not_blank(&text).map(|_| ()).map(|()| Cow::Owned(text)),
        _ => Err(DecodeError::MalformedUtf16),
    }
}

fn utf8(body: &[u8]) -> Result<&str, DecodeError> {
    // No character of JSON or YAML has a zero byte in UTF-8, and the first one always has in UTF-16.
    let is_utf16 = matches!(body, [0, _, ..] | [_, 0, ..])
        || body.starts_with(&LITTLE_ENDIAN_MARK)
        || body.starts_with(&BIG_ENDIAN_MARK);
    if is_utf16 {
        return Err(DecodeError::Utf16);
    }
    let text = std::str::from_utf8(body)
        .map_err(|error| DecodeError::NotUtf8 { offset: error.valid_up_to() })?;
    not_blank(text)
}

fn not_blank(text: &str) -> Result<&str, DecodeError> {
    if text.trim_ascii().is_empty() { Err(DecodeError::Empty) } else { Ok(text) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decode::{Format, decode};

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn json_is_plain_utf8() {
        let marked = "\u{feff}{\"a\":1}";
        for (body, problem) in [
            (marked.as_bytes().to_vec(), "begins with a byte order mark"),
            (utf16(marked, u16::to_le_bytes), "is in UTF-16"),
            (utf16(marked, u16::to_be_bytes), "is in UTF-16"),
            (utf16("{\"a\":1}", u16::to_le_bytes), "is in UTF-16"),
            (utf16("{\"a\":1}", u16::to_be_bytes), "is in UTF-16"),
        ] {
            let refusal = decode(Format::Json, &body).unwrap_err().to_string();
            assert!(refusal.contains(problem) && refusal.contains("send it in UTF-8"), "{refusal}");
        }
    }

    #[test]
    fn yaml_may_be_marked() {
        for text in ["\u{feff}a: grün 😀\n", "\u{feff}{\"a\": \"grün 😀\"}"] {
            for body in [
                text.as_bytes().to_vec(),
                utf16(text, u16::to_le_bytes),
                utf16(text, u16::to_be_bytes),
            ] {
                let decoded = decode(Format::Yaml, &body).unwrap().object;
                assert_eq!(decoded, serde_json::json!({"a": "grün 😀"}));
            }
        }
        let unmarked = utf16("a: 1", u16::to_le_bytes);
        assert!(matches!(decode(Format::Yaml, &unmarked), Err(DecodeError::Utf16)));
        for cut in [&b"\xff\xfea"[..], b"\xff\xfe\x00\xd8"] {
            assert!(matches!(decode(Format::Yaml, cut), Err(DecodeError::MalformedUtf16)));
        }
        assert!(matches!(decode(Format::Yaml, UTF8_MARK), Err(DecodeError::Empty)));
    }
}
