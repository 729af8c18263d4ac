//! Tokens of a text.
//!
//! A token is the longest that matches. Where none does, the error quotes what was the beginning of
//! one and the character that ended it, and reading goes on behind that, as the parser of cel-go
//! does.

use super::token::{Kind, Token};

/// A part of the text that is no token.
#[derive(Debug, PartialEq, Eq)]
pub struct Unknown {
    pub start: u32,
    pub end: u32,
}

/// A scanned prefix of the input: a token, or the beginning of one that a character or the end broke.
enum Match {
    Token(Kind, usize),
    Broken(usize),
}

/// The last token is `Kind::End`.
pub fn tokens(source: &str) -> (Vec<Token>, Vec<Unknown>) {
    let mut tokens = Vec::new();
    let mut unknown = Vec::new();
    let mut at = 0;
    loop {
        at += blank(&source[at..]);
        if at == source.len() {
            let end = offset(at);
            tokens.push(Token { kind: Kind::End, start: end, end });
            return (tokens, unknown);
        }
        let start = offset(at);
        match next(&source[at..]) {
            Match::Token(kind, length) => {
                at += length;
                tokens.push(Token { kind, start, end: offset(at) });
            }
            Match::Broken(length) => {
                at += length;
                at += source[at..].chars().next().map_or(0, char::len_utf8);
                unknown.push(Unknown { start, end: offset(at) });
            }
        }
    }
}

/// Texts are at most 100,000 characters long.
fn offset(at: usize) -> u32 {
    u32::try_from(at).expect("the length of a text is checked before it is read")
}

/// Length of blanks and comments.
fn blank(rest: &str) -> usize {
    let mut at = 0;
    loop {
        let text = rest[at..].trim_start_matches(['\t', ' ', '\r', '\n', '\u{c}']);
        at = rest.len() - text.len();
        if !text.starts_with("//") {
            return at;
        }
        at += text.find('\n').unwrap_or(text.len());
    }
}

fn next(rest: &str) -> Match {
    let bytes = rest.as_bytes();
    let second = bytes.get(1).copied();
    let one = |kind| Match::Token(kind, 1);
    let pair = |wanted, kind| match second == Some(wanted) {
        true => Match::Token(kind, 2),
        false => Match::Broken(1),
    };
    let one_or_two = |short, long| match second == Some(b'=') {
        true => Match::Token(long, 2),
        false => Match::Token(short, 1),
    };
    match bytes[0] {
        b'=' => pair(b'=', Kind::Equals),
        b'&' => pair(b'&', Kind::And),
        b'|' => pair(b'|', Kind::Or),
        b'!' => one_or_two(Kind::Not, Kind::NotEquals),
        b'<' => one_or_two(Kind::Less, Kind::LessEquals),
        b'>' => one_or_two(Kind::Greater, Kind::GreaterEquals),
        b'[' => one(Kind::OpenBracket),
        b']' => one(Kind::CloseBracket),
        b'{' => one(Kind::OpenBrace),
        b'}' => one(Kind::CloseBrace),
        b'(' => one(Kind::OpenParen),
        b')' => one(Kind::CloseParen),
        b',' => one(Kind::Comma),
        b'-' => one(Kind::Minus),
        b'?' => one(Kind::Question),
        b':' => one(Kind::Colon),
        b'+' => one(Kind::Plus),
        b'*' => one(Kind::Star),
        b'/' => one(Kind::Slash),
        b'%' => one(Kind::Percent),
        b'.' if second.is_some_and(|byte| byte.is_ascii_digit()) => number(bytes),
        b'.' => one(Kind::Dot),
        b'0'..=b'9' => number(bytes),
        b'"' | b'\'' => string(rest, 0, Kind::String),
        b'`' => escaped(bytes),
        b'a'..=b'z' | b'A'..=b'Z' | b'_' => word(rest),
        _ => Match::Broken(0),
    }
}

