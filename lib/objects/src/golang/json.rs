//! Errors of Go's JSON decoder.

use serde_json::error::Category;

/// The text that Go has for an error of serde about `text`.
pub fn json_fault(text: &str, error: &serde_json::Error) -> String {
    if error.classify() == Category::Eof {
        return "unexpected end of JSON input".to_owned();
    }
    let message = error.to_string();
    let found = letter_at(text, error.line(), error.column());
    let context = match message.split(" at line ").next().unwrap_or_default() {
        "expected value" | "expected ident" => "looking for beginning of value",
        "expected `,` or `}`" => "after object key:value pair",
        "expected `,` or `]`" => "after array element",
        "expected `:`" => "after object key",
        "key must be a string" => "looking for beginning of object key string",
        "trailing comma" if found == Some('}') => "looking for beginning of object key string",
        "trailing comma" => "looking for beginning of value",
        "trailing characters" => "after top-level value",
        _ => return message,
    };
    match found {
        Some(found) => format!("invalid character {found:?} {context}"),
        None => message,
    }
}

/// The letter at a line and a column in bytes, both from 1.
fn letter_at(text: &str, line: usize, column: usize) -> Option<char> {
    let line = text.split('\n').nth(line.checked_sub(1)?)?;
    line.get(column.checked_sub(1)?..)?.chars().next()
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn errors_read_as_gos() {
        let rows = [
            ("", "unexpected end of JSON input"),
            ("{\"a\":", "unexpected end of JSON input"),
            ("x", "invalid character 'x' looking for beginning of value"),
            ("{\"a\": 1 2}", "invalid character '2' after object key:value pair"),
            ("[1 2]", "invalid character '2' after array element"),
            ("{\"a\" 1}", "invalid character '1' after object key"),
            ("{\n1: 2}", "invalid character '1' looking for beginning of object key string"),
            ("{\"a\": 1,}", "invalid character '}' looking for beginning of object key string"),
            ("1 x", "invalid character 'x' after top-level value"),
        ];
        for (text, expected) in rows {
            let error = serde_json::from_str::<Value>(text).expect_err("malformed");
            assert_eq!(json_fault(text, &error), expected, "{text}: {error}");
        }
    }
}
