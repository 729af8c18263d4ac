//! Text files as people save them: UTF-8 with or without a byte-order mark, and UTF-16, which
//! PowerShell's `>` writes.
//!
//! Every file that a user writes (JSON, YAML, PEM, kubeconfig, tokens) is read through this module.
//! Line ends stay as they are: the parsers of all these formats take CRLF.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// Greatest size of a file in bytes. A file of this kind has kilobytes; a disk image passed by
/// mistake is refused before it fills the memory.
pub const MAX_BYTES: u64 = 64 << 20;

const UTF8_MARK: &[u8] = &[0xef, 0xbb, 0xbf];

/// A file that could not be read as text.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("{} is larger than {} MiB, the limit for a text file", path.display(), MAX_BYTES >> 20)]
    TooLarge { path: PathBuf },
    /// The reason is in the message, because many callers print only that.
    #[error("{} is not text: {reason}", path.display())]
    NotText { path: PathBuf, reason: NotText },
}

impl Error {
    /// True if there is no such file.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Read { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }
}

/// Bytes in no encoding that is understood here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    #[error("line {line}, column {column}: byte 0x{byte:02x} is not UTF-8; save the file as UTF-8")]
    Utf8 { line: usize, column: usize, byte: u8 },
    #[error("it begins as UTF-16, but is damaged or cut off on line {line}; save it as UTF-8")]
    Utf16 { line: usize },
    #[error("it is UTF-32; save it as UTF-8")]
    Utf32,
    #[error(
        "it is DER (binary ASN.1); convert it to PEM, for example with openssl and -inform DER"
    )]
    Der,
}

/// Reads a text file whole.
pub fn read(path: &Path) -> Result<String, Error> {
    let file = File::open(path).map_err(|source| Error::Read { path: path.to_owned(), source })?;
    read_from(file, path)
}

/// Reads a text to its end. `name` is for errors, for example "standard input".
pub fn read_from(reader: impl Read, name: impl AsRef<Path>) -> Result<String, Error> {
    let path = || name.as_ref().to_owned();
    let mut bytes = Vec::new();
    reader
        .take(MAX_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(|source| Error::Read { path: path(), source })?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(Error::TooLarge { path: path() });
    }
    into_text(bytes).map_err(|reason| Error::NotText { path: path(), reason })
}

/// As [`decode`], for bytes that are no longer needed: plain UTF-8 is not copied.
pub fn into_text(bytes: Vec<u8>) -> Result<String, NotText> {
    match decode(&bytes)? {
        Cow::Borrowed(text) if text.len() == bytes.len() => {
            Ok(String::from_utf8(bytes).expect("decoded as UTF-8 a moment ago"))
        }
        text => Ok(text.into_owned()),
    }
}

/// The text in `bytes`, without its byte-order mark. UTF-16 is recognised by its mark or, without
/// one, by the zero byte beside its first character, which is ASCII in all formats read here.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] | [_, 0, 0, 0, ..] | [0, 0, 0, _, ..] => {
            Err(NotText::Utf32)
        }
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [first, 0, ..] if *first != 0 => utf16(bytes, u16::from_le_bytes),
        [0, second, ..] if *second != 0 => utf16(bytes, u16::from_be_bytes),
        _ => utf8(bytes.strip_prefix(UTF8_MARK).unwrap_or(bytes)),
    }
}

fn utf8(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| {
        // A SEQUENCE with a length of more than one byte, as every certificate and key is.
        if let [0x30, 0x81..=0x84, ..] = bytes {
            return NotText::Der;
        }
        let (valid, rest) = bytes.split_at(error.valid_up_to());
        let valid = std::str::from_utf8(valid).expect("checked up to here");
        let line_start = valid.rfind('\n').map_or(0, |end| end + 1);
        NotText::Utf8 {
            line: valid.matches('\n').count() + 1,
            column: valid[line_start..].chars().count() + 1,
            byte: rest[0],
        }
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Cow<'static, str>, NotText> {
    let (pairs, odd) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    for character in char::decode_utf16(pairs.iter().copied().map(unit)) {
        let line = || text.matches('\n').count() + 1;
        text.push(character.map_err(|_| NotText::Utf16 { line: line() })?);
    }
    if !odd.is_empty() {
        return Err(NotText::Utf16 { line: text.matches('\n').count() + 1 });
    }
    Ok(Cow::Owned(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "{\r\n  \"CN\": \"Zoë 🚢\"\r\n}\r\n";

    fn utf16_bytes(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_way_to_save_a_text_reads_the_same() {
        let marked = format!("\u{feff}{TEXT}");
        for (name, bytes) in [
            ("UTF-8", TEXT.as_bytes().to_vec()),
            ("UTF-8 with a mark", marked.as_bytes().to_vec()),
            ("UTF-16 LE with a mark", utf16_bytes(&marked, u16::to_le_bytes)),
            ("UTF-16 BE with a mark", utf16_bytes(&marked, u16::to_be_bytes)),
            ("UTF-16 LE", utf16_bytes(TEXT, u16::to_le_bytes)),
            ("UTF-16 BE", utf16_bytes(TEXT, u16::to_be_bytes)),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok(TEXT), "{name}");
            assert_eq!(into_text(bytes).as_deref(), Ok(TEXT), "{name}");
        }
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn other_encodings_are_refused_with_the_place_and_the_way_out() {
        let latin1 = b"a: 1\nname: Zo\xeb\n";
        assert_eq!(decode(latin1), Err(NotText::Utf8 { line: 2, column: 9, byte: 0xeb }));
        assert_eq!(decode(&[0xff, 0xfe, b'a', 0, b'\n', 0, 1]), Err(NotText::Utf16 { line: 2 }));
        assert_eq!(decode(&[0xff, 0xfe, 0x00, 0xd8]), Err(NotText::Utf16 { line: 1 }));
        assert_eq!(decode(b"{\0\0\0}\0\0\0"), Err(NotText::Utf32));
        assert_eq!(decode(b"\x30\x82\x01\x0a\x30\x82"), Err(NotText::Der));
    }

    #[test]
    fn errors_name_the_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("csr.json");
        let missing = read(&path).expect_err("no file yet");
        assert!(missing.is_not_found());
        assert!(missing.to_string().ends_with("csr.json"), "{missing}");
        std::fs::write(&path, b"{\"CN\": \"Zo\xeb\"}").expect("written");
        let error = read(&path).expect_err("Latin-1");
        let expected = "csr.json is not text: line 1, column 11: byte 0xeb is not UTF-8";
        assert!(error.to_string().contains(expected), "{error}");
        let error = read_from(&b"a\xff"[..], "standard input").expect_err("no text");
        assert!(error.to_string().starts_with("standard input is not text: line 1"), "{error}");
        std::fs::write(&path, "\u{feff}{}").expect("written");
        assert_eq!(read(&path).expect("UTF-8 with a mark"), "{}");
    }
}
