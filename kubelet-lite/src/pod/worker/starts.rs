//! Starting a pod's containers: creation, start, and the waits after failures.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use client::EventType::{Normal, Warning};

use super::causes::{Cause, Causes};
use super::post_start::PostStart;
use super::scope::Scope;
use crate::checkpoint;
use crate::pod::actual::Actual;
use crate::pod::backoff::BackOffs;
use crate::pod::report::WaitingReason;
use crate::pod::runs::{Run, runs_once};
use crate::pod::termination::START_ERROR_CODE;
use crate::pod::types::{Container as Spec, Pod};
use crate::provider::{PodProvider, Refusal, Retry};
use crate::runtime::{Container, ContainerState, Sandbox};

/// Retry interval after a configuration error: about that of upstream's pod worker.
const RETRY_SECONDS: i64 = 10;
/// Time that a pod shows `ErrImagePull` before `ImagePullBackOff`.
const PULL_ERROR_SHOWN_SECONDS: i64 = 2;
/// Least time between two changes of ConfigMaps or Secrets that end a pod's crash loops. A controller may rewrite one
/// all the time.
const OBJECT_CHANGE_SECONDS: i64 = 60;

/// All by container name, unless noted.
#[derive(Default)]
pub struct Starts {
    crashes: BackOffs,
    waiting_reasons: HashMap<String, WaitingReason>,
    waits: HashMap<String, Wait>,
    /// Containers that were created and failed to start: the runtime's error by container id.
    failed: BTreeMap<String, String>,
    hook: PostStart,
    /// Time from which a changed ConfigMap or Secret ends the crash loops again.
    heeds_objects_from: i64,
}

struct Wait {
    until: i64,
    /// Time at which a shown `ErrImagePull` becomes `ImagePullBackOff`.
    backs_off_at: Option<i64>,
}

impl Starts {
    pub fn crashes(&self) -> &BackOffs {
        &self.crashes
    }

    pub fn forget_crashes(&mut self) {
        self.crashes = BackOffs::default();
    }

    /// Ends the crash loops, since a ConfigMap or a Secret of the pod has changed.
    pub fn objects_changed(&mut self, scope: &Scope, actual: &Actual) {
        let is_down = actual.containers.iter().any(|one| one.state == ContainerState::Exited);
        if is_down && scope.shared.now() >= self.heeds_objects_from {
            self.heeds_objects_from = scope.after(OBJECT_CHANGE_SECONDS);
            self.forget_crashes();
        }
    }

    /// Lets a container whose trouble has been mended start at once, as if it had never failed.
    pub fn forgive(&mut self, name: &str) {
        self.crashes.forget(name);
        self.waits.remove(name);
        self.waiting_reasons.remove(name);
    }

    pub fn waiting(&self) -> impl Iterator<Item = String> {
        self.waits.keys().cloned()
    }

    pub fn waiting_reasons(&self) -> &HashMap<String, WaitingReason> {
        &self.waiting_reasons
    }

    /// True if the container's start waits for a time or for another container's hook.
    pub fn is_held_up(&self, name: &str) -> bool {
        self.waits.contains_key(name) || self.hook.is_running()
    }

    /// Allows the attempts that are due by `time`.
    pub fn end_waits(&mut self, time: i64) {
        self.waits.retain(|_, wait| wait.until > time);
    }

    /// The first time after `now` at which a wait changes.
    pub fn next_wake(&self, now: i64) -> Option<i64> {
        let times = self.waits.values().flat_map(|wait| [Some(wait.until), wait.backs_off_at]);
        times.flatten().filter(|time| *time > now).min()
    }

    /// Notes in `actual` which container waits for its postStart hook.
    pub async fn follow_hook(&mut self, scope: &Scope, pod: &Arc<Pod>, actual: &mut Actual) {
        self.hook.follow(scope, pod, actual).await;
    }

    pub fn runs_hook(&self) -> bool {
        self.hook.is_running()
    }

    /// Waits until the hook has ended; for ever if there is none. Cancel safe.
    pub async fn hook_finished(&mut self) {
        self.hook.finished().await;
    }

    /// Shows the containers that failed to start as exited.
    pub fn mark_failed(&mut self, containers: &mut [Container]) {
        self.failed.retain(|id, _| containers.iter().any(|container| container.id == *id));
        for container in containers.iter_mut().filter(|one| one.state == ContainerState::Created) {
            let Some(message) = self.failed.get(&container.id) else { continue };
            container.state = ContainerState::Exited;
            container.exit_code = START_ERROR_CODE;
            "StartError".clone_into(&mut container.reason);
            container.message.clone_from(message);
            container.finished_at = container.created_at;
        }
    }

