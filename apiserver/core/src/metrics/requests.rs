//! Counts and latencies of requests.
//!
//! A request finds its row by borrowed labels in a table that is replaced as a whole, and adds to
//! atomics: it takes no lock and allocates nothing. A scrape sums the rows up to upstream's series.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use arc_swap::ArcSwap;
use base::metrics::{Histogram, MetricType, Page};

use super::labels::Labels;
use super::notes::{End, Notes};
use crate::registry::Registry;

/// Upstream's bounds for request durations, in seconds, and one more.
const BOUNDS: [f64; 24] = [
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0,
    10.0, 15.0, 20.0, 30.0, 45.0, 60.0, 120.0,
];
/// Upstream's bounds for the latency objective.
const SLI_BOUNDS: [f64; 21] = [
    0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0,
    30.0, 45.0, 60.0,
];

/// Rows by resource. A resource has some dozens at most.
type Table = imbl::OrdMap<String, Vec<Arc<Row>>>;

#[derive(Default)]
pub struct Requests(ArcSwap<Table>);

/// The requests with the same labels and status code.
struct Row {
    /// As [`Labels::values`].
    labels: [String; 7],
    code: u16,
    total: AtomicU64,
    terminated: AtomicU64,
    durations: Histogram,
    /// Without [`Notes::waited`].
    own_durations: Histogram,
}

impl Requests {
    /// Counts a request whose response begins.
    pub fn observe(
        &self,
        registry: &Registry,
        labels: Labels<'_>,
        code: u16,
        took: Duration,
        notes: Notes,
    ) {
        if notes.end == End::Relayed {
            return;
        }
        let count = |row: &Row| {
            row.total.fetch_add(1, Relaxed);
            if notes.end == End::Terminated {
                row.terminated.fetch_add(1, Relaxed);
            }
            // A watch lasts as long as the client wants.
            if labels.verb != "WATCH" {
                row.durations.record(took);
                row.own_durations.record(took.saturating_sub(notes.waited));
            }
        };
        // Only labels that are served have rows, so a hit needs no check.
        if let Some(row) = find(&self.0.load(), labels, code) {
            return count(row);
        }
        let served = labels.served(registry);
        loop {
            if let Some(row) = find(&self.0.load(), served, code) {
                return count(row);
            }
            self.0.rcu(|table| with_row(table, served, code));
        }
    }

    /// Drops the rows of resources that are served no more, and returns the others.
    fn current(&self, registry: &Registry) -> Vec<Arc<Row>> {
        let is_served = |row: &Row| {
            let [_, group, resource, _, _, _, version] = &row.labels;
            resource.is_empty() || registry.kind(group, version, resource).is_some()
        };
        self.0.rcu(|table| {
            let kept = table.iter().filter_map(|(resource, rows)| {
                let rows: Vec<_> = rows.iter().filter(|row| is_served(row)).cloned().collect();
                (!rows.is_empty()).then(|| (resource.clone(), rows))
            });
            kept.collect::<Table>()
        });
        let table = self.0.load_full();
        table.values().flatten().cloned().collect()
    }

    pub(super) fn write(&self, page: &mut Page, registry: &Registry) {
        let rows = self.current(registry);
        let help = "Requests by verb, dry run, resource, scope and status code.";
        let family = page.family("apiserver_request_total", MetricType::Counter, help);
        for row in &rows {
            let code = row.code.to_string();
            family.number(&pairs(&row.labels, Some(&code)), row.total.load(Relaxed));
        }
        let help = "Requests that got no seat or ran out of time.";
        let family = page.family("apiserver_request_terminations_total", MetricType::Counter, help);
        for row in rows.iter().filter(|row| row.terminated.load(Relaxed) > 0) {
            let code = row.code.to_string();
            family.number(&pairs(&row.labels, Some(&code)), row.terminated.load(Relaxed));
        }
        let mut timed = BTreeMap::new();
        for row in rows.iter().filter(|row| row.durations.count() > 0) {
            let (whole, own) = timed.entry(&row.labels).or_insert_with(histograms);
            whole.merge(&row.durations);
            own.merge(&row.own_durations);
        }
        let help = "Time until the response began.";
        let family = page.family("apiserver_request_duration_seconds", MetricType::Histogram, help);
        for (labels, (whole, _)) in &timed {
            family.histogram(&pairs(labels, None), whole);
        }
        let name = "apiserver_request_sli_duration_seconds";
        let help = "Time until the response began, without queues and admission webhooks.";
        let family = page.family(name, MetricType::Histogram, help);
        for (labels, (_, own)) in &timed {
            let [dry_run, ..] = labels;
            if dry_run.is_empty() {
                let mut labels = pairs(labels, None);
                labels.retain(|(name, _)| *name != "dry_run");
                family.histogram(&labels, own);
            }
        }
    }
}

fn histograms() -> (Histogram, Histogram) {
    (Histogram::with_bounds(&BOUNDS), Histogram::with_bounds(&SLI_BOUNDS))
}

fn find<'a>(table: &'a Table, labels: Labels<'_>, code: u16) -> Option<&'a Row> {
    let (rows, values) = (table.get(labels.resource)?, labels.values());
    rows.iter().map(Arc::as_ref).find(|row: &&Row| row.code == code && row.labels == values)
}

fn with_row(table: &Table, labels: Labels<'_>, code: u16) -> Table {
    let mut table = table.clone();
    if find(&table, labels, code).is_none() {
        let ((total, terminated), (durations, own_durations)) = (Default::default(), histograms());
        let values = labels.values().map(str::to_owned);
        let row = Row { labels: values, code, total, terminated, durations, own_durations };
        table.entry(labels.resource.to_owned()).or_default().push(Arc::new(row));
    }
    table
}

fn pairs<'a>(values: &'a [String; 7], code: Option<&'a str>) -> Vec<(&'static str, &'a str)> {
    let first = code.map(|code| ("code", code)).into_iter().chain([("component", "apiserver")]);
    first.chain(Labels::NAMES.into_iter().zip(values.iter().map(String::as_str))).collect()
}
