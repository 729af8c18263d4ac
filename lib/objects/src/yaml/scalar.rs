//! YAML text of strings: plain, quoted, or as a block of lines.

use std::fmt::Write;

/// Words that YAML 1.1 takes for booleans or null, in any case of letters.
const RESERVED: [&str; 9] = ["false", "n", "no", "null", "off", "on", "true", "y", "yes"];

/// The text of a string value. A block's lines begin at `column`.
pub(super) fn value(text: &str, column: usize) -> String {
    if is_plain(text) {
        text.to_owned()
    } else if is_block(text) {
        block(text, column)
    } else {
        quoted(text)
    }
}

/// True if the string needs no quotes. Stricter than YAML: anything that begins with a digit or a
/// sign is quoted, since numbers, octals, times and sexagesimals differ between parsers.
fn is_plain(text: &str) -> bool {
    let bytes = text.as_bytes();
    let is_inner = |(index, byte): (usize, &u8)| match byte {
        b' ' | b':' => bytes.get(index + 1).is_some_and(|next| *next != b' '),
        b'_' | b'-' | b'.' | b'/' | b'@' | b'+' | b'=' | b',' | b';' | b'(' | b')' | b'$' => true,
        other => other.is_ascii_alphanumeric(),
    };
    bytes.first().is_some_and(|first| first.is_ascii_alphabetic() || *first == b'/')
        && bytes.iter().enumerate().all(is_inner)
        && !RESERVED.iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// True if the string can be a literal block: several lines of printable text without blanks at
/// their ends, and a first line that shows the block's column.
fn is_block(text: &str) -> bool {
    text.contains('\n')
        && !text.starts_with([' ', '\n'])
        && !text.contains(" \n")
        && !text.ends_with(' ')
        && text.chars().all(|letter| letter == '\n' || is_printable(letter))
}

fn block(text: &str, column: usize) -> String {
    let (chomping, lines) = match text.strip_suffix('\n') {
        None => ("-", text),
        Some(lines) if lines.ends_with('\n') => ("+", lines),
        Some(lines) => ("", lines),
    };
    let mut out = format!("|{chomping}");
    for line in lines.split('\n') {
        out.push('\n');
        if !line.is_empty() {
            out.extend(std::iter::repeat_n(' ', column));
            out.push_str(line);
        }
    }
    out
}

pub(super) fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for letter in text.chars() {
        match letter {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            '\r' => out.push_str("\\r"),
            letter if is_printable(letter) => out.push(letter),
            letter => {
                let code = u32::from(letter);
                match code {
                    0..=0xff => write!(out, "\\x{code:02x}"),
                    0x100..=0xffff => write!(out, "\\u{code:04x}"),
                    _ => write!(out, "\\U{code:08x}"),
                }
                .expect("writing to memory cannot fail");
            }
        }
    }
    out.push('"');
    out
}

/// True if YAML allows the character unescaped on a line. Line separators are excluded, and so is
/// the byte order mark.
fn is_printable(letter: char) -> bool {
    matches!(letter,
        ' '..='~' | '\u{a0}'..='\u{2027}' | '\u{202a}'..='\u{d7ff}' | '\u{e000}'..='\u{fefe}'
        | '\u{ff00}'..='\u{fffd}' | '\u{10000}'..='\u{10ffff}')
}
