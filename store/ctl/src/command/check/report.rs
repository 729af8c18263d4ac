//! Latencies and errors of a benchmark's requests, and the figures computed from them.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::JoinError;

use crate::output::line;

/// Latency and outcome of a write.
pub type Written = (Duration, anyhow::Result<()>);

#[derive(Debug, Default)]
pub struct Report {
    /// Latency of each answered request, in seconds.
    latencies: Vec<f64>,
    errors: BTreeMap<String, usize>,
}

/// Requests per second, and latencies in seconds.
#[derive(Debug, PartialEq)]
pub struct Figures {
    pub rate: f64,
    pub slowest: f64,
    pub deviation: f64,
}

impl Report {
    pub fn note(&mut self, took: Duration, outcome: anyhow::Result<()>) {
        match outcome {
            Ok(()) => self.latencies.push(took.as_secs_f64()),
            Err(error) => *self.errors.entry(format!("{error:#}")).or_default() += 1,
        }
    }

    /// Notes the writes of a client that has ended.
    pub fn note_client(&mut self, joined: Result<Vec<Written>, JoinError>) {
        let written = joined.unwrap_or_else(|error| vec![(Duration::ZERO, Err(error.into()))]);
        written.into_iter().for_each(|(took, outcome)| self.note(took, outcome));
    }

    pub fn figures(&self, total: Duration) -> Figures {
        let count = self.latencies.len().max(1) as f64;
        let mean = self.latencies.iter().sum::<f64>() / count;
        let variance = self.latencies.iter().map(|took| (took - mean).powi(2)).sum::<f64>() / count;
        Figures {
            rate: self.latencies.len() as f64 / total.as_secs_f64().max(f64::MIN_POSITIVE),
            slowest: self.latencies.iter().copied().fold(0.0, f64::max),
            deviation: variance.sqrt(),
        }
    }

    /// Prints the errors; returns true if there were none.
    pub fn print_errors(&self) -> anyhow::Result<bool> {
        let failures = self.failures();
        failures.iter().try_for_each(line)?;
        Ok(failures.is_empty())
    }

    /// The lines that report the errors, as etcdctl words them.
    fn failures(&self) -> Vec<String> {
        if self.errors.is_empty() {
            return Vec::new();
        }
        let each =
            self.errors.iter().map(|(error, count)| format!("FAIL: ERROR({error}) -> {count}"));
        std::iter::once("FAIL: too many errors".to_owned()).chain(each).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_follow_from_what_was_noted() {
        let mut report = Report::default();
        for millis in [100, 300] {
            report.note(Duration::from_millis(millis), Ok(()));
        }
        assert!(report.failures().is_empty());
        report.note(Duration::from_secs(9), Err(anyhow::anyhow!("refused")));
        let figures = report.figures(Duration::from_secs(4));
        assert_eq!((figures.rate, figures.slowest), (0.5, 0.3));
        assert!((figures.deviation - 0.1).abs() < 1e-9);
        assert_eq!(report.failures(), ["FAIL: too many errors", "FAIL: ERROR(refused) -> 1"]);
    }
}
