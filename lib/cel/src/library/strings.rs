//! Texts: search, parts, replacement. Positions count characters.

use super::{Function, formatting, function, only_text};
use crate::failure::Failure;
use crate::value::{Outcome, Room, Value};

pub const FUNCTIONS: &[Function] = &[
    function("contains", &["contains_string string.(string) bool"], |args| {
        test(args, |text, part| text.contains(part))
    }),
    function("endsWith", &["ends_with_string string.(string) bool"], |args| {
        test(args, |text, part| text.ends_with(part))
    }),
    function("startsWith", &["starts_with_string string.(string) bool"], |args| {
        test(args, |text, part| text.starts_with(part))
    }),
    function("charAt", &["string_char_at_int string.(int) string"], char_at),
    function(
        "indexOf",
        &[
            "string_index_of_string string.(string) int",
            "string_index_of_string_int string.(string, int) int",
        ],
        index_of,
    ),
    function(
        "lastIndexOf",
        &[
            "string_last_index_of_string string.(string) int",
            "string_last_index_of_string_int string.(string, int) int",
        ],
        last_index_of,
    ),
    function("lowerAscii", &["string_lower_ascii string.() string"], |args| {
        map_text(args, str::to_ascii_lowercase)
    }),
    function("upperAscii", &["string_upper_ascii string.() string"], |args| {
        map_text(args, str::to_ascii_uppercase)
    }),
    function(
        "replace",
        &[
            "string_replace_string_string string.(string, string) string",
            "string_replace_string_string_int string.(string, string, int) string",
        ],
        replace,
    ),
    function(
        "split",
        &[
            "string_split_string string.(string) list(string)",
            "string_split_string_int string.(string, int) list(string)",
        ],
        split,
    ),
    function(
        "substring",
        &[
            "string_substring_int string.(int) string",
            "string_substring_int_int string.(int, int) string",
        ],
        substring,
    ),
    function("trim", &["string_trim string.() string"], |args| {
        map_text(args, |text| text.trim().to_owned())
    }),
    function(
        "join",
        &["list_join list(string).() string", "list_join_string list(string).(string) string"],
        join,
    ),
    function("strings.quote", &["strings_quote (string) string"], quote),
    function("format", &["string_format string.(list(dyn)) string"], formatting::format),
    function(
        "jsonpatch.escapeKey",
        &["string_jsonpatch_escapeKey_string (string) string"],
        escape_key,
    ),
];

/// Least number of bytes that a text in a list takes.
const OVERHEAD: usize = 8;

fn test<'a>(args: &[Value<'a>], test: impl Fn(&str, &str) -> bool) -> Outcome<'a> {
    match args {
        [Value::String(text), Value::String(part)] => Ok(Value::Bool(test(text, part))),
        _ => Err(Failure::NoOverload),
    }
}

/// A list of parts of a text.
pub(super) fn texts<'a, 'b>(parts: impl Iterator<Item = &'b str>) -> Outcome<'a> {
    let mut room = Room::default();
    let mut values = Vec::new();
    for part in parts {
        room.take(part.len() + OVERHEAD)?;
        values.push(Value::string(part.to_owned()));
    }
    Ok(Value::list(values))
}

fn out_of_range<'a>(index: i64) -> Outcome<'a> {
    Err(Failure::new(format!("index out of range: {index}")))
}

/// The byte offset of a character; that of the end if there are as many characters.
fn offset(text: &str, index: i64) -> Option<usize> {
    let index = usize::try_from(index).ok()?;
    let ends = text.char_indices().map(|(offset, _)| offset).chain([text.len()]);
    ends.clone().nth(index)
}

fn char_at<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::String(text), Value::Int(index)] = args else { return Err(Failure::NoOverload) };
    match offset(text, *index) {
        Some(start) => {
            let character = text[start..].chars().next();
            Ok(Value::string(character.map(String::from).unwrap_or_default()))
        }
        None => out_of_range(*index),
    }
}

/// Number of characters before a byte offset.
fn position<'a>(text: &str, offset: Option<usize>) -> Outcome<'a> {
    Ok(Value::Int(offset.map_or(-1, |offset| text[..offset].chars().count() as i64)))
}

fn index_of<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (text, part, start) = match args {
        [Value::String(text), Value::String(part)] => (text, part, 0),
        [Value::String(text), Value::String(part), Value::Int(start)] => (text, part, *start),
        _ => return Err(Failure::NoOverload),
    };
    if start < 0 {
        return out_of_range(start);
    }
    match offset(text, start) {
        Some(start) => position(text, text[start..].find(&**part).map(|found| start + found)),
        None if part.is_empty() => position(text, Some(text.len())),
        None => position(text, None),
    }
}

