//! The request paths that one path of an Ingress covers.

use regex::bytes::{Regex, RegexBuilder};

use super::path::comparable;
use super::views;

/// Characters by which other controllers' regular expressions and globs are recognized.
const OPERATORS: &str = "()[]{}*+?|^$\\";
/// Of a compiled expression, and of its cache.
pub const MAX_EXPRESSION_BYTES: usize = 1 << 20;

#[derive(Default)]
pub struct Pattern {
    /// A prefix has no slash at its end.
    text: String,
    kind: Kind,
    /// Also covers the spellings that lenient backends take for the same: other case, a slash at the end.
    is_wide: bool,
    /// Of the path as it was written.
    length: usize,
    /// Decides in place of `text`, which is then its literal start.
    expression: Option<Regex>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Kind {
    Exact,
    /// Whole segments.
    #[default]
    Prefix,
    /// Any text that begins so.
    Stem,
}

impl Pattern {
    pub fn new(path: &views::Path) -> Self {
        let kind = if path.path_type == "Exact" { Kind::Exact } else { Kind::Prefix };
        let mut text = comparable(&path.path);
        if kind == Kind::Prefix {
            text.truncate(text.trim_end_matches('/').len());
        }
        Self { length: text.len(), text, kind, is_wide: false, expression: None }
    }

    /// For a path with a restriction: covers all that its author may have meant.
    pub fn wide(path: &views::Path) -> Self {
        let plain = Self { is_wide: true, ..Self::new(path) };
        if plain.kind == Kind::Exact || !has_operators(&path.path) {
            return plain;
        }
        Self { text: comparable(stem(&path.path)), kind: Kind::Stem, ..plain }
    }

    /// Reads a path with operators as nginx does: from the start, in bytes, and in either case. `None` if
    /// it is no valid expression.
    pub fn into_expression(self, path: &str) -> Option<Self> {
        if !has_operators(path) {
            return Some(self);
        }
        let mut builder = RegexBuilder::new(&format!("^{path}"));
        builder.unicode(false).case_insensitive(true).dot_matches_new_line(true);
        builder.size_limit(MAX_EXPRESSION_BYTES).dfa_size_limit(MAX_EXPRESSION_BYTES);
        let (text, expression) = (comparable(stem(path)), Some(builder.build().ok()?));
        Some(Self { text, kind: Kind::Stem, length: path.len(), expression, ..self })
    }

    /// True if `other` has a restriction and names more of the path. An expression is long because of its
    /// operators, and would otherwise open `/app/admin` by `/app(/|$)(.*)`.
    pub fn yields_to(&self, other: &Self) -> bool {
        self.expression.is_some() && other.is_wide && other.text.len() > self.text.len()
    }

    /// The match and its groups, of which a plain path has none. `None` if an expression does not match.
    pub fn groups<'a>(&self, path: &'a str) -> Option<Vec<&'a [u8]>> {
        let Some(expression) = &self.expression else { return Some(Vec::new()) };
        let found = self.spellings(path).find_map(|one| expression.captures(one))?;
        Some(found.iter().map(|group| group.map_or(&[][..], |it| it.as_bytes())).collect())
    }

    fn spellings<'a>(&self, path: &'a str) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let without_slash = path.strip_suffix('/').filter(|_| self.is_wide);
        [path].into_iter().chain(without_slash).map(str::as_bytes)
    }

    /// Among patterns that cover a path, the highest wins.
    pub fn rank(&self) -> (bool, usize) {
        (self.kind == Kind::Exact, self.length)
    }

    pub fn covers(&self, path: &str) -> bool {
        if let Some(expression) = &self.expression {
            return self.spellings(path).any(|one| expression.is_match(one));
        }
        let text = match self.kind {
            Kind::Exact if self.is_wide => self.text.trim_end_matches('/'),
            Kind::Exact | Kind::Prefix | Kind::Stem => self.text.as_str(),
        };
        let Some((start, rest)) = path.split_at_checked(text.len()) else { return false };
        let may_follow = match self.kind {
            Kind::Exact => rest.is_empty() || self.is_wide && rest == "/",
            Kind::Prefix => rest.is_empty() || rest.starts_with('/'),
            Kind::Stem => true,
        };
        may_follow && (start == text || self.is_wide && start.eq_ignore_ascii_case(text))
    }

    /// True for the same path and type.
    pub fn repeats(&self, other: &Self) -> bool {
        let is_same_expression = match (&self.expression, &other.expression) {
            (Some(one), Some(two)) => one.as_str() == two.as_str(),
            _ => true,
        };
        (&self.text, self.kind, self.length) == (&other.text, other.kind, other.length)
            && is_same_expression
    }
}

fn has_operators(path: &str) -> bool {
    path.contains(|one: char| OPERATORS.contains(one))
}

/// The text with which every match of a regular expression begins.
fn stem(expression: &str) -> &str {
    let mut depth = 0;
    for byte in expression.bytes() {
        depth += i32::from(byte == b'(') - i32::from(byte == b')');
        if byte == b'|' && depth <= 0 {
            return "";
        }
    }
    let end = expression.find(|one: char| one == '.' || OPERATORS.contains(one));
    let (literal, rest) = expression.split_at(end.unwrap_or(expression.len()));
    let mut literal = literal.chars();
    if rest.starts_with(['?', '*', '{']) {
        literal.next_back(); // The operator makes it optional.
    }
    literal.as_str()
}
