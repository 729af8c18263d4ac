//! Metrics under CoreDNS's names, so that its dashboards and alerts work.
//!
//! A plug-in holds a [`Scope`], whose labels the Corefile fixes; all other labels are constants. A query
//! therefore hashes and allocates nothing, and no client can add series.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, Weak};

use base::order::Order;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

use crate::sync::lock;

pub const SECONDS: &[f64] = &[
    0.00025, 0.0005, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024,
    2.048, 4.096, 8.192,
];
pub const BYTES: &[f64] =
    &[0., 100., 200., 300., 400., 511., 1023., 2047., 4095., 8291., 16e3, 32e3, 48e3, 64e3];

type Labels = [(&'static str, &'static str)];
type FixedLabels = Vec<(String, String)>;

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
}

/// Scopes by their labels. One that the next Corefile has too keeps its counts.
#[derive(Debug, Default)]
pub struct Registry(Mutex<BTreeMap<FixedLabels, Weak<Scope>>>);

#[derive(Default)]
pub struct Scope(Mutex<Vec<Series>>);

#[derive(Clone)]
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

    /// The text of `/metrics`.
    pub fn page(self: &Arc<Self>) -> String {
        let mut registry = prometheus_client::registry::Registry::default();
        registry.register_collector(Box::new(base::metrics::Process));
        registry.sub_registry_with_prefix("coredns").register_collector(Box::new(self.clone()));
        base::metrics::page(&registry)
    }
}

impl Collector for Registry {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut families = BTreeMap::<_, Vec<_>>::new();
        for (fixed, scope) in lock(&self.0).iter() {
            let Some(scope) = scope.upgrade() else { continue };
            for series in lock(&scope.0).iter() {
                let mut labels: Vec<_> =
                    series.labels.iter().map(label).chain(fixed.clone()).collect();
                labels.order();
                families.entry(series.metric.name).or_default().push((labels, series.clone()));
            }
        }
        for (name, all) in families {
            let Metric { help, kind, .. } = all[0].1.metric;
            let (name, kind) = match kind {
                Kind::Counter => (name.trim_end_matches("_total"), MetricType::Counter),
                Kind::Gauge => (name, MetricType::Gauge),
                Kind::Histogram(_) => (name, MetricType::Histogram),
            };
            let mut family = encoder.encode_descriptor(name, help, None, kind)?;
            for (labels, series) in &all {
                match labels.is_empty() {
                    true => series.encode(&mut family)?,
                    false => series.encode(&mut family.encode_family(labels)?)?,
                }
            }
        }
        Ok(())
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
    fn encode(&self, encoder: &mut MetricEncoder<'_>) -> fmt::Result {
        match self.metric.kind {
            Kind::Counter => encoder.encode_counter::<NoLabelSet, _, f64>(&(self.sum as u64), None),
            Kind::Gauge => encoder.encode_gauge(&(self.sum as i64)),
            Kind::Histogram(bounds) => {
                let bounds = bounds.iter().copied().chain([f64::INFINITY]);
                let buckets: Vec<_> = bounds.zip(self.buckets.iter().copied()).collect();
                encoder.encode_histogram::<NoLabelSet>(
                    self.sum,
                    self.buckets.iter().sum(),
                    &buckets,
                    None,
                )
            }
        }
    }
}

fn label(&(name, value): &(&str, &str)) -> (String, String) {
    (name.to_owned(), value.to_owned())
}
