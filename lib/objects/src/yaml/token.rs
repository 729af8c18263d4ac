//! Scanner for the tokens of a JSON text.

use super::MalformedJson;

/// Commas and colons are skipped: the writer knows the position of keys and values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token<'a> {
    Open {
        list: bool,
    },
    Close,
    /// A string with its quotes and escapes.
    Text(&'a [u8]),
    /// A number, `true`, `false` or `null`.
    Bare(&'a [u8]),
}

/// The next token and the length up to its end. `None` if there is none, or if more of the text is
/// needed to know its end.
pub(super) fn next_token(
    text: &[u8],
    ends: bool,
) -> Result<Option<(Token<'_>, usize)>, MalformedJson> {
    let skipped = |byte: &u8| matches!(byte, b' ' | b'\n' | b'\r' | b'\t' | b',' | b':');
    let Some(start) = text.iter().position(|byte| !skipped(byte)) else { return Ok(None) };
    let token = &text[start..];
    let single = |token| Ok(Some((token, start + 1)));
    match token[0] {
        b'{' => single(Token::Open { list: false }),
        b'[' => single(Token::Open { list: true }),
        b'}' | b']' => single(Token::Close),
        b'"' => Ok(string_length(token).map(|end| (Token::Text(&token[..end]), start + end))),
        _ => {
            let is_bare =
                |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'+' | b'.');
            match token.iter().position(|byte| !is_bare(byte)) {
                Some(0) => Err(MalformedJson),
                Some(end) => Ok(Some((Token::Bare(&token[..end]), start + end))),
                None if ends => Ok(Some((Token::Bare(token), text.len()))),
                None => Ok(None),
            }
        }
    }
}

/// Length of the string at the start of `text`, with both quotes; `None` if it is cut off.
fn string_length(text: &[u8]) -> Option<usize> {
    let mut position = 1;
    loop {
        position += memchr::memchr2(b'"', b'\\', text.get(position..)?)?;
        if text[position] == b'"' {
            return Some(position + 1);
        }
        position += 2; // The backslash and what it escapes.
    }
}
