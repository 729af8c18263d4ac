//! Position of the fault in malformed base64, as Go counts it.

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
        byte.is_ascii_alphanumeric() || extra.contains(&byte)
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
    let mut letters = 0;
    let mut bytes = text.iter().copied().enumerate().filter(|(_, byte)| !is_break(*byte));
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
