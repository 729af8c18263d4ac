//! Functions with regular expressions: `text.matches('^a+$')`. A literal pattern is read once.

use regex::Regex;

use super::strings::texts;
use super::{Function, function, pattern};
use crate::failure::Failure;
use crate::value::{Outcome, Value};

pub const FUNCTIONS: &[Function] = &[
    function(
        "matches",
        &["matches (string, string) bool", "matches_string string.(string) bool"],
        |args| with_pattern(args, matches_regex),
    ),
    function("find", &["string_find_string string.(string) string"], |args| {
        with_pattern(args, find_regex)
    }),
    function(
        "findAll",
        &[
            "string_find_all_string string.(string) list(string)",
            "string_find_all_string_int string.(string, int) list(string)",
        ],
        |args| with_pattern(args, find_all_regex),
    ),
];

/// A function's body for a precompiled regular expression; its other arguments keep
/// their places.
pub(crate) type WithRegex = for<'a> fn(&Regex, &[Value<'a>]) -> Outcome<'a>;

/// The same function for a literal pattern; `None` if it takes none.
pub(crate) fn regex_function(name: &str) -> Option<WithRegex> {
    match name {
        "matches" => Some(matches_regex),
        "find" => Some(find_regex),
        "findAll" => Some(find_all_regex),
        _ => None,
    }
}

fn with_pattern<'a>(args: &[Value<'a>], call: WithRegex) -> Outcome<'a> {
    let [Value::String(_), Value::String(pattern), ..] = args else {
        return Err(Failure::NoOverload);
    };
    call(&pattern::compile(pattern).map_err(Failure::new)?, args)
}

fn matches_regex<'a>(regex: &Regex, args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::String(text), _] => Ok(Value::Bool(regex.is_match(text))),
        _ => Err(Failure::NoOverload),
    }
}

fn find_regex<'a>(regex: &Regex, args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::String(text), _] => {
            let found = regex.find(text).map_or("", |found| found.as_str());
            Ok(Value::string(found.to_owned()))
        }
        _ => Err(Failure::NoOverload),
    }
}

fn find_all_regex<'a>(regex: &Regex, args: &[Value<'a>]) -> Outcome<'a> {
    let (text, limit) = match args {
        [Value::String(text), _] => (text, usize::MAX),
        // A negative limit is none.
        [Value::String(text), _, Value::Int(limit)] => {
            (text, usize::try_from(*limit).unwrap_or(usize::MAX))
        }
        _ => return Err(Failure::NoOverload),
    };
    texts(regex.find_iter(text).take(limit).map(|found| found.as_str()))
}
