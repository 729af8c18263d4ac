//! Errors of expressions, as callers get them.

use std::fmt;

use base::order::Order;

use crate::failure::Failure;
use crate::syntax::parser::Fault;

/// Greatest number of errors that are shown of one expression.
const MAX_SHOWN: usize = 100;

/// Length in bytes up to which the line of an error is shown.
const MAX_LINE: usize = 16_384;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The expression does not compile. Upstream writes `compilation failed: ` before this.
    Invalid(Vec<Issue>),
    /// A part of the expression that is computed once fails. Upstream writes `program instantiation
    /// failed: ` before this.
    Constant(String),
    /// An operator, function or macro gets arguments of types that it does not take.
    NoOverload(String),
    /// The evaluation fails for another reason.
    Evaluation(String),
    /// The evaluation costs more than it may.
    CostLimit,
}

/// An error at a place of the expression.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issue {
    /// From 1; -1 with column 0 for an error of the whole expression.
    pub line: i64,
    /// From 1, in characters.
    pub column: i64,
    pub message: String,
    /// The line of the expression, unless it is too long.
    source: Option<String>,
}

impl Error {
    pub(crate) fn invalid(source: &str, faults: Vec<Fault>) -> Self {
        let mut issues: Vec<Issue> =
            faults.into_iter().map(|fault| Issue::new(source, fault)).collect();
        issues.order_by_key(|issue| (issue.line, issue.column));
        Error::Invalid(issues)
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::OverBudget => Error::CostLimit,
            Failure::NoOverload | Failure::Mismatch(_) => Error::NoOverload(failure.to_string()),
            Failure::Other(_) => Error::Evaluation(failure.to_string()),
        }
    }
}

impl Issue {
    fn new(source: &str, fault: Fault) -> Self {
        let Some(at) = fault.at else {
            return Self { line: -1, column: 0, message: fault.message, source: None };
        };
        let before = &source[..at as usize];
        let start = before.rfind('\n').map_or(0, |end| end + 1);
        let text = source[start..].split('\n').next().unwrap_or_default();
        Self {
            line: before.matches('\n').count() as i64 + 1,
            column: source[start..at as usize].chars().count() as i64 + 1,
            message: fault.message,
            source: (text.len() <= MAX_LINE).then(|| text.replace('\t', " ")),
        }
    }
}

/// `ERROR: <input>:1:5: …`, the line, and a mark below the place.
impl fmt::Display for Issue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ERROR: <input>:{}:{}: {}", self.line, self.column, self.message)?;
        let Some(source) = &self.source else { return Ok(()) };
        write!(f, "\n | {source}\n | ")?;
        let column = usize::try_from(self.column - 1).unwrap_or(0);
        // Characters beyond ASCII are taken to be wide.
        for character in source.chars().take(column) {
            f.write_str(if character.is_ascii() { "." } else { "\u{ff0e}" })?;
        }
        let marked = source.chars().nth(column).is_none_or(|character| character.is_ascii());
        f.write_str(if marked { "^" } else { "\u{ff3e}" })
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Invalid(issues) => {
                for (index, issue) in issues.iter().take(MAX_SHOWN).enumerate() {
                    write!(f, "{}{issue}", if index > 0 { "\n" } else { "" })?;
                }
                match issues.len().saturating_sub(MAX_SHOWN) {
                    0 => Ok(()),
                    more => write!(f, "\n{more} more errors were truncated"),
                }
            }
            Error::Constant(message) | Error::NoOverload(message) | Error::Evaluation(message) => {
                f.write_str(message)
            }
            Error::CostLimit => Failure::OverBudget.fmt(f),
        }
    }
}

impl std::error::Error for Error {}
