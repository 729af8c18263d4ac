//! Values of literals.

use std::borrow::Cow;

/// Faults of a literal, in cel-go's words.
pub type Fault = &'static str;

const BROKEN: Fault = "unable to unescape string";
const NO_CHARACTER: Fault = "invalid unicode code point";

/// The text of a string token.
pub fn string(token: &str) -> Result<String, Fault> {
    let token = normalized(token);
    let (body, raw) = unquoted(&token);
    if raw || !body.contains('\\') {
        return Ok(body.to_owned());
    }
    let mut text = String::with_capacity(body.len());
    let mut rest = body;
    while let Some((plain, escaped)) = rest.split_once('\\') {
        text.push_str(plain);
        let (code, length) = escape(escaped)?;
        text.push(char::from_u32(code).ok_or(NO_CHARACTER)?);
        rest = &escaped[length..];
    }
    text.push_str(rest);
    Ok(text)
}

/// The content of a bytes token, whose escapes by number are bytes.
pub fn bytes(token: &str) -> Result<Vec<u8>, Fault> {
    let token = normalized(&token[1..]);
    let (body, raw) = unquoted(&token);
    if raw {
        return Ok(body.as_bytes().to_vec());
    }
    let mut bytes = Vec::with_capacity(body.len());
    let mut rest = body;
    while let Some((plain, escaped)) = rest.split_once('\\') {
        bytes.extend_from_slice(plain.as_bytes());
        if escaped.starts_with(['u', 'U']) {
            return Err(BROKEN);
        }
        let (code, length) = escape(escaped)?;
        bytes.push(u8::try_from(code).map_err(|_| BROKEN)?);
        rest = &escaped[length..];
    }
    bytes.extend_from_slice(rest.as_bytes());
    Ok(bytes)
}

/// Line ends are `\n` whatever the text has.
fn normalized(token: &str) -> Cow<'_, str> {
    match token.contains('\r') {
        true => Cow::Owned(token.replace("\r\n", "\n").replace('\r', "\n")),
        false => Cow::Borrowed(token),
    }
}

/// The text between the quotes, and whether it is raw.
fn unquoted(token: &str) -> (&str, bool) {
    let text = token.trim_start_matches(['r', 'R']);
    let raw = text.len() < token.len();
    let quotes = match text.len() >= 6 && (text.starts_with("\"\"\"") || text.starts_with("'''")) {
        true => 3,
        false => 1,
    };
    (&text[quotes..text.len() - quotes], raw)
}

/// The number of the character that an escape sequence stands for, and the sequence's length.
fn escape(text: &str) -> Result<(u32, usize), Fault> {
    let number = |from: usize, to: usize, radix| {
        let digits = text.get(from..to).ok_or(BROKEN)?;
        Ok((u32::from_str_radix(digits, radix).map_err(|_| BROKEN)?, to))
    };
    let simple = |character: char| Ok((character.into(), 1));
    match text.as_bytes().first().ok_or(BROKEN)? {
        b'a' => simple('\u{7}'),
        b'b' => simple('\u{8}'),
        b'f' => simple('\u{c}'),
        b'n' => simple('\n'),
        b'r' => simple('\r'),
        b't' => simple('\t'),
        b'v' => simple('\u{b}'),
        b'x' | b'X' => number(1, 3, 16),
        b'u' => number(1, 5, 16),
        b'U' => number(1, 9, 16),
        b'0'..=b'3' => number(0, 3, 8),
        byte @ (b'\\' | b'\'' | b'"' | b'`' | b'?') => simple(char::from(*byte)),
        _ => Err(BROKEN),
    }
}

/// An integer, decimal or after `0x`.
pub fn int(digits: &str, negative: bool) -> Option<i64> {
    let number = i128::from(unsigned(digits)?);
    i64::try_from(if negative { -number } else { number }).ok()
}

/// An integer with the suffix `u`.
pub fn uint(token: &str) -> Option<u64> {
    unsigned(&token[..token.len() - 1])
}

fn unsigned(digits: &str) -> Option<u64> {
    match digits.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).ok(),
        None => digits.parse().ok(),
    }
}

/// `None` for a number that is too large for a double.
pub fn double(token: &str) -> Option<f64> {
    token.parse().ok().filter(|number: &f64| number.is_finite())
}
