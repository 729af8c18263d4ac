//! Text from standard input, in any encoding that `textfile` reads: PowerShell pipes UTF-16.

use std::io::{self, BufRead, Cursor, stdin};

/// Bytes that tell UTF-16 and a byte-order mark from plain text.
const MARK_BYTES: usize = 2;

/// Standard input, decoded. Plain UTF-8 is not buffered, so that it can come from a person.
pub fn text() -> io::Result<Box<dyn BufRead>> {
    decoded(stdin().lock())
}

fn decoded(mut input: impl BufRead + 'static) -> io::Result<Box<dyn BufRead>> {
    let start = input.fill_buf()?;
    let start = &start[..start.len().min(MARK_BYTES)];
    if start.iter().all(|byte| (1..0xef).contains(byte)) {
        return Ok(Box::new(input));
    }
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    let text = base::textfile::into_text(bytes).map_err(io::Error::other)?;
    Ok(Box::new(Cursor::new(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_and_utf_16_are_decoded() {
        let utf16: Vec<u8> =
            "\u{feff}secret\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [b"secret\r\n".to_vec(), "\u{feff}secret\r\n".as_bytes().to_vec(), utf16] {
            let mut line = String::new();
            let mut input = decoded(Cursor::new(bytes)).expect("text");
            input.read_line(&mut line).expect("text");
            assert_eq!(line, "secret\r\n");
        }
        let mut empty = String::new();
        decoded(Cursor::new(b"")).expect("text").read_to_string(&mut empty).expect("text");
        assert_eq!(empty, "");
    }
}
