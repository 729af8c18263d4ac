//! Metrics under CoreDNS's names, so that its dashboards and alerts work.
//!
//! A plug-in holds a [`Scope`], whose labels the Corefile fixes; all other labels are constants. A query
//! therefore hashes and allocates nothing, and no client can add series.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::{Arc, Mutex, Weak};

use crate::sync::lock;

pub const SECONDS: &[f64] = &[
    0.00025, 0.0005, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024,
    2.048, 4.096, 8.192,
];
pub const BYTES: &[f64] =
    &[0., 100., 200., 300., 400., 511., 1023., 2047., 4095., 8291., 16e3, 32e3, 48e3, 64e3];

type Labels = [(&'static str, &'static str)];

pub struct Metric {
    /// Without `coredns_`.
    name: &'static str,
    help: &'static str,
    kind: Kind,
}

enum Kind {
    Counter,
    Gauge,
    Histogram(&'static [f64]),
}

impl Metric {
    pub const fn counter(name: &'static str, help: &'static str) -> Self {
        Self { name, help, kind: Kind::Counter }
    }

    pub const fn gauge(name: &'static str, help: &'static str) -> Self {
        Self { name, help, kind: Kind::Gauge }
    }

    pub const fn histogram(name: &'static str, help: &'static str, bounds: &'static [f64]) -> Self {
        Self { name, help, kind: Kind::Histogram(bounds) }
    }

    fn heading(&self) -> String {
        let Self { name, help, kind } = self;
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram(_) => "histogram",
        };
        format!("# HELP coredns_{name} {help}\n# TYPE coredns_{name} {kind}\n")
    }
}

/// Scopes by their labels. One that the next Corefile has too keeps its counts.
#[derive(Default)]
pub struct Registry(Mutex<BTreeMap<Vec<String>, Weak<Scope>>>);

#[derive(Default)]
pub struct Scope(Mutex<Vec<Series>>);

struct Series {
    metric: &'static Metric,
    labels: Box<Labels>,
    sum: f64,
    buckets: Vec<u64>,
}

impl Registry {
    pub fn scope(&self, labels: &[(&str, &str)]) -> Arc<Scope> {
        let mut scopes = lock(&self.0);
        scopes.retain(|_, scope| scope.strong_count() > 0);
        let known = scopes.entry(labels.iter().map(label).collect()).or_default();
        let scope = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&scope);
        scope
    }

    /// Prometheus' text format.
    pub fn text(&self) -> String {
        let mut families = BTreeMap::new();
        for (labels, scope) in lock(&self.0).iter() {
            let Some(scope) = scope.upgrade() else { continue };
            for series in lock(&scope.0).iter() {
                let family = families.entry(series.metric.name);
                series.write(labels, family.or_insert_with(|| series.metric.heading()));
            }
        }
        families.into_values().collect()
    }
}

impl Scope {
    pub fn count(&self, metric: &'static Metric, labels: &Labels) {
        self.record(metric, labels, 1.);
    }

    /// Adds to a counter, sets a gauge, or adds a sample to a histogram.
    pub fn record(&self, metric: &'static Metric, labels: &Labels, value: f64) {
        let mut all = lock(&self.0);
        let known =
            all.iter().position(|one| std::ptr::eq(one.metric, metric) && *one.labels == *labels);
        let at = known.unwrap_or_else(|| {
            all.push(Series { metric, labels: labels.into(), sum: 0., buckets: Vec::new() });
            all.len() - 1
        });
        let series = &mut all[at];
        match metric.kind {
            Kind::Counter => series.sum += value,
            Kind::Gauge => series.sum = value,
            Kind::Histogram(bounds) => {
                series.sum += value;
                series.buckets.resize(bounds.len() + 1, 0);
                series.buckets[bounds.partition_point(|bound| *bound < value)] += 1;
            }
        }
    }
}

impl Series {
    fn write(&self, fixed: &[String], text: &mut String) {
        let mut labels: Vec<_> = self.labels.iter().map(label).chain(fixed.to_vec()).collect();
        labels.sort();
        let mut line = |suffix: &str, bound: &[String], value: f64| {
            let labels = [&labels, bound].concat().join(",");
            let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
            let _ = writeln!(text, "coredns_{}{suffix}{labels} {value}", self.metric.name);
        };
        let Kind::Histogram(bounds) = self.metric.kind else { return line("", &[], self.sum) };
        let mut count = 0.;
        for (at, samples) in self.buckets.iter().enumerate() {
            count += *samples as f64;
            let bound = bounds.get(at).map_or("+Inf".to_owned(), f64::to_string);
            line("_bucket", &[label(&("le", &bound))], count);
        }
        line("_sum", &[], self.sum);
        line("_count", &[], count);
    }
}

fn label((name, value): &(&str, &str)) -> String {
    format!("{name}={value:?}")
}
