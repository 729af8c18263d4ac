//! Search for paths in Rust sources, by patterns that rely on rustfmt.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use regex::Regex;

/// The functions of `objects::fields`, `values` and `checks` that take a path, with the positions of the arguments
/// that make it up.
const ACCESSORS: [(&str, &[usize]); 6] = [
    ("at at_mut ensure entry flag has items items_mut map number text text_or", &[1]),
    ("at_most each not_negative one_of optional_form required required_form", &[1]),
    ("annotations form_if_set labels selector within", &[1]),
    ("set_default", &[1, 2]),
    ("restore", &[2]),
    ("same_at", &[2]),
];

fn pattern(text: &str) -> Regex {
    Regex::new(text).unwrap()
}

/// The sources below `directory` without tests, programs for developers and comments, each with its path.
pub fn product_sources(root: &Path, directory: &str, found: &mut Vec<(String, String)>) {
    static TESTS: LazyLock<Regex> = LazyLock::new(|| {
        pattern(r"^(\..*|target|examples|field_paths|(.*_)?test(s|ing)?(\.rs)?)$")
    });
    for name in base::file::list(&root.join(directory)).unwrap() {
        let name = name.to_string_lossy();
        let path = format!("{directory}/{name}");
        if TESTS.is_match(&name) {
        } else if root.join(&path).is_dir() {
            product_sources(root, &path, found);
        } else if name.ends_with(".rs") {
            let text = fs::read_to_string(root.join(&path)).unwrap();
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let code = product.lines().filter(|line| !line.trim_start().starts_with("//"));
            found.push((path, code.collect::<Vec<_>>().join("\n")));
        }
    }
}

/// Literal paths in calls of the accessors that the source imports.
pub fn in_calls(source: &str) -> Vec<String> {
    static IMPORT: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"use (?:objects|crate)::fields::([^;]*);"));
    let imported: Vec<&str> = IMPORT
        .captures_iter(source)
        .flat_map(|import| import.extract::<1>().1[0].split(['{', ',', '}']).map(str::trim))
        .collect();
    let paths = source.match_indices('(').filter_map(|(open, _)| {
        let before = source[..open].trim_end_matches(is_in_name);
        let name = &source[before.len()..open];
        let is_ours =
            ["fields::", "values::", "checks::"].iter().any(|module| before.ends_with(module))
                || !before.ends_with(['.', ':']) && imported.contains(&name);
        let (_, positions) = is_ours.then(|| {
            ACCESSORS.iter().find(|(names, _)| names.split(' ').any(|known| known == name))
        })??;
        let arguments = arguments(&source[open + 1..]);
        let literals = positions
            .iter()
            .filter_map(|at| arguments.get(*at)?.strip_prefix('"')?.strip_suffix('"'));
        Some(literals.filter(|literal| !literal.is_empty()).collect::<Vec<_>>().join("."))
    });
    paths.filter(|path| !path.is_empty()).collect()
}

/// Chains of keys: `pod["spec"]["nodeName"]`. A key with a dot or a slash belongs to a map, and ends the chain.
pub fn in_keys(source: &str) -> Vec<String> {
    static KEYS: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"[A-Za-z0-9_)?\]]((?:\["[A-Za-z0-9$_-]+"\])+)"#));
    let chains = KEYS.captures_iter(source);
    chains.map(|chain| chain[1].trim_matches(['[', '"', ']']).replace("\"][\"", ".")).collect()
}

/// Literals that look like a path from the top of an object, wherever they stand: in a list, in the call of another
/// function, in an error.
pub fn in_literals(source: &str) -> Vec<String> {
    static PATH: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#""((?:spec|status|metadata)(?:\.[A-Za-z0-9]+)+)""#));
    PATH.captures_iter(source).map(|path| path[1].to_owned()).collect()
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// The arguments of the call whose opening parenthesis precedes `text`.
fn arguments(text: &str) -> Vec<&str> {
    let (mut arguments, mut start, mut depth) = (Vec::new(), 0, 0);
    for (at, letter) in text.char_indices() {
        match letter {
            '(' | '[' | '{' => depth += 1,
            ',' | ')' if depth == 0 => {
                arguments.push(text[start..at].trim());
                start = at + 1;
                if letter == ')' {
                    break;
                }
            }
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    arguments
}
