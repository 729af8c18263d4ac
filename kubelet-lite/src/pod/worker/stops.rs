//! Stopping containers: in a task each, so that a later stop can shorten the grace period.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::EventType::{Normal, Warning};
use tokio::task::JoinSet;
use tracing::Instrument;

use super::scope::Scope;
use super::task::survived;
use crate::lifecycle;
use crate::pod::plan::{Cause, MIN_GRACE_SECONDS};
use crate::pod::shared::Shared;
use crate::pod::types::Pod;

/// Pause after a failed stop.
const RETRY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct Stops {
    /// Grace seconds of the stops in progress, by container id.
    graces: BTreeMap<String, i64>,
    /// Each returns its entry of `graces`.
    tasks: JoinSet<(String, i64)>,
}

impl Stops {
    /// Starts to stop a container, unless a stop with no longer grace period is in progress.
    pub fn stop(
        &mut self,
        scope: &Scope,
        pod: &Arc<Pod>,
        id: &str,
        name: &str,
        grace_seconds: i64,
        cause: Cause,
    ) {
        if self.graces.get(id).is_some_and(|before| *before <= grace_seconds) {
            return;
        }
        let is_first = self.graces.insert(id.to_owned(), grace_seconds).is_none();
        if is_first {
            scope.shared.container_event(pod, name, Normal, "Killing", message(cause, name));
        }
        let Scope { shared, handle } = scope.clone();
        let (pod, id, name) = (pod.clone(), id.to_owned(), name.to_owned());
        let stop = async move {
            let begun = Instant::now();
            if is_first {
                pre_stop(&shared, &pod, &name, &id, grace_seconds).await;
            }
            let spent = i64::try_from(begun.elapsed().as_secs()).unwrap_or(i64::MAX);
            let left = grace_seconds.saturating_sub(spent).max(MIN_GRACE_SECONDS);
            if let Err(error) = shared.config.runtime.stop_container(&id, left).await {
                tracing::warn!(container = name, %error, "container not stopped");
                let message = format!("error killing container {name}: {error}");
                shared.container_event(&pod, &name, Warning, "FailedKillPod", message);
                tokio::time::sleep(RETRY).await;
            }
            handle.wake();
            (id, grace_seconds)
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
            Some((id, grace)) => self.graces.retain(|known, left| (known, *left) != (&id, grace)),
            None => self.graces.clear(),
        }
    }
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
