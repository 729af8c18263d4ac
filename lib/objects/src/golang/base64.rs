//! Position of the fault in malformed base64, as Go counts it.

const BLOCK: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alphabet {
    /// `+` and `/`, with padding.
    Standard,
    /// `-` and `_`, without padding.
    RawUrl,
}

impl Alphabet {
    fn has(self, byte: u8) -> bool {
        let extra = if self == Self::Standard { b"+/" } else { b"-_" };
        let is_letter = (byte | 0x20).wrapping_sub(b'a') < 26;
        is_letter | (byte.wrapping_sub(b'0') < 10) | (byte == extra[0]) | (byte == extra[1])
    }

    /// The length of the leading blocks that have only letters. Within a block nothing branches, so the processor
    /// checks many bytes at a time.
    fn plain_prefix(self, text: &[u8]) -> usize {
        let is_plain = |block: &&[u8]| block.iter().fold(true, |all, byte| all & self.has(*byte));
        text.chunks(BLOCK).take_while(is_plain).map(<[u8]>::len).sum()
    }
}

/// The text of the error, or `None` if the text is well-formed. Line breaks are ignored, and so are
/// surplus bits of the last letter.
pub fn base64_fault(text: &str, alphabet: Alphabet) -> Option<String> {
    let at = fault_position(text.as_bytes(), alphabet)?;
    Some(format!("illegal base64 data at input byte {at}"))
}

fn fault_position(text: &[u8], alphabet: Alphabet) -> Option<usize> {
    let is_break = |byte: u8| matches!(byte, b'\r' | b'\n');
    let mut letters = alphabet.plain_prefix(text);
    let mut bytes =
        (letters..).zip(text[letters..].iter().copied()).filter(|(_, byte)| !is_break(*byte));
    let is_padded = alphabet == Alphabet::Standard;
    let padding = loop {
        match bytes.next() {
            Some((_, byte)) if alphabet.has(byte) => letters += 1,
            Some((at, b'=')) if is_padded => break at,
            Some((at, _)) => return Some(at),
            None => {
                let rest = letters % 4;
                return (rest == 1 || rest != 0 && is_padded).then(|| text.len() - rest);
            }
        }
    };
    match letters % 4 {
        0 | 1 => return Some(padding),
        2 => match bytes.next() {
            None => return Some(text.len()),
            Some((_, b'=')) => {}
            Some((at, _)) => return Some(at - 1),
        },
        _ => {}
    }
    bytes.next().map(|(at, _)| at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_is_judged_in_a_long_text() {
        for byte in (0..=u8::MAX).filter(|byte| !b"\r\n=".contains(byte)) {
            let mut text = [b'A'; 3 * BLOCK];
            text[BLOCK + 7] = byte;
            let is_letter = byte.is_ascii_alphanumeric() || b"+/".contains(&byte);
            let expected = (!is_letter).then_some(BLOCK + 7);
            assert_eq!(fault_position(&text, Alphabet::Standard), expected, "{byte}");
        }
    }

    #[test]
    fn faults_are_counted_as_go_does() {
        let rows = [
            ("", None),
            ("aGVsbG8=", None),
            ("aGVs\nbG8=", None),
            ("eB==", None),
            ("plain text", Some(5)),
            ("not base64!", Some(3)),
            ("aGVs*G8=", Some(4)),
            ("aGVsbG8", Some(4)),
            ("eA==x", Some(4)),
            ("eA=", Some(3)),
            ("eA=x", Some(2)),
            ("a===", Some(1)),
            ("b", Some(0)),
        ];
        for (text, expected) in rows {
            assert_eq!(fault_position(text.as_bytes(), Alphabet::Standard), expected, "{text}");
        }
        for (text, expected) in [("aGVsbG8", None), ("x", Some(0)), ("eA==", Some(2))] {
            assert_eq!(fault_position(text.as_bytes(), Alphabet::RawUrl), expected, "{text}");
        }
        let text = base64_fault("x", Alphabet::RawUrl);
        assert_eq!(text.as_deref(), Some("illegal base64 data at input byte 0"));
    }
}
