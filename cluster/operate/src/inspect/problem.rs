//! A finding of `coracle status`.

use std::time::Duration;

use base::text::cut;
use local::output::printable;
use serde::Serialize;

const MAX_CHARS: usize = 600;

#[derive(Clone, Debug, Serialize)]
pub struct Problem {
    /// As in `pod default/web`.
    pub subject: String,
    /// One word for scripts: Kubernetes' own where it has one.
    pub reason: String,
    pub message: String,
    /// A shell command that tells more, or mends it.
    pub command: String,
    /// Number of further pods of the same owner that have this reason.
    pub similar: usize,
}

impl Problem {
    pub fn new(subject: &str, reason: &str, message: &str, command: &str) -> Self {
        let [subject, reason, message, command] = [subject, reason, message, command].map(excerpt);
        Self { subject, reason, message, command, similar: 0 }
    }
}

/// The beginnings of commands that reach the cluster in question.
pub struct Commands {
    /// `kubectl`, with the kubeconfig unless its current context is this cluster.
    pub kubectl: String,
    /// For `coracle`: the flag that chooses the cluster.
    pub choice: String,
}

/// As [`printable`], and of bounded length.
pub fn excerpt(text: &str) -> String {
    printable(&cut(text.trim(), MAX_CHARS))
}

/// In its largest unit, as in `5m`.
pub fn roughly(span: Duration) -> String {
    match span.as_secs() {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ 120..7200 => format!("{}m", seconds / 60),
        seconds @ 7200..172_800 => format!("{}h", seconds / 3600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_steer_the_terminal_or_fill_it() {
        assert_eq!(
            excerpt("a\x1b[2J\r\u{9b}\u{202e}b\nc\n"),
            "a\u{fffd}[2J\u{fffd}\u{fffd}\u{fffd}b c"
        );
        assert_eq!(excerpt(&"ä".repeat(5000)).chars().count(), MAX_CHARS + 1);
    }
}
