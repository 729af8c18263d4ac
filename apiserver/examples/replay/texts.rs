//! Recorded texts: abbreviations, what stands for anything, and what is no part of the comparison.

use serde_json::Value;

/// Numbers of the recorded store follow these words.
const BEFORE_REVISIONS: [&str; 2] = ["current: ", "in record ("];

/// Replaces `<N times x>` by that text.
pub fn expand(text: &str) -> String {
    let Some((before, rest)) = text.split_once('<') else { return text.to_owned() };
    let long = rest.split_once('>').and_then(|(inner, after)| {
        let (count, repeated) = inner.split_once(" times ")?;
        Some(format!("{before}{}{}", repeated.repeat(count.parse().ok()?), expand(after)))
    });
    long.unwrap_or_else(|| format!("{before}<{}", expand(rest)))
}

pub fn expand_all(value: &mut Value) {
    match value {
        Value::String(text) => *text = expand(text),
        Value::Array(items) => items.iter_mut().for_each(expand_all),
        Value::Object(members) => {
            let expanded = std::mem::take(members).into_iter().map(|(key, mut value)| {
                expand_all(&mut value);
                (expand(&key), value)
            });
            *members = expanded.collect();
        }
        _ => {}
    }
}

/// The text of a `Warning` header.
pub fn warning(header: &str) -> Option<String> {
    let quoted = header.strip_prefix("299 - \"")?.strip_suffix('"')?;
    Some(quoted.replace("\\\"", "\"").replace("\\\\", "\\"))
}

/// Compares a text with a recorded one, in which `<word>` stands for anything. Returns what follows
/// the recorded text.
pub fn after<'t>(recorded: &str, text: &'t str) -> Option<&'t str> {
    let mut pieces = recorded.split('<').enumerate().map(|(index, piece)| match index {
        0 => piece,
        _ => piece.split_once('>').map_or(piece, |(_, after)| after),
    });
    let mut rest = text.strip_prefix(pieces.next().unwrap_or_default())?;
    for piece in pieces {
        if piece.is_empty() {
            return Some("");
        }
        rest = &rest[rest.find(piece)? + piece.len()..];
    }
    Some(rest)
}

/// True if a message says what the recorded one does. It may go on with a detail, such as the field.
pub fn says(recorded: &str, message: &str) -> bool {
    let message = without_go(message);
    after(&without_go(recorded), &message)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(": ") || rest.starts_with(" ("))
}

/// A message without what depends on Go's types or on the store: struct values, names of types and
/// source files, differences of structs, revisions.
fn without_go(message: &str) -> String {
    let mut text = match message.split_once("cannot unmarshal") {
        Some((before, _)) => before.to_owned(),
        None => message.to_owned(),
    };
    if let Some((before, rest)) = text.split_once(" in scheme \"") {
        text = format!("{before}{}", rest.split_once('"').map_or("", |(_, after)| after));
    }
    if let Some((before, _)) = text.split_once("is immutable after creation") {
        text = before.to_owned();
    }
    // The changed fields follow on lines of their own.
    if let Some((before, _)) = text.split_once('\n')
        && before.contains("may not change fields other than")
    {
        text = before.to_owned();
    }
    for words in BEFORE_REVISIONS {
        if let Some((before, rest)) = text.split_once(words) {
            let rest = rest.trim_start_matches(|letter: char| letter.is_ascii_digit());
            text = format!("{before}{words}{rest}");
        }
    }
    match text.split_once(" value: ") {
        Some((title, rest)) => format!("{title} value: {}", without_struct(rest)),
        None => text,
    }
}

/// The text after a value that is a struct, or that is nil in Go and empty elsewhere.
fn without_struct(text: &str) -> &str {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<Value>();
    let is_struct = match values.next() {
        Some(Ok(Value::Object(_) | Value::Null)) => true,
        Some(Ok(Value::Array(items))) => items.first().is_none_or(Value::is_object),
        // The patched object, which differs in its managed fields.
        Some(Ok(Value::String(text))) => text.starts_with("{\"apiVersion\""),
        _ => false,
    };
    if is_struct { &text[values.byte_offset()..] } else { text }
}
