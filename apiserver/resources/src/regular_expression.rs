//! Regular expressions in RE2's syntax, as Go's `regexp` reads them: patterns of schemas are written
//! for that.
//!
//! The `regex` crate has the same roots. What differs is rewritten before it compiles: `\d`, `\s` and
//! `\w` are ASCII, a `[` within a class and a `{` that begins no repetition are plain characters.

use regex::Regex;

/// A pattern that Go refuses too, with its message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error parsing regexp: {0}")]
pub struct SyntaxError(String);

/// Maximum count in `a{n}`, as in RE2.
const MAX_REPEAT: u32 = 1000;

/// Compiles a pattern. It matches anywhere in a text unless it is anchored.
pub fn compile(pattern: &str) -> Result<Regex, SyntaxError> {
    let mut rewriter = Rewriter { pattern, at: 0, out: String::with_capacity(pattern.len() + 8) };
    rewriter.rewrite()?;
    Regex::new(&rewriter.out).map_err(|error| reason(pattern, &error))
}

/// Go's message for an error of the crate, which reports the rest in words of its own.
fn reason(pattern: &str, error: &regex::Error) -> SyntaxError {
    let regex::Error::Syntax(text) = error else {
        return SyntaxError(format!("expression nests too deeply or is too large: `{pattern}`"));
    };
    let cause = text.rsplit("error: ").next().unwrap_or_default().trim();
    SyntaxError(match cause {
        "unclosed group" => format!("missing closing ): `{pattern}`"),
        "unopened group" => format!("unexpected ): `{pattern}`"),
        "repetition operator missing expression" => {
            let operator = pattern.find(['*', '+', '?']).map_or("", |at| &pattern[at..=at]);
            format!("missing argument to repetition operator: `{operator}`")
        }
        cause => format!("{cause}: `{pattern}`"),
    })
}

struct Rewriter<'a> {
    pattern: &'a str,
    at: usize,
    out: String,
}

