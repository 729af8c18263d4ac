//! The request paths that one path of an Ingress covers.

use std::sync::Arc;

use proxy_http::path::comparable;

use super::views;
use crate::edge::expression::{Expression, Steps};

/// Characters by which other controllers' regular expressions and globs are recognized.
const OPERATORS: &str = "()[]{}*+?|^$\\";

#[derive(Default)]
pub struct Pattern {
    /// A prefix has no slash at its end.
    text: String,
    kind: Kind,
    /// For `text` itself, the pattern wins over all that are not exact.
    is_exact: bool,
    /// Also covers the spellings that lenient backends take for the same: other case, a slash at the end.
    is_wide: bool,
    /// Among patterns that cover a path, the longest wins.
    pub length: usize,
    /// The path as it was written, if it has operators. `text` is then its literal start.
    written: Option<String>,
    /// Decides in place of `text`.
    expression: Option<Arc<Expression>>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
enum Kind {
    Exact,
    /// Whole segments.
    #[default]
    Prefix,
    /// Any text that begins so.
    Stem,
    /// A stem in which a dot stands for any byte.
    DottedStem,
}

/// Equal for patterns of which only one can be served.
#[derive(PartialEq, Eq, Hash)]
pub struct Identity(String, Kind, bool, usize);

impl Pattern {
    pub fn new(path: &views::Path) -> Self {
        let is_exact = path.path_type == "Exact";
        let mut text = comparable(&path.path);
        if !is_exact {
            text.truncate(text.trim_end_matches('/').len());
        }
        let kind = if is_exact { Kind::Exact } else { Kind::Prefix };
        Self { length: text.len(), text, kind, is_exact, ..Self::default() }
    }

    /// For a path with a restriction: covers all that its author may have meant, and all that it covers in
    /// ingress-nginx. There, a path of any type is an expression if `is_regex`.
    pub fn wide(path: &views::Path, is_regex: bool) -> Self {
        let plain = Self { is_wide: true, ..Self::new(path) };
        let is_location = path.path_type == "ImplementationSpecific";
        if has_operators(&path.path) && (is_regex || !plain.is_exact) {
            plain.into_stem(&path.path)
        } else if plain.text.len() <= 1 || !is_regex && !is_location {
            plain
        } else if path.path.ends_with('/') && !plain.is_exact {
            Self { length: plain.length + 1, ..plain }
        } else {
            Self { kind: if is_regex { Kind::DottedStem } else { Kind::Stem }, ..plain }
        }
    }

    fn into_stem(self, path: &str) -> Self {
        let (text, written) = (comparable(stem(path)), Some(path.to_owned()));
        Self { text, written, kind: Kind::Stem, is_exact: false, length: path.len(), ..self }
    }

    /// `expression` is compiled from the [`source`] of `path`.
    pub fn with_expression(self, path: &str, expression: Arc<Expression>) -> Self {
        Self { expression: Some(expression), ..self.into_stem(path) }
    }

    /// True if `other` has a restriction and names more of the path. An expression is long because of its
    /// operators, and would otherwise open `/app/admin` by `/app(/|$)(.*)`. A restriction also wins a tie,
    /// which ingress-nginx decides by the alphabet and not by age.
    pub fn yields_to(&self, other: &Self) -> bool {
        let is_tie = !self.is_wide && other.expression.is_some() && other.length == self.length;
        self.expression.is_some() && other.is_wide && (other.text.len() > self.text.len() || is_tie)
    }

    /// The match and its groups, of which a plain path has none. `None` if an expression does not match.
    pub fn groups<'a>(&self, path: &'a str) -> Option<Vec<&'a [u8]>> {
        let Some(expression) = &self.expression else { return Some(Vec::new()) };
        self.spellings(path).find_map(|one| expression.groups(one))
    }

    fn spellings<'a>(&self, path: &'a str) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        // In nginx, `$` also matches before a line break at the end.
        let shortened = path.strip_suffix(['/', '\n']).filter(|_| self.is_wide);
        [path].into_iter().chain(shortened).map(str::as_bytes)
    }

    pub fn is_exactly(&self, path: &str) -> bool {
        self.is_exact && self.covers_as(Kind::Exact, path)
    }

    pub fn covers(&self, path: &str, steps: &mut Steps) -> bool {
        match &self.expression {
            Some(expression) => {
                self.may_match(path)
                    && self.spellings(path).any(|one| expression.is_match(one, steps))
            }
            None => self.covers_as(self.kind, path) || self.is_exactly(path),
        }
    }

    /// Spares a request the steps of expressions for other paths.
    fn may_match(&self, path: &str) -> bool {
        // Without its last character, which `+` and a further operator make optional.
        let mut start = stem(self.written.as_deref().unwrap_or_default()).chars();
        start.next_back();
        let start = start.as_str().as_bytes();
        path.as_bytes().get(..start.len()).is_some_and(|own| own.eq_ignore_ascii_case(start))
    }

    fn covers_as(&self, kind: Kind, path: &str) -> bool {
        let is_trimmed = kind == Kind::Exact && self.is_wide;
        let text = if is_trimmed { self.text.trim_end_matches('/') } else { &self.text };
        let Some((start, rest)) = path.as_bytes().split_at_checked(text.len()) else {
            return false;
        };
        let may_follow = match kind {
            Kind::Exact => rest.is_empty() || self.is_wide && rest == b"/",
            Kind::Prefix => rest.is_empty() || rest.starts_with(b"/"),
            Kind::Stem | Kind::DottedStem => true,
        };
        let is_same = |(own, other): (u8, &u8)| {
            own == *other
                || self.is_wide && own.eq_ignore_ascii_case(other)
                || kind == Kind::DottedStem && own == b'.'
        };
        may_follow && text.bytes().zip(start).all(is_same)
    }

    pub fn identity(&self) -> Identity {
        let text = self.written.as_ref().unwrap_or(&self.text);
        Identity(text.clone(), self.kind, self.is_exact, self.length)
    }
}

/// A path with operators as nginx reads it: from the start, in bytes, and in either case.
pub fn source(path: &str) -> Option<String> {
    has_operators(path).then(|| format!("(?is)^{path}"))
}

pub fn has_operators(path: &str) -> bool {
    path.contains(|one: char| OPERATORS.contains(one))
}

/// The text with which every match of a regular expression begins.
pub fn stem(expression: &str) -> &str {
    if may_have_alternatives(expression) {
        return "";
    }
    let end = expression.find(|one: char| one == '.' || OPERATORS.contains(one));
    let (literal, rest) = expression.split_at(end.unwrap_or(expression.len()));
    let mut literal = literal.chars();
    if rest.starts_with(['?', '*', '{']) {
        literal.next_back(); // The operator makes it optional.
    }
    literal.as_str()
}

/// True if there is a `|` outside all groups, or one after a class whose end engines dispute.
fn may_have_alternatives(expression: &str) -> bool {
    let (mut depth, mut is_in_class, mut rest) = (0, false, expression.as_bytes());
    while let [byte, after @ ..] = rest {
        rest = after;
        match (byte, is_in_class) {
            (b'\\', _) => rest = rest.get(1..).unwrap_or_default(),
            (b'[', false) if !rest.starts_with(b"]") && !rest.starts_with(b"^]") => {
                is_in_class = true;
            }
            (b'[', _) => return rest.contains(&b'|'),
            (b']', true) => is_in_class = false,
            (b'(', false) => depth += 1,
            (b')', false) => depth -= 1,
            (b'|', false) if depth <= 0 => return true,
            _ => {}
        }
    }
    false
}
