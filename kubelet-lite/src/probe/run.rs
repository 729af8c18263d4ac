//! Probe tasks of one pod: one for each probe of each running container.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use client::EventType::Warning;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument;

use super::handler::{Outcome, Target};
use super::results::{Kind, ProbeResults, Streak};
use crate::pod::actual::Actual;
use crate::pod::handle::Handle;
use crate::pod::shared::Shared;
use crate::pod::types::{Container, Pod, Probe};
use crate::runtime::ContainerState;

/// Upstream's default of `periodSeconds`.
const DEFAULT_PERIOD_SECONDS: i64 = 10;
/// Upstream's default of `timeoutSeconds`.
const DEFAULT_TIMEOUT_SECONDS: i64 = 1;

pub struct Probers {
    shared: Arc<Shared>,
    handle: Arc<Handle>,
    probe_results: Arc<Mutex<ProbeResults>>,
    tasks: HashMap<(String, Kind), AbortOnDropHandle<()>>,
}

impl Probers {
    pub fn new(shared: Arc<Shared>, handle: Arc<Handle>) -> Self {
        Self { shared, handle, probe_results: Arc::default(), tasks: HashMap::new() }
    }

    pub fn probe_results(&self) -> ProbeResults {
        self.probe_results.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// An adopted container keeps the verdicts in its status until a probe decides otherwise. Else each start of
    /// the kubelet would take its pod out of all Services.
    fn resume(&self, pod: &Pod, actual: &Actual) {
        let mut results = self.probe_results.lock().unwrap_or_else(PoisonError::into_inner);
        for spec in pod.spec.all_containers() {
            let found = actual.current(&spec.name).zip(pod.status.container(&spec.name));
            let Some((container, written)) = found else { continue };
            let is_same = written.container_id.rsplit("://").next() == Some(container.id.as_str());
            let verdicts =
                [(Kind::Startup, written.started == Some(true)), (Kind::Readiness, written.ready)];
            for (kind, was_good) in verdicts {
                if is_same && was_good && kind.of(spec).is_some() {
                    results.assume_success(&container.id, kind);
                }
            }
        }
    }

    /// Starts the probes of running containers that are past their postStart hook, and stops all others. Liveness and
    /// readiness probes start once the container counts as started; a terminating pod has readiness probes only.
    pub fn sync(&mut self, pod: &Arc<Pod>, gone: bool, actual: &Actual) {
        let probed = |spec: &&Container| Kind::ALL.iter().any(|kind| kind.of(spec).is_some());
        if self.tasks.is_empty() && (gone || !pod.spec.all_containers().any(|spec| probed(&spec))) {
            return;
        }
        self.resume(pod, actual);
        let mut wanted = Vec::new();
        let probe_results = self.probe_results();
        for spec in pod.spec.all_containers().filter(|_| !gone) {
            let Some(container) = actual.current(&spec.name) else { continue };
            if container.state != ContainerState::Running || actual.awaits_hook(container) {
                continue;
            }
            let started = probe_results.is_started(&container.id, spec);
            for kind in Kind::ALL {
                let due = match kind {
                    Kind::Startup => !started && !pod.is_deleted(),
                    Kind::Liveness => started && !pod.is_deleted(),
                    Kind::Readiness => started,
                };
                if let Some(probe) = kind.of(spec).filter(|_| due) {
                    wanted.push((container, spec, kind, probe));
                }
            }
        }
        let is_wanted = |id: &str, kind: Kind| {
            wanted.iter().any(|(container, _, known, _)| container.id == id && *known == kind)
        };
        self.tasks.retain(|(id, kind), _| is_wanted(id, *kind));
        let running = |id: &str| actual.running().any(|container| container.id == id);
        self.probe_results.lock().unwrap_or_else(PoisonError::into_inner).retain(running);
        let ip = if pod.spec.host_network {
            Some(self.shared.config.address().to_string())
        } else {
            actual.ready_sandbox().and_then(|sandbox| sandbox.ips.first().cloned())
        };
        for (container, spec, kind, probe) in wanted {
            let key = (container.id.clone(), kind);
            if self.tasks.contains_key(&key) {
                continue;
            }
            let target =
                Target::new(&self.shared, &container.id, ip.as_deref().unwrap_or_default(), spec);
            let prober = Prober {
                shared: self.shared.clone(),
                handle: self.handle.clone(),
                probe_results: self.probe_results.clone(),
                name: spec.name.clone(),
                target,
                kind,
                probe: probe.clone(),
                started_at: container.started_at,
            };
            self.tasks.insert(
                key,
                AbortOnDropHandle::new(base::task::spawn(prober.run().in_current_span())),
            );
        }
    }
}

struct Prober {
    shared: Arc<Shared>,
    handle: Arc<Handle>,
    probe_results: Arc<Mutex<ProbeResults>>,
    name: String,
    target: Target,
    kind: Kind,
    probe: Probe,
    started_at: i64,
}

fn seconds(given: Option<i64>, default: i64) -> Duration {
    base::time::seconds(given.unwrap_or(default))
}

impl Prober {
    /// Probes until it is aborted, or a hollow container until its first verdict. An attempt that could not be made does not
    /// count, nor does a failure that a backup's pause may have caused.
    async fn run(mut self) {
        let delay = seconds(self.probe.initial_delay_seconds, 0);
        let age = self.shared.now().saturating_sub(self.started_at);
        let age = Duration::from_nanos(u64::try_from(age).unwrap_or(0));
        self.shared.config.clock.sleep(delay.saturating_sub(age)).await;
        let period =
            seconds(self.probe.period_seconds, DEFAULT_PERIOD_SECONDS).max(Duration::from_secs(1));
        let timeout = seconds(self.probe.timeout_seconds, DEFAULT_TIMEOUT_SECONDS)
            .max(Duration::from_secs(1));
        let mut ticks = tokio::time::interval(period);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut streak = Streak::new(&self.probe);
        loop {
            ticks.tick().await;
            let Some(run) = self.handle.run_between_pauses() else { continue };
            if self.handle.pod().spec.host_network {
                self.target.ip = self.shared.config.address().to_string();
            }
            let (kind, begun) = (self.kind.as_str(), Instant::now());
            let outcome = self
                .shared
                .provider
                .probe(&self.shared, &self.target, &self.probe.handler, timeout)
                .await;
            if outcome != Outcome::Success && self.handle.run_between_pauses() != Some(run) {
                continue;
            }
            self.handle.probes.record(&self.name, self.kind, &outcome, begun.elapsed());
            let good = match outcome {
                Outcome::Success => true,
                Outcome::Warning(reason) => {
                    self.event("ProbeWarning", format!("{kind} probe warning: {reason}"));
                    true
                }
                Outcome::Failure(reason) => {
                    self.event("Unhealthy", format!("{kind} probe failed: {reason}"));
                    false
                }
                Outcome::Error(reason) => {
                    let message =
                        format!("{kind} probe errored and resulted in unknown state: {reason}");
                    self.event("Unhealthy", message);
                    continue;
                }
            };
            if let Some(good) = streak.count(good) {
                let mut probe_results =
                    self.probe_results.lock().unwrap_or_else(PoisonError::into_inner);
                let changed = probe_results.set(&self.target.container_id, self.kind, good);
                drop(probe_results);
                if changed {
                    self.handle.wake();
                }
                if !self.shared.provider.profile().repeats_probes {
                    return;
                }
            }
        }
    }

    fn event(&self, reason: &str, message: String) {
        let pod = self.handle.pod();
        self.shared.container_event(&pod, &self.name, Warning, reason, message);
    }
}
