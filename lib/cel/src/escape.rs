//! Names of fields in expressions: identifiers, in which Kubernetes escapes what cannot stand there.

use std::borrow::Cow;

const KEYWORDS: [&str; 21] = [
    "true",
    "false",
    "null",
    "in",
    "as",
    "break",
    "const",
    "continue",
    "else",
    "for",
    "function",
    "if",
    "import",
    "let",
    "loop",
    "package",
    "namespace",
    "return",
    "var",
    "void",
    "while",
];

const ESCAPES: [(&str, &str); 4] =
    [("__", "underscores"), (".", "dot"), ("-", "dash"), ("/", "slash")];

pub(crate) fn is_keyword(name: &str) -> bool {
    KEYWORDS.contains(&name)
}

/// A field that an expression names.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub identifier: Box<str>,
    /// The name in JSON; `None` if the identifier has an unknown escape.
    pub name: Option<Box<str>>,
}

impl Member {
    pub fn new(identifier: &str) -> Self {
        let name = unescape(identifier).map(|name| name.as_ref().into());
        Self { identifier: identifier.into(), name }
    }
}

/// The identifier for a field; `None` if expressions cannot name it.
pub fn escape(name: &str) -> Option<Cow<'_, str>> {
    if name.is_empty() || name.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    if is_keyword(name) {
        return Some(Cow::Owned(format!("__{name}__")));
    }
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-./".contains(&byte);
    if !name.bytes().all(allowed) {
        return None;
    }
    if !name.contains(['-', '.', '/']) && !name.contains("__") {
        return Some(Cow::Borrowed(name));
    }
    let mut escaped = String::with_capacity(name.len() + 16);
    let mut rest = name;
    while let Some(first) = rest.chars().next() {
        let found = ESCAPES.iter().find(|(text, _)| rest.starts_with(text));
        match found {
            Some((text, word)) => {
                escaped.extend(["__", word, "__"]);
                rest = &rest[text.len()..];
            }
            None => {
                escaped.push(first);
                rest = &rest[first.len_utf8()..];
            }
        }
    }
    Some(Cow::Owned(escaped))
}

/// The field of an identifier; `None` if the identifier has an unknown escape.
pub fn unescape(identifier: &str) -> Option<Cow<'_, str>> {
    if !identifier.contains("__") {
        return Some(Cow::Borrowed(identifier));
    }
    let mut name = String::with_capacity(identifier.len());
    let mut rest = identifier;
    while let Some((before, after)) = rest.split_once("__") {
        // An escape has a word without underscores between two pairs of them.
        let word = after.split('_').next().unwrap_or_default();
        if word.is_empty() || !after[word.len()..].starts_with("__") {
            name.push_str(before);
            name.push('_');
            rest = &rest[before.len() + 1..];
            continue;
        }
        let text = match ESCAPES.iter().find(|(_, escape)| *escape == word) {
            Some((text, _)) => text,
            None if is_keyword(word) && identifier.len() == word.len() + 4 => word,
            None => return None,
        };
        name.push_str(before);
        name.push_str(text);
        rest = &after[word.len() + 2..];
    }
    name.push_str(rest);
    Some(Cow::Owned(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_escaped_and_back() {
        let cases = [
            ("a", "a"),
            ("namespace", "__namespace__"),
            ("a-b", "a__dash__b"),
            ("a.b/c", "a__dot__b__slash__c"),
            ("a__b", "a__underscores__b"),
            ("a_b", "a_b"),
            ("_", "_"),
            ("x___y", "x__underscores___y"),
            ("ifs", "ifs"),
        ];
        for (name, identifier) in cases {
            assert_eq!(escape(name).as_deref(), Some(identifier), "{name}");
            assert_eq!(unescape(identifier).as_deref(), Some(name), "{identifier}");
        }
        for name in ["", "1a", "a b", "ä", "a$"] {
            assert_eq!(escape(name), None, "{name}");
        }
        for identifier in ["a__odd__b", "a__if__"] {
            assert_eq!(unescape(identifier), None, "{identifier}");
        }
    }
}
