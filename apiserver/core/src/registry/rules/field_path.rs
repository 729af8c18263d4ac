//! The `fieldPath` of a rule: `.a.b` or `.labels['x.y']`.

use serde_json::Value;

/// The path as errors show it; `None` unless it leads to a field of `schema`.
pub fn resolve(mut path: &str, mut schema: &Value) -> Option<String> {
    let mut shown = String::new();
    while !path.is_empty() {
        let (name, rest) = step(path)?;
        path = rest;
        if let Some(properties) = schema.get("properties") {
            schema = properties.get(&name)?;
            let dot = if shown.is_empty() { "" } else { "." };
            shown.extend([dot, &name]);
        } else {
            schema = schema.get("additionalProperties")?;
            shown.extend(["[", &name, "]"]);
        }
    }
    Some(shown)
}

/// The first name of a path, and the rest.
fn step(path: &str) -> Option<(String, &str)> {
    if let Some(path) = path.strip_prefix('.') {
        let (name, rest) = path.split_at(path.find(['.', '[', ']']).unwrap_or(path.len()));
        return (!name.is_empty()).then(|| (name.to_owned(), rest));
    }
    let mut letters = path.strip_prefix("['")?.chars();
    let mut name = String::new();
    loop {
        name.push(match letters.next()? {
            '\'' => return Some((name, letters.as_str().strip_prefix(']')?)),
            '\\' => char::from(b"\x07\x08\x0c\n\r\t\x0b'\\"["abfnrtv'\\".find(letters.next()?)?]),
            letter => letter,
        });
    }
}
