//! The result of one check.

use std::fmt;

use serde::Serialize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    Ok,
    /// Not checked, for the reason in the message.
    Skipped,
    /// Pods run, but something is lost.
    Warning,
    /// The cluster or its pods cannot work.
    Problem,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub check: &'static str,
    pub status: Status,
    pub message: String,
    /// A shell command.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fix: Option<String>,
}

impl Finding {
    pub fn ok(check: &'static str, message: impl Into<String>) -> Self {
        Self { check, status: Status::Ok, message: message.into(), fix: None }
    }

    pub fn skipped(check: &'static str, message: impl Into<String>) -> Self {
        Self { status: Status::Skipped, ..Self::ok(check, message) }
    }

    pub fn warning(check: &'static str, cause: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { check, status: Status::Warning, message: cause.into(), fix: Some(fix.into()) }
    }

    pub fn problem(check: &'static str, cause: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { status: Status::Problem, ..Self::warning(check, cause, fix) }
    }

    /// One line for the output of `up`; `None` if there is nothing to mend.
    pub fn note(&self) -> Option<String> {
        Some(format!("{}; to fix it: `{}`", self.message, self.fix.as_ref()?))
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = match self.status {
            Status::Ok => "ok",
            Status::Skipped => "skipped",
            Status::Warning => "WARNING",
            Status::Problem => "PROBLEM",
        };
        write!(out, "{status:9}{:12}{}", self.check, self.message)?;
        self.fix.iter().try_for_each(|fix| write!(out, "\n{:21}fix: {fix}", ""))
    }
}

/// A word for a shell command.
pub fn quoted(word: impl AsRef<std::ffi::OsStr>) -> String {
    local::quote(&word.as_ref().to_string_lossy())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_stays_one_word_of_a_command() {
        assert_eq!(quoted("/var/lib/coracle"), "/var/lib/coracle");
        assert_eq!(quoted("/my data/$x's"), r"'/my data/$x'\''s'");
        assert_eq!(quoted(""), "''");
    }
}