fn last_index_of<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (text, part, last) = match args {
        [Value::String(text), Value::String(part)] => (text, part, None),
        [Value::String(text), Value::String(part), Value::Int(last)] => (text, part, Some(*last)),
        _ => return Err(Failure::NoOverload),
    };
    let Some(last) = last else { return position(text, text.rfind(&**part)) };
    if last < 0 {
        return out_of_range(last);
    }
    match offset(text, last) {
        None if part.is_empty() => position(text, Some(text.len())),
        Some(last) if last < text.len() || part.is_empty() => {
            // What starts at `last` or before ends here or before.
            let mut end = (last + part.len()).min(text.len());
            while !text.is_char_boundary(end) {
                end -= 1;
            }
            position(text, text[..end].rfind(&**part))
        }
        _ => position(text, None),
    }
}

fn map_text<'a>(args: &[Value<'a>], map: impl Fn(&str) -> String) -> Outcome<'a> {
    Ok(Value::string(map(only_text(args)?)))
}

/// A key of a JSON pointer.
fn escape_key<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    map_text(args, |text| text.replace('~', "~0").replace('/', "~1"))
}

fn replace<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (text, old, new, limit) = match args {
        [Value::String(text), Value::String(old), Value::String(new)] => (text, old, new, -1),
        [Value::String(text), Value::String(old), Value::String(new), Value::Int(limit)] => {
            (text, old, new, *limit)
        }
        _ => return Err(Failure::NoOverload),
    };
    // A negative limit is none.
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let count = text.matches(&**old).take(limit).count();
    Room::default().take(text.len().saturating_add(count.saturating_mul(new.len())))?;
    Ok(Value::string(text.replacen(&**old, new, limit)))
}

fn split<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (text, separator, limit) = match args {
        [Value::String(text), Value::String(separator)] => (text, separator, usize::MAX),
        [Value::String(text), Value::String(separator), Value::Int(limit)] => {
            (text, separator, usize::try_from(*limit).unwrap_or(usize::MAX))
        }
        _ => return Err(Failure::NoOverload),
    };
    if limit == 0 {
        return Ok(Value::list(Vec::new()));
    }
    if !separator.is_empty() {
        return texts(text.splitn(limit, &**separator));
    }
    // Without a separator, each character is a part; the last one has the rest.
    let mut rest: &str = text;
    let mut parts = Vec::new();
    while let Some(first) = rest.chars().next().filter(|_| parts.len() + 1 < limit) {
        let (part, after) = rest.split_at(first.len_utf8());
        parts.push(part);
        rest = after;
    }
    if !rest.is_empty() {
        parts.push(rest);
    }
    texts(parts.into_iter())
}

fn substring<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (text, start, end) = match args {
        [Value::String(text), Value::Int(start)] => (text, *start, None),
        [Value::String(text), Value::Int(start), Value::Int(end)] => (text, *start, Some(*end)),
        _ => return Err(Failure::NoOverload),
    };
    if let Some(end) = end.filter(|end| start > *end) {
        let message = format!("invalid substring range. start: {start}, end: {end}");
        return Err(Failure::new(message));
    }
    let Some(from) = offset(text, start) else { return out_of_range(start) };
    let to = match end {
        None => text.len(),
        Some(end) => match offset(text, end) {
            Some(to) => to,
            None => return out_of_range(end),
        },
    };
    Ok(Value::string(text[from..to].to_owned()))
}

fn join<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let (list, separator) = match args {
        [Value::List(list)] => (list, ""),
        [Value::List(list), Value::String(separator)] => (list, &**separator),
        _ => return Err(Failure::NoOverload),
    };
    let (mut text, mut room) = (String::new(), Room::default());
    for (index, item) in list.iter().enumerate() {
        match item? {
            Value::String(part) => {
                room.take(separator.len() + part.len())?;
                text.push_str(if index > 0 { separator } else { "" });
                text.push_str(&part);
            }
            other => return Err(Failure::new(format!("join: invalid input: {other}"))),
        }
    }
    Ok(Value::string(text))
}

fn quote<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    map_text(args, |text| {
        let mut quoted = String::with_capacity(text.len() + 2);
        quoted.push('"');
        for character in text.chars() {
            match character {
                '\u{7}' => quoted.push_str("\\a"),
                '\u{8}' => quoted.push_str("\\b"),
                '\u{c}' => quoted.push_str("\\f"),
                '\n' => quoted.push_str("\\n"),
                '\r' => quoted.push_str("\\r"),
                '\t' => quoted.push_str("\\t"),
                '\u{b}' => quoted.push_str("\\v"),
                '\\' => quoted.push_str("\\\\"),
                '"' => quoted.push_str("\\\""),
                character => quoted.push(character),
            }
        }
        quoted.push('"');
        quoted
    })
}
