//! Failures of an evaluation, in upstream's words.

use std::borrow::Cow;
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// No function takes arguments of these types. Never leaves the call.
    NoOverload,
    /// No overload is left to try. Has the function with its arguments' types, unless it is an operator.
    Mismatch(Option<Box<str>>),
    /// The cost reached its limit. Unlike other failures, no operator absorbs it.
    OverBudget,
    Other(Cow<'static, str>),
}

impl Failure {
    pub(crate) fn new(message: impl Into<Cow<'static, str>>) -> Self {
        Failure::Other(message.into())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::NoOverload | Failure::Mismatch(None) => f.write_str("no such overload"),
            Failure::Mismatch(Some(call)) => write!(f, "no such overload: {call}"),
            Failure::OverBudget => f.write_str("operation cancelled: actual cost limit exceeded"),
            Failure::Other(message) => f.write_str(message),
        }
    }
}
