//! Scanner that splits a stream of JSON values, which may still be arriving.

use serde::de::IgnoredAny;
use serde_json::Deserializer;

/// Result of [`scan`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Scan {
    /// A complete value at this range.
    Value(std::ops::Range<usize>),
    /// Only white space.
    Nothing,
    /// An incomplete value.
    Unfinished,
    /// Invalid JSON, with the error text of Go's `encoding/json`.
    Syntax(String),
}

/// Scans the first value of `buffer`. A number at the very end counts as complete.
pub(super) fn scan(buffer: &[u8]) -> Scan {
    let Some(start) = buffer.iter().position(|byte| !byte.is_ascii_whitespace()) else {
        return Scan::Nothing;
    };
    let mut values = Deserializer::from_slice(&buffer[start..]).into_iter::<IgnoredAny>();
    match values.next() {
        None => Scan::Nothing,
        Some(Ok(_)) => Scan::Value(start..start + values.byte_offset()),
        Some(Err(error)) if error.is_eof() => Scan::Unfinished,
        Some(Err(error)) => Scan::Syntax(go_error_text(&buffer[start..], &error)),
    }
}

/// Error for a body that ends inside a value.
pub(super) const UNFINISHED: &str = "unexpected EOF";

/// Beginnings of serde_json's error texts, each with Go's words for that place.
const PLACES: [(&str, &str); 7] = [
    ("key must be a string", "looking for beginning of object key string"),
    ("expected `:`", "after object key"),
    ("expected `,` or `}`", "after object key:value pair"),
    ("expected `,` or `]`", "after array element"),
    ("invalid escape", "in string escape code"),
    ("control character", "in string literal"),
    ("invalid number", "in numeric literal"),
];

fn go_error_text(text: &[u8], error: &serde_json::Error) -> String {
    let expected = error.to_string();
    let known = PLACES.iter().find(|(start, _)| expected.starts_with(*start));
    let place = known.map_or("looking for beginning of value", |(_, place)| *place);
    let line = text.split(|byte| *byte == b'\n').nth(error.line().saturating_sub(1));
    let at = error.column().saturating_sub(1);
    let rest = String::from_utf8_lossy(line.and_then(|line| line.get(at..)).unwrap_or_default());
    match rest.chars().next() {
        Some('\'') => format!("invalid character '\\'' {place}"),
        Some(character) => format!("invalid character '{character}' {place}"),
        None => format!("invalid character '\\n' {place}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_scanned_one_by_one() {
        let cases: [(&str, Scan); 8] = [
            ("", Scan::Nothing),
            (" \r\n\t", Scan::Nothing),
            ("{}", Scan::Value(0..2)),
            (" {\"a\":[1,{}]} {}", Scan::Value(1..13)),
            ("{\"a\":1}{\"a\":2}", Scan::Value(0..7)),
            ("{\"a\"", Scan::Unfinished),
            ("[1,", Scan::Unfinished),
            ("\"abc", Scan::Unfinished),
        ];
        for (text, expected) in cases {
            assert_eq!(scan(text.as_bytes()), expected, "{text}");
        }
    }

    #[test]
    fn invalid_json_is_refused_with_gos_texts() {
        let cases = [
            ("{key", "invalid character 'k' looking for beginning of object key string"),
            ("{\"a\" 1}", "invalid character '1' after object key"),
            ("{\"a\":1 \"b\"", "invalid character '\"' after object key:value pair"),
            ("[1 2]", "invalid character '2' after array element"),
            ("garbage", "invalid character 'g' looking for beginning of value"),
            ("{\"a\":'x'}", "invalid character '\\'' looking for beginning of value"),
        ];
        for (text, expected) in cases {
            assert_eq!(scan(text.as_bytes()), Scan::Syntax(expected.to_owned()), "{text}");
        }
    }
}
