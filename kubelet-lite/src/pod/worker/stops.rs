//! Stopping containers: in a task each, so that a later stop can shorten the grace period.
//!
//! The containers of a pod that ends share one grace period, also those that are stopped one after another.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::EventType::{Normal, Warning};
use tokio::task::JoinSet;
use tracing::Instrument;

use super::scope::Scope;
use super::task::survived;
use crate::lifecycle;
use crate::pod::plan::{Action, Cause, MIN_GRACE_SECONDS, Plan, Stage};
use crate::pod::shared::Shared;
use crate::pod::types::Pod;
use crate::shutdown::StopRecord;

/// Pause after a failed stop.
const RETRY: Duration = Duration::from_secs(1);
/// Time for a preStop hook when the grace period is over.
const MIN_HOOK_SECONDS: i64 = 1;

#[derive(Default)]
pub struct Stops {
    /// Ends of the grace periods of the stops in progress, by container id.
    deadlines: HashMap<String, Instant>,
    /// Each returns its entry of `deadlines`.
    tasks: JoinSet<(String, Instant)>,
    /// End of the grace period of the whole pod.
    pod_deadline: Option<Instant>,
    has_record: bool,
}

impl Stops {
    /// Leaves what a stop without this worker needs. The next round repeats a write that fails.
    pub async fn leave_record(&mut self, Scope { shared, handle }: &Scope, pod: &Pod) {
        if self.has_record || handle.is_gone() || shared.provider.disk(&shared.layout).is_none() {
            return;
        }
        match Box::pin(StopRecord::write(&shared.layout, pod)).await {
            Ok(()) => self.has_record = true,
            Err(error) => tracing::debug!(%error, "hooks not recorded yet"),
        }
    }

    /// Begins or shortens the pod's grace period by a plan that ends the pod.
    pub fn follow(&mut self, plan: &Plan) {
        if plan.stage != Stage::Stopping {
            self.pod_deadline = None;
            return;
        }
        for action in &plan.actions {
            if let Action::StopContainer { grace_seconds, .. } = action {
                self.pod_deadline = Some(self.deadline(*grace_seconds));
            }
        }
    }

    pub fn is_in_progress(&self, id: &str) -> bool {
        self.deadlines.contains_key(id)
    }

    pub fn is_idle(&self) -> bool {
        self.tasks.is_empty()
    }

    pub fn is_overdue(&self) -> bool {
        self.pod_deadline.is_some_and(|deadline| deadline <= Instant::now())
    }

    fn deadline(&self, grace_seconds: i64) -> Instant {
        let own = base::time::deadline(Instant::now(), base::time::seconds(grace_seconds));
        self.pod_deadline.map_or(own, |of_pod| of_pod.min(own))
    }

    /// Starts to stop a container, unless a stop that ends no later is in progress.
    pub fn stop(
        &mut self,
        scope: &Scope,
        pod: &Arc<Pod>,
        id: &str,
        name: &str,
        grace_seconds: i64,
        cause: Cause,
    ) {
        let deadline = self.deadline(grace_seconds);
        if self.deadlines.get(id).is_some_and(|before| *before <= deadline) {
            return;
        }
        let is_first = self.deadlines.insert(id.to_owned(), deadline).is_none();
        if is_first {
            scope.shared.container_event(pod, name, Normal, "Killing", message(cause, name));
        }
        let Scope { shared, handle } = scope.clone();
        let (pod, id, name) = (pod.clone(), id.to_owned(), name.to_owned());
        let stop = async move {
            if is_first {
                let seconds = seconds_until(deadline).max(MIN_HOOK_SECONDS);
                pre_stop(&shared, &pod, &name, &id, seconds).await;
            }
            let left = seconds_until(deadline).max(MIN_GRACE_SECONDS);
            let stop = shared.config.runtime.stop_container(&id, left);
            let stopped = shared.metrics.call("stop_container", stop).await;
            if let Err(error) = stopped {
                tracing::warn!(container = name, %error, "container not stopped");
                let message = format!("error killing container {name}: {error}");
                shared.container_event(&pod, &name, Warning, "FailedKillPod", message);
                tokio::time::sleep(RETRY).await;
            }
            handle.wake();
            (id, deadline)
        };
        self.tasks.spawn(stop.in_current_span());
    }

    /// Waits until a stop has ended; for ever if there is none. Cancel safe.
    pub async fn finished(&mut self) {
        let Some(result) = self.tasks.join_next().await else {
            return std::future::pending().await;
        };
        match survived(result) {
            // A later stop with less grace has its own task.
            Some((id, ended)) => self.deadlines.retain(|known, at| (known, *at) != (&id, ended)),
            None => self.deadlines.clear(),
        }
    }
}

/// Rounded up.
pub fn seconds_until(deadline: Instant) -> i64 {
    let left = deadline.saturating_duration_since(Instant::now());
    i64::try_from(left.as_millis().div_ceil(1000)).unwrap_or(i64::MAX)
}

async fn pre_stop(shared: &Shared, pod: &Pod, name: &str, id: &str, grace_seconds: i64) {
    let hooks = pod.spec.container(name).and_then(|spec| spec.lifecycle.as_ref());
    let Some(hook) = hooks.and_then(|hooks| hooks.pre_stop.as_ref()) else { return };
    let run = lifecycle::run(shared, pod, name, id, hook);
    let message = match tokio::time::timeout(base::time::seconds(grace_seconds), run).await {
        Ok(Ok(())) => return,
        Ok(Err(reason)) => format!("PreStopHook failed: {reason}"),
        Err(_) => format!("PreStopHook did not end within {grace_seconds} seconds"),
    };
    shared.container_event(pod, name, Warning, "FailedPreStopHook", message);
}

fn message(cause: Cause, name: &str) -> String {
    match cause {
        Cause::PodEnds => format!("Stopping container {name}"),
        Cause::Liveness => {
            format!("Container {name} failed liveness probe, will be restarted")
        }
        Cause::Startup => {
            format!("Container {name} failed startup probe, will be restarted")
        }
        Cause::ImageChanged => {
            format!("Container {name} definition changed, will be restarted")
        }
        Cause::Resized => format!("Container {name} resize requires restart"),
        Cause::Unknown => {
            format!("Container {name} is in unknown state, try killing it before restart")
        }
    }
}