fn digits(bytes: &[u8]) -> usize {
    bytes.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

fn number(bytes: &[u8]) -> Match {
    let unsigned = |length: usize| match bytes.get(length) {
        Some(b'u' | b'U') => Match::Token(Kind::Uint, length + 1),
        _ => Match::Token(Kind::Int, length),
    };
    if bytes.starts_with(b"0x") {
        let hex = bytes[2..].iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
        if hex > 0 {
            return unsigned(2 + hex);
        }
    }
    let whole = digits(bytes);
    let mut length = whole;
    if bytes.get(length) == Some(&b'.') {
        let fraction = digits(&bytes[length + 1..]);
        length += if fraction > 0 { 1 + fraction } else { 0 };
    }
    if let Some(b'e' | b'E') = bytes.get(length) {
        let sign = usize::from(matches!(bytes.get(length + 1), Some(b'+' | b'-')));
        let exponent = digits(&bytes[(length + 1 + sign).min(bytes.len())..]);
        length += if exponent > 0 { 1 + sign + exponent } else { 0 };
    }
    if length > whole { Match::Token(Kind::Float, length) } else { unsigned(whole) }
}

/// An identifier, a keyword, or the prefix of a raw string or of bytes.
fn word(rest: &str) -> Match {
    let length =
        rest.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'_').count();
    let prefix = &rest[..length];
    let quoted = matches!(rest.as_bytes().get(length), Some(b'"' | b'\''));
    if quoted {
        let kind = match prefix {
            "r" | "R" => Some(Kind::String),
            "b" | "B" | "br" | "bR" | "Br" | "BR" => Some(Kind::Bytes),
            _ => None,
        };
        // An unfinished string leaves its prefix as an identifier.
        if let Some(Match::Token(kind, length)) = kind.map(|kind| string(rest, length, kind)) {
            return Match::Token(kind, length);
        }
    }
    let kind = match prefix {
        "in" => Kind::In,
        "true" => Kind::True,
        "false" => Kind::False,
        "null" => Kind::Null,
        _ => Kind::Identifier,
    };
    Match::Token(kind, length)
}

fn escaped(bytes: &[u8]) -> Match {
    let allowed = |byte: &&u8| {
        byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-' | b'/' | b' ')
    };
    let length = 1 + bytes[1..].iter().take_while(allowed).count();
    match bytes.get(length) {
        Some(b'`') if length > 1 => Match::Token(Kind::Escaped, length + 1),
        _ => Match::Broken(length),
    }
}

/// A string whose quote stands behind a prefix of `prefix` bytes.
fn string(rest: &str, prefix: usize, kind: Kind) -> Match {
    let raw = rest[..prefix].contains(['r', 'R']);
    let text = &rest[prefix..];
    let quote = &text[..1];
    let triple = match quote {
        "\"" => "\"\"\"",
        _ => "'''",
    };
    let long = text.starts_with(triple).then(|| body(text, 3, triple, raw));
    if let Some(Ok(length)) = long {
        return Match::Token(kind, prefix + length);
    }
    match (body(text, 1, quote, raw), long) {
        (Ok(length), _) => Match::Token(kind, prefix + length),
        (Err(short), Some(Err(long))) => Match::Broken(prefix + short.max(long)),
        (Err(short), _) => Match::Broken(prefix + short),
    }
}

/// Length up to and with the closing quote, or up to what cannot stand in a string.
fn body(text: &str, open: usize, close: &str, raw: bool) -> Result<usize, usize> {
    let bytes = text.as_bytes();
    let mut at = open;
    loop {
        match bytes.get(at) {
            None => return Err(at),
            Some(_) if text[at..].starts_with(close) => return Ok(at + close.len()),
            Some(b'\n' | b'\r') if close.len() == 1 => return Err(at),
            Some(b'\\') if !raw => {
                at += 1 + escape(&bytes[at + 1..]).map_err(|good| at + 1 + good)?
            }
            Some(_) => at += text[at..].chars().next().map_or(1, char::len_utf8),
        }
    }
}

/// Length of an escape sequence behind its backslash, or of its valid part.
fn escape(bytes: &[u8]) -> Result<usize, usize> {
    let all = |count: usize, valid: fn(&u8) -> bool| {
        let good = bytes.iter().skip(1).take(count).take_while(|byte| valid(byte)).count();
        if good == count { Ok(1 + count) } else { Err(1 + good) }
    };
    match bytes.first() {
        Some(b'a' | b'b' | b'f' | b'n' | b'r' | b't' | b'v') => Ok(1),
        Some(b'"' | b'\'' | b'\\' | b'?' | b'`') => Ok(1),
        Some(b'x' | b'X') => all(2, u8::is_ascii_hexdigit),
        Some(b'u') => all(4, u8::is_ascii_hexdigit),
        Some(b'U') => all(8, u8::is_ascii_hexdigit),
        Some(b'0'..=b'3') => all(2, |byte| matches!(byte, b'0'..=b'7')),
        _ => Err(0),
    }
}
