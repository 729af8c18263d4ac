//! The counters and durations of one node, which outlive a restart of its kubelet.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use base::metrics::{Histogram, MetricType, Page, Slis};

use super::volumes::Claims;
use crate::eviction::SIGNALS;
use crate::runtime::DEFAULT_BUCKETS;

const POD_START_BUCKETS: [f64; 25] = [
    0.5, 1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 20.0, 30.0, 45.0, 60.0, 120.0, 180.0, 240.0,
    300.0, 360.0, 480.0, 600.0, 900.0, 1200.0, 1800.0, 2700.0, 3600.0,
];
const STORAGE_BUCKETS: [f64; 13] =
    [0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 15.0, 25.0, 50.0, 120.0, 300.0, 600.0];

#[derive(Default)]
pub struct Metrics {
    counts: Mutex<Counts>,
    pub(crate) claims: Claims,
    pub(crate) slis: Slis,
}

/// Series are made by their first use: a process may have thousands of simulated nodes.
#[derive(Default)]
struct Counts {
    pod_starts: Option<Histogram>,
    /// By operation.
    rounds: BTreeMap<&'static str, Histogram>,
    /// Durations and the number of failures, by operation.
    runtime: BTreeMap<&'static str, (Histogram, u64)>,
    /// By plug-in and success.
    mounts: BTreeMap<(String, bool), Histogram>,
    /// By signal.
    evictions: BTreeMap<&'static str, u64>,
    /// By type of container, exit code and reason.
    terminations: BTreeMap<(&'static str, i32, String), u64>,
}

fn pod_start_histogram() -> Histogram {
    Histogram::with_bounds(&POD_START_BUCKETS)
}

fn runtime_histogram() -> Histogram {
    let bounds = std::iter::successors(Some(0.005_f64), |bound| Some(bound * 2.5));
    Histogram::with_bounds(&bounds.take(14).collect::<Vec<_>>())
}

impl Metrics {
    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Awaits a call of the runtime, and counts it under upstream's name of the operation.
    pub(crate) async fn call<T, E>(
        &self,
        operation: &'static str,
        call: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let begun = Instant::now();
        let result = call.await;
        self.called(operation, begun.elapsed(), &result);
        result
    }

    pub(crate) fn called<T, E>(
        &self,
        operation: &'static str,
        took: Duration,
        result: &Result<T, E>,
    ) {
        let mut counts = self.counts();
        let (durations, failures) =
            counts.runtime.entry(operation).or_insert_with(|| (runtime_histogram(), 0));
        durations.record(took);
        *failures += u64::from(result.is_err());
    }

    pub(crate) fn mounted<T, E>(&self, plugin: String, took: Duration, result: &Result<T, E>) {
        let new = || Histogram::with_bounds(&STORAGE_BUCKETS);
        let key = (plugin, result.is_ok());
        self.counts().mounts.entry(key).or_insert_with(new).record(took);
    }

    /// `signal` is one of [`SIGNALS`].
    pub(crate) fn evicted(&self, signal: &'static str) {
        *self.counts().evictions.entry(signal).or_default() += 1;
    }

    pub(super) fn pod_started(&self, took: Duration) {
        self.counts().pod_starts.get_or_insert_with(pod_start_histogram).record(took);
    }

    pub(super) fn round_ended(&self, operation: &'static str, took: Duration) {
        let new = || Histogram::with_bounds(&DEFAULT_BUCKETS);
        self.counts().rounds.entry(operation).or_insert_with(new).record(took);
    }

    pub(super) fn terminated(&self, kind: &'static str, exit_code: i32, reason: &str) {
        *self.counts().terminations.entry((kind, exit_code, reason.to_owned())).or_default() += 1;
    }

    pub(crate) fn add_to(&self, page: &mut Page) {
        let counts = self.counts();
        counts.add_pods(page);
        counts.add_runtime(page);
        counts.add_storage(page);
    }
}

impl Counts {
    fn add_pods(&self, page: &mut Page) {
        let help = "Time from the first sight of a pod until it runs.";
        page.family("kubelet_pod_start_duration_seconds", MetricType::Histogram, help)
            .histogram(&[], self.pod_starts.as_ref().unwrap_or(&pod_start_histogram()));
        let help = "Duration of one reconciliation of a pod.";
        let family =
            page.family("kubelet_pod_worker_duration_seconds", MetricType::Histogram, help);
        for (&operation, durations) in &self.rounds {
            family.histogram(&[("operation_type", operation)], durations);
        }
        let help = "Containers that have ended.";
        let family = page.family("kubelet_terminated_containers_total", MetricType::Counter, help);
        for (&(kind, code, ref reason), count) in &self.terminations {
            let code = code.to_string();
            let labels = [("container_type", kind), ("exit_code", &*code), ("reason", &**reason)];
            family.number(&labels, *count);
        }
        // A counter would get the suffix `_total`. The zeros let `rate` see the first eviction.
        let family = page.family("kubelet_evictions", MetricType::Gauge, "Evicted pods so far.");
        for signal in SIGNALS {
            let count = self.evictions.get(signal).copied().unwrap_or(0);
            family.number(&[("eviction_signal", signal)], count);
        }
    }

    fn add_runtime(&self, page: &mut Page) {
        let all = || self.runtime.iter().map(|(name, one)| ([("operation_type", *name)], one));
        let help = "Calls of the container runtime.";
        let family = page.family("kubelet_runtime_operations_total", MetricType::Counter, help);
        all().for_each(|(labels, (durations, _))| family.number(&labels, durations.count()));
        let help = "Failed calls of the container runtime.";
        let family =
            page.family("kubelet_runtime_operations_errors_total", MetricType::Counter, help);
        all().for_each(|(labels, (_, failures))| family.number(&labels, *failures));
        let help = "Duration of calls of the container runtime.";
        let family =
            page.family("kubelet_runtime_operations_duration_seconds", MetricType::Histogram, help);
        all().for_each(|(labels, (durations, _))| family.histogram(&labels, durations));
    }

    fn add_storage(&self, page: &mut Page) {
        const MOUNT: (&str, &str) = ("operation_name", "volume_mount");
        let help = "Duration of the setup or update of a volume.";
        let family = page.family("storage_operation_duration_seconds", MetricType::Histogram, help);
        for ((plugin, is_ok), durations) in &self.mounts {
            let status = ("status", if *is_ok { "success" } else { "fail-unknown" });
            let labels = [("migrated", "false"), MOUNT, status, ("volume_plugin", plugin.as_str())];
            family.histogram(&labels, durations);
        }
        let mut failures = BTreeMap::<&str, u64>::new();
        for ((plugin, is_ok), durations) in &self.mounts {
            *failures.entry(plugin).or_default() += if *is_ok { 0 } else { durations.count() };
        }
        let help = "Failed setups and updates of volumes.";
        let family = page.family("storage_operation_errors_total", MetricType::Counter, help);
        for (plugin, count) in failures {
            family.number(&[MOUNT, ("volume_plugin", plugin)], count);
        }
    }
}
