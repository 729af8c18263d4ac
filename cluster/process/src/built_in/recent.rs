//! The latest lines of the whole process, for `coracle logs` where they go to no file.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use serde::{Deserialize, Serialize};

/// Some four thousand lines.
const MAX_BYTES: usize = 512 * 1024;
const MAX_LINE_CHARS: usize = 4096;

pub static RECENT: Recent = Recent::new();

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Line {
    /// The supervisor's name of the part that it counts to; empty if there is none.
    pub part: String,
    pub text: String,
}

#[derive(Debug, Deserialize, Serialize)]
pub struct Excerpt {
    pub lines: Vec<Line>,
    /// Number of the line that follows them.
    pub next: usize,
}

pub struct Recent(Mutex<Kept>);

struct Kept {
    lines: VecDeque<Line>,
    bytes: usize,
    /// Number of the first of `lines`.
    first: usize,
}

impl Recent {
    const fn new() -> Self {
        Self(Mutex::new(Kept { lines: VecDeque::new(), bytes: 0, first: 0 }))
    }

    pub fn push(&self, part: &str, text: &str) {
        let text: String = text.chars().take(MAX_LINE_CHARS).collect();
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.bytes += text.len();
        kept.lines.push_back(Line { part: part.to_owned(), text });
        while kept.bytes > MAX_BYTES
            && let Some(oldest) = kept.lines.pop_front()
        {
            kept.bytes -= oldest.text.len();
            kept.first += 1;
        }
    }

    /// The lines from number `from` on that are still kept.
    pub fn since(&self, from: usize) -> Excerpt {
        let kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let lines = kept.lines.iter().skip(from.saturating_sub(kept.first)).cloned().collect();
        Excerpt { lines, next: kept.first + kept.lines.len() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_lines_go_and_numbers_stay() {
        let (recent, room) = (Recent::new(), MAX_BYTES / MAX_LINE_CHARS);
        for number in 0..room + 5 {
            recent.push(&number.to_string(), &"x".repeat(2 * MAX_LINE_CHARS));
        }
        let all = recent.since(0);
        assert_eq!((all.lines.len(), all.lines[0].part.as_str(), all.next), (room, "5", room + 5));
        assert_eq!(recent.since(7).lines[0].part, "7");
        assert!(recent.since(all.next).lines.is_empty());
    }
}
