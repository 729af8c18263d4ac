//! Rate limit for log lines that others can cause at will, such as refused connections.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

/// The same line appears at most once in this time.
const INTERVAL: Duration = Duration::from_secs(60);
/// Different lines that are remembered. Further ones are suppressed until an older one expires, so
/// that nobody can fill memory or the log by varying them.
const MAX_LINES: usize = 64;

/// Remembers when each line was last logged.
#[derive(Debug, Default)]
pub struct LogLimit(Mutex<HashMap<String, Logged>>);

#[derive(Debug)]
struct Logged {
    at: Instant,
    suppressed: u64,
}

impl LogLimit {
    /// `Some` if `line` may be logged now, with the number of times that it was suppressed since it
    /// was logged last.
    pub fn allows(&self, line: &str) -> Option<u64> {
        let now = Instant::now();
        let mut lines = self.0.lock().expect("no code panics while it holds the lines");
        if let Some(logged) = lines.get_mut(line) {
            if now - logged.at < INTERVAL {
                logged.suppressed += 1;
                return None;
            }
            logged.at = now;
            return Some(std::mem::take(&mut logged.suppressed));
        }
        if lines.len() >= MAX_LINES {
            lines.retain(|_, logged| now - logged.at < INTERVAL);
        }
        if lines.len() >= MAX_LINES {
            return None;
        }
        lines.insert(line.to_owned(), Logged { at: now, suppressed: 0 });
        Some(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_line_is_logged_once_a_minute() {
        let limit = LogLimit::default();
        assert_eq!(limit.allows("a"), Some(0));
        assert_eq!((limit.allows("a"), limit.allows("a")), (None, None));
        assert_eq!(limit.allows("b"), Some(0));
        tokio::time::advance(INTERVAL).await;
        assert_eq!(limit.allows("a"), Some(2));
        assert_eq!(limit.allows("a"), None);
    }

    #[tokio::test(start_paused = true)]
    async fn the_number_of_lines_is_bounded() {
        let limit = LogLimit::default();
        let logged = (0..1000).filter(|at| limit.allows(&at.to_string()).is_some()).count();
        assert_eq!(logged, MAX_LINES);
        tokio::time::advance(INTERVAL).await;
        assert_eq!(limit.allows("another"), Some(0));
    }
}
