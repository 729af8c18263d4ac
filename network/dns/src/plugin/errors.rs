//! `errors`: failed queries in the log. Repeats of a cause are counted, so that no client floods it.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use http_server::LogLimit;
use regex::Regex;
use tracing::Level;

use super::{Failure, Next, Plugin, Query, Serving, Setup};
use crate::corefile::{Directive, Fault};

const FORMS: &str =
    "stacktrace or consolidate DURATION REGEXP [error|warning|info|debug] [show_first]";

struct Errors {
    limit: LogLimit,
    summaries: Vec<Arc<Summary>>,
}

/// The failures that one `consolidate` counts.
struct Summary {
    period: Duration,
    pattern: Regex,
    level: Level,
    shows_first: bool,
    count: AtomicU64,
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    if !matches!(directive.arguments()[..], [] | ["stdout"]) {
        return Err(directive.expected("no arguments"));
    }
    // A panic is logged with its place anyway.
    let options = directive.block.iter().filter(|option| option.words() != ["stacktrace"]);
    let summaries = options.map(|option| Summary::parse(option).map(Arc::new));
    let summaries = summaries.collect::<Result<_, _>>()?;
    setup.add(Errors { limit: LogLimit::default(), summaries });
    Ok(())
}

impl Plugin for Errors {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        Box::pin(
            async move { next.serve(query).await.inspect_err(|failure| self.log(query, failure)) },
        )
    }
}

impl Errors {
    fn log(&self, query: &Query, failure: &Failure) {
        let line = || format!("cannot resolve {} {}: {failure}", query.name, query.kind());
        if let Some(summary) = self.summaries.iter().find(|summary| summary.covers(failure)) {
            if summary.count.fetch_add(1, Ordering::Relaxed) == 0 {
                if summary.shows_first {
                    summary.log(&line());
                }
                base::task::spawn(summary.clone().end_period());
            }
        } else if let Some(suppressed) = self.limit.allows(&failure.to_string()) {
            tracing::warn!(suppressed, "{}", line());
        }
    }
}

impl Summary {
    fn parse(option: &Directive) -> Result<Self, Fault> {
        let mut words = option.words();
        let shows_first = words.len() > 3 && words.pop_if(|last| *last == "show_first").is_some();
        let ["consolidate", period, pattern, ref level @ ..] = words[..] else {
            return Err(option.expected(FORMS));
        };
        let level = match level {
            [] | ["error"] => Level::ERROR,
            ["warning"] => Level::WARN,
            ["info"] => Level::INFO,
            ["debug"] => Level::DEBUG,
            _ => return Err(option.expected(FORMS)),
        };
        let (period, pattern) = (option.duration(period)?, option.regex(pattern)?);
        Ok(Self { period, pattern, level, shows_first, count: AtomicU64::new(0) })
    }

    /// Patterns are written for Go's words, so a timeout also matches as CoreDNS tells of it.
    fn covers(&self, failure: &Failure) -> bool {
        self.pattern.is_match(&failure.to_string())
            || matches!(failure, Failure::Upstream(server, error) if error.kind() == ErrorKind::TimedOut
                && self.pattern.is_match(&format!("read udp {server}: i/o timeout")))
    }

    async fn end_period(self: Arc<Self>) {
        tokio::time::sleep(self.period).await;
        let count = self.count.swap(0, Ordering::Relaxed);
        if count > u64::from(self.shows_first) {
            let period = base::duration::format(self.period);
            self.log(&format!("{count} errors like '{}' occurred in last {period}", self.pattern));
        }
    }

    fn log(&self, line: &str) {
        match self.level {
            Level::ERROR => tracing::error!("{line}"),
            Level::WARN => tracing::warn!("{line}"),
            Level::INFO => tracing::info!("{line}"),
            _ => tracing::debug!("{line}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::query;

    #[tokio::test]
    async fn timeouts_are_counted_by_a_pattern_for_coredns() {
        let text = ". {\nconsolidate 5m \".* i/o timeout$\" warning show_first\n}";
        let servers = crate::corefile::parse(text).expect("a Corefile");
        let summary = Arc::new(Summary::parse(&servers[0].block[0]).expect("an option"));
        assert!(summary.shows_first && summary.level == Level::WARN);
        let errors = Errors { limit: LogLimit::default(), summaries: vec![summary.clone()] };
        for kind in [ErrorKind::TimedOut, ErrorKind::ConnectionRefused, ErrorKind::TimedOut] {
            let failure = Failure::Upstream(([192, 0, 2, 1], 53).into(), kind.into());
            errors.log(&query("a.test A"), &failure);
        }
        assert_eq!(summary.count.load(Ordering::Relaxed), 2);
    }
}
