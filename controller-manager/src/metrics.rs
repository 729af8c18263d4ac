//! Metrics of the controllers' work queues, under upstream's names.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

type Name = [(&'static str, &'static str); 1];

#[derive(Clone)]
pub struct Metrics {
    depth: Family<Name, Gauge>,
    retries: Family<Name, Counter>,
    durations: Family<Name, Histogram>,
}

/// The series of one controller.
pub(crate) struct Series {
    depth: Gauge,
    retries: Counter,
    durations: Histogram,
}

tokio::task_local! {
    /// Each controller is one task, so its queues need not be told whose they are.
    pub(crate) static SERIES: Option<Series>;
}

impl Metrics {
    pub fn register(registry: &mut Registry) -> Self {
        let seconds: fn() -> Histogram = || Histogram::new(exponential_buckets(0.0001, 10.0, 6));
        let all = Self {
            depth: Family::default(),
            retries: Family::default(),
            durations: Family::new_with_constructor(seconds),
        };
        registry.register(
            "workqueue_depth",
            "Keys that waited after the last reconcile",
            all.depth.clone(),
        );
        registry.register("workqueue_retries", "Reconciles that failed", all.retries.clone());
        registry.register(
            "workqueue_work_duration_seconds",
            "Time of a reconcile",
            all.durations.clone(),
        );
        all
    }

    pub(crate) fn of(&self, controller: &'static str) -> Series {
        let name = [("name", controller)];
        Series {
            depth: self.depth.get_or_create(&name).clone(),
            retries: self.retries.get_or_create(&name).clone(),
            durations: self.durations.get_or_create(&name).clone(),
        }
    }
}

/// Records a reconcile of the calling controller.
pub(crate) fn reconciled(took: Duration, has_failed: bool, depth: &dyn Fn() -> usize) {
    let _ = SERIES.try_with(|series| {
        let Some(series) = series else { return };
        series.depth.set(depth() as i64);
        series.retries.inc_by(has_failed.into());
        series.durations.observe(took.as_secs_f64());
    });
}