impl<'a> Rewriter<'a> {
    fn rest(&self) -> &'a str {
        &self.pattern[self.at..]
    }

    fn next(&mut self) -> Option<char> {
        let letter = self.rest().chars().next()?;
        self.at += letter.len_utf8();
        Some(letter)
    }

    fn rewrite(&mut self) -> Result<(), SyntaxError> {
        while let Some(letter) = self.next() {
            match letter {
                '\\' => self.escape(false)?,
                '[' => self.class()?,
                '(' => self.group()?,
                '{' => self.repetition()?,
                other => self.out.push(other),
            }
        }
        Ok(())
    }

    /// After a `(`: look-around and the like are refused.
    fn group(&mut self) -> Result<(), SyntaxError> {
        self.out.push('(');
        let Some(flags) = self.rest().strip_prefix('?') else { return Ok(()) };
        let is_name = flags.starts_with("P<")
            || flags.strip_prefix('<').is_some_and(|name| !name.starts_with(['=', '!']));
        let end = flags.find(|letter: char| !matches!(letter, 'i' | 'm' | 's' | 'U' | '-'));
        let are_flags = end.is_some_and(|end| flags[end..].starts_with([':', ')']));
        if is_name || are_flags {
            return Ok(());
        }
        let shown: String = self.pattern[self.at - 1..].chars().take(3).collect();
        Err(SyntaxError(format!("invalid or unsupported Perl syntax: `{shown}`")))
    }

    /// After a `{`: a count such as `{2,5}`, or else a plain brace.
    fn repetition(&mut self) -> Result<(), SyntaxError> {
        let counts = self.rest().split_once('}').map_or("", |(counts, _)| counts);
        let (least, most) = counts.split_once(',').unwrap_or((counts, counts));
        let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        if least.is_empty() || !is_number(least) || !is_number(most) {
            self.out.push_str("\\{");
            return Ok(());
        }
        let is_too_many = |text: &str| {
            !text.is_empty() && !text.parse::<u32>().is_ok_and(|count| count <= MAX_REPEAT)
        };
        if is_too_many(least) || is_too_many(most) {
            return Err(SyntaxError(format!("invalid repeat count: `{{{counts}}}`")));
        }
        self.out.push('{');
        Ok(())
    }

    /// After a backslash.
    fn escape(&mut self, in_class: bool) -> Result<(), SyntaxError> {
        let begin = self.at - 1;
        let Some(letter) = self.next() else {
            return Err(SyntaxError("trailing backslash at end of expression: ``".into()));
        };
        let class = match letter {
            'd' | 'D' => "0-9",
            's' | 'S' => "\\t\\n\\f\\r ",
            'w' | 'W' => "0-9A-Za-z_",
            _ => "",
        };
        match letter {
            'd' | 's' | 'w' if in_class => self.out.push_str(class),
            'd' | 's' | 'w' => self.out.push_str(&format!("[{class}]")),
            'D' | 'S' | 'W' => self.out.push_str(&format!("[^{class}]")),
            'b' if !in_class => self.out.push_str("(?-u:\\b)"),
            'Q' if !in_class => {
                let (literal, _) = self.rest().split_once("\\E").unwrap_or((self.rest(), ""));
                self.out.push_str(&regex::escape(literal));
                self.at = (self.at + literal.len() + 2).min(self.pattern.len());
            }
            '0' => {
                let digits: String =
                    self.rest().chars().take(2).take_while(|digit| digit.is_digit(8)).collect();
                self.at += digits.len();
                let code = u32::from_str_radix(&digits, 8).unwrap_or(0);
                self.out.push_str(&format!("\\x{{{code:x}}}"));
            }
            'A' | 'B' | 'z' if !in_class => self.out.extend(['\\', letter]),
            'a' | 'f' | 'n' | 'r' | 't' | 'v' => self.out.extend(['\\', letter]),
            'p' | 'P' | 'x' => {
                let braces = self.rest().starts_with('{').then(|| self.rest().find('}')).flatten();
                let length = braces.map_or(0, |end| end + 1);
                self.out.extend(['\\', letter]);
                self.out.push_str(&self.rest()[..length]);
                self.at += length;
            }
            letter if letter.is_ascii() && !letter.is_ascii_alphanumeric() => {
                self.out.push_str(&regex::escape(letter.encode_utf8(&mut [0; 4])));
            }
            _ => {
                let shown = &self.pattern[begin..self.at];
                return Err(SyntaxError(format!("invalid escape sequence: `{shown}`")));
            }
        }
        Ok(())
    }

    /// After a `[`, up to its `]`.
    fn class(&mut self) -> Result<(), SyntaxError> {
        let begin = self.at - 1;
        self.out.push('[');
        if self.rest().starts_with('^') {
            self.at += 1;
            self.out.push('^');
        }
        let first = self.at;
        loop {
            let at = self.at;
            match self.next() {
                None => {
                    let shown = &self.pattern[begin..];
                    return Err(SyntaxError(format!("missing closing ]: `{shown}`")));
                }
                Some(']') if at > first => break,
                Some('\\') => self.escape(true)?,
                Some('[') if self.rest().starts_with(':') && self.rest().contains(":]") => {
                    let length = self.rest().find(":]").map_or(0, |end| end + 2);
                    self.out.push('[');
                    self.out.push_str(&self.pattern[self.at..self.at + length]);
                    self.at += length;
                }
                // Two of these are operators on sets in the crate's syntax.
                Some('-') if at == first => self.out.push_str("\\-"),
                Some('-') if self.rest().starts_with('-') => {
                    self.at += 1;
                    self.out.push_str("-\\-");
                }
                Some(letter @ (']' | '[' | '&' | '~')) => self.out.extend(['\\', letter]),
                Some(letter) => self.out.push(letter),
            }
        }
        self.out.push(']');
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn go_decides_what_matches() {
        for (pattern, text, wanted) in [
            ("b+", "abc", true),
            ("^[0-9]+%?$", "10%", true),
            (r"^\d+$", "٣", false),
            (r"^\w+$", "ä", false),
            (r"^[\w.-]+$", "a-b.c", true),
            (r"^[^\s]+$", "a b", false),
            ("a{b}", "a{b}", true),
            ("^a{2}$", "aa", true),
            ("^a{,2}$", "a{,2}", true),
            ("^[[]$", "[", true),
            ("^[]a]+$", "]a", true),
            ("^[a&&b]+$", "&", true),
            ("^[+--]$", ",", true),
            ("^[[:alpha:]_]+$", "a_", true),
            (r"^\Qa.b\E$", "a.b", true),
            (r"^\Qa.b\E$", "axb", false),
            (r"\/\-\_\<", "/-_<", true),
            (r"\bcat\b", "a cat", true),
            ("(?i)^yes$", "YES", true),
            ("(?P<year>[0-9]{4})", "in 2026", true),
            (r"^\p{L}+$", "äb", true),
            (r"^\0$", "\0", true),
        ] {
            let compiled = compile(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
            assert_eq!(compiled.is_match(text), wanted, "{pattern} {text}");
        }
    }

    #[test]
    fn faults_are_named_as_go_names_them() {
        for (pattern, message) in [
            ("([a-z", "missing closing ]: `[a-z`"),
            ("(", "missing closing ): `(`"),
            ("a)", "unexpected ): `a)`"),
            ("^(?!x).*$", "invalid or unsupported Perl syntax: `(?!`"),
            ("(?<=a)b", "invalid or unsupported Perl syntax: `(?<`"),
            ("*a", "missing argument to repetition operator: `*`"),
            (r"(a)\1", r"invalid escape sequence: `\1`"),
            (r"\q", r"invalid escape sequence: `\q`"),
            ("a\\", "trailing backslash at end of expression: ``"),
            ("a{1001}", "invalid repeat count: `{1001}`"),
        ] {
            let error = compile(pattern).expect_err(pattern).to_string();
            assert_eq!(error, format!("error parsing regexp: {message}"));
        }
    }
}