    /// True if the runtime or the status has something new.
    pub async fn start(
        &mut self,
        scope: &Scope,
        (provider, causes): (&mut dyn PodProvider, &mut Causes),
        pod: &Arc<Pod>,
        actual: &Actual,
        name: &str,
        attempt: u32,
    ) -> bool {
        let now = scope.shared.now();
        if let Some(wait) = self.waits.get_mut(name) {
            if wait.backs_off_at.take_if(|time| *time <= now).is_some() {
                self.back_off_pull(scope, pod, name);
            }
            return false;
        }
        if self.hook.is_running() {
            return false;
        }
        let (Some(spec), Some(sandbox)) = (pod.spec.container(name), actual.ready_sandbox()) else {
            return false;
        };
        // Before the attempt, so that an image which arrives during a failing pull is not missed.
        let cause = Cause::of(scope, spec).await;
        let Err(refusal) = self.try_start(scope, provider, pod, sandbox, spec, attempt).await
        else {
            if actual.newest(name).is_some_and(|old| old.state == ContainerState::Exited) {
                self.crashes.advance(name, now);
                causes.note(name, Cause::of(scope, spec).await);
            }
            self.waiting_reasons.remove(name);
            return true;
        };
        let Refusal { waiting_reason, event, retry } = refusal;
        causes.note(name, cause);
        tracing::debug!(container = name, ?waiting_reason, "container not started");
        if let Some((reason, message)) = event {
            scope.shared.container_event(pod, name, Warning, reason, message);
        }
        match retry {
            Retry::AsCrashed => self.crashes.advance(name, now),
            Retry::Soon => {
                let wait = Wait { until: scope.after(RETRY_SECONDS), backs_off_at: None };
                self.waits.insert(name.to_owned(), wait);
            }
            Retry::At(until) => {
                self.waits.insert(name.to_owned(), Wait { until, backs_off_at: None });
            }
            Retry::AfterPullBackOff { seconds } => {
                let backs_off_at = Some(scope.after(PULL_ERROR_SHOWN_SECONDS));
                self.waits
                    .insert(name.to_owned(), Wait { until: scope.after(seconds), backs_off_at });
            }
        }
        self.waiting_reasons.insert(name.to_owned(), waiting_reason);
        true
    }

    async fn try_start(
        &mut self,
        scope: &Scope,
        provider: &mut dyn PodProvider,
        pod: &Arc<Pod>,
        sandbox: &Sandbox,
        spec: &Spec,
        attempt: u32,
    ) -> Result<(), Refusal> {
        let profile = scope.shared.provider.profile();
        let config = provider.container_config(scope, pod, sandbox, spec, attempt).await?;
        let (metrics, runtime) = (&scope.shared.metrics, scope.runtime());
        let created =
            metrics.call("create_container", runtime.create_container(&sandbox.id, config)).await;
        let id =
            created.map_err(|error| Refusal::new("CreateContainerError", error.to_string()))?;
        if profile.reports_steps {
            scope.shared.container_event(pod, &spec.name, Normal, "Created", "Container created");
        }
        let layout = &scope.shared.layout;
        if runs_once(pod, spec) && scope.shared.provider.disk(layout).is_some() {
            let run = Run { id: id.clone(), attempt, exit: None };
            let written = checkpoint::write(layout.run_record(pod.uid(), &spec.name), &run).await;
            written.map_err(|error| Refusal::new("CreateContainerError", error.to_string()))?;
        }
        let announced = PostStart::announce(scope, pod, spec).await;
        announced.map_err(|error| Refusal::new("CreateContainerError", error.to_string()))?;
        let started = metrics.call("start_container", runtime.start_container(&id)).await;
        if let Err(error) = started {
            let message = crate::pod::start_error::conceal(spec, error.to_string());
            self.failed.insert(id, message.clone());
            let refusal = Refusal::new("RunContainerError", message);
            return Err(Refusal { retry: Retry::AsCrashed, ..refusal });
        }
        scope.shared.container_event(pod, &spec.name, Normal, "Started", profile.started);
        self.hook.begin(scope, pod, spec, id);
        Ok(())
    }

    /// Turns `ErrImagePull` into `ImagePullBackOff`.
    fn back_off_pull(&mut self, scope: &Scope, pod: &Pod, name: &str) {
        let shown = self.waiting_reasons.get_mut(name);
        let Some(waiting_reason) = shown.filter(|shown| shown.reason == "ErrImagePull") else {
            return;
        };
        let image = pod.spec.container(name).map_or("", |spec| spec.image.as_str());
        let back_off = format!("Back-off pulling image \"{image}\"");
        let message = format!("{back_off}: ErrImagePull: {}", waiting_reason.message);
        scope.shared.container_event(pod, name, Normal, "BackOff", back_off);
        scope.shared.container_event(pod, name, Warning, "Failed", "Error: ImagePullBackOff");
        *waiting_reason = WaitingReason { reason: "ImagePullBackOff", message };
        scope.handle.wake(); // The status has changed.
    }
}
