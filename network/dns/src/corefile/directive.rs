//! A line of a Corefile with its block, and the reading of its arguments.

use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use regex::{Regex, RegexBuilder};

use super::Zones;

/// Longest duration: sums of it with the clock cannot overflow.
const MAX_DURATION: Duration = Duration::from_secs(365 * 24 * 3600);
/// Greatest size of a compiled regular expression, in bytes.
const MAX_REGEX_SIZE: usize = 1 << 20;

/// The reason for which a Corefile is refused. Displayed behind `FILE:`.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{line}: {reason}")]
pub struct Fault {
    pub line: usize,
    pub reason: String,
}

/// A server block, a plug-in in it, or an option of that.
#[derive(Clone, Debug)]
pub struct Directive {
    pub line: usize,
    /// File and line of one that is imported, with a colon and a space; `line` is then that of the import.
    pub(super) origin: String,
    /// Name and arguments; never empty.
    pub(super) words: Vec<String>,
    pub block: Vec<Directive>,
}

impl Directive {
    pub fn name(&self) -> &str {
        &self.words[0]
    }

    pub fn words(&self) -> Vec<&str> {
        self.words.iter().map(String::as_str).collect()
    }

    pub fn arguments(&self) -> Vec<&str> {
        self.words().split_off(1)
    }

    pub fn fault(&self, reason: impl Display) -> Fault {
        Fault { line: self.line, reason: format!("{}{}: {reason}", self.origin, self.name()) }
    }

    /// The fault of a line that has none of the supported forms.
    pub fn expected(&self, forms: &str) -> Fault {
        let (origin, line) = (&self.origin, self.words.join(" "));
        let reason = format!("{origin}{line:?} is not supported; expected {forms}");
        Fault { line: self.line, reason }
    }

    pub fn without_block(&self) -> Result<(), Fault> {
        let refuse =
            |option: &Self| Err(option.expected(&format!("no options of {}", self.name())));
        self.block.first().map_or(Ok(()), refuse)
    }

    pub fn value<T: FromStr<Err: Display>>(&self, word: &str) -> Result<T, Fault> {
        word.parse().map_err(|error| self.fault(format_args!("cannot use {word:?}: {error}")))
    }

    pub fn duration(&self, word: &str) -> Result<Duration, Fault> {
        let duration = base::duration::parse(word).ok();
        duration.filter(|duration| *duration <= MAX_DURATION).ok_or_else(|| {
            self.fault(format_args!("{word:?} is not a duration such as 5s, of a year at most"))
        })
    }

    pub fn regex(&self, word: &str) -> Result<Regex, Fault> {
        let built = RegexBuilder::new(word).size_limit(MAX_REGEX_SIZE).build();
        built.map_err(|error| self.fault(error))
    }

    /// The zones of `words`, or `default` if there are none.
    pub fn zones(&self, words: &[&str], default: &Zones) -> Result<Zones, Fault> {
        match words {
            [] => Ok(default.clone()),
            _ => Zones::parse(words).map_err(|reason| self.fault(reason)),
        }
    }
}
